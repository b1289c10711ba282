//! Settings from environment variables, the source of each value, and settings for tests.

use std::ffi::OsStr;

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches as _};
use redlock::RedisNode;
use redlock::internals::{shown_url, split_urls};

use super::{DEFAULT_DATABASE, ServiceSettings, Settings, Tokens};
use crate::redis_address::is_bare_host;
use crate::store::DatabaseUrl;

/// Ignores variables without a usable value: empty ones, and those like `REDIS_PORT=tcp://…`, which
/// Kubernetes sets for a service called `redis`. The defaults apply then.
#[must_use]
pub(crate) fn without_unusable_variables(command: Command) -> Command {
    let command = with_env_vars_as_value_names(command).mut_args(|arg| {
        let value = arg
            .get_env()
            .and_then(|name| Some((name.to_owned(), std::env::var_os(name)?)));
        match value {
            Some((name, value)) if is_empty_or_container_link(&name, &value) => {
                arg.env(None::<&'static str>)
            }
            _ => arg,
        }
    });
    let names: Vec<_> = command
        .get_subcommands()
        .map(|command| command.get_name().to_owned())
        .collect();
    names.into_iter().fold(command, |command, name| {
        command.mut_subcommand(name, without_unusable_variables)
    })
}

/// Uses each flag's environment variable as its value name, which clap shows in help and errors.
fn with_env_vars_as_value_names(command: Command) -> Command {
    command.mut_args(|arg| {
        match arg
            .get_env()
            .map(|name| name.to_string_lossy().into_owned())
        {
            Some(name) => arg.value_name(name),
            None => arg,
        }
    })
}

fn is_empty_or_container_link(name: &OsStr, value: &OsStr) -> bool {
    let is_link = || {
        ["tcp://", "udp://", "sctp://"]
            .iter()
            .any(|link| value.to_string_lossy().starts_with(link))
    };
    value.is_empty() || ((name == "REDIS_HOST" || name == "REDIS_PORT") && is_link())
}

/// A setting and its current value, for display.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SettingValue {
    /// The name of its variable.
    pub variable: String,
    /// The name of its flag.
    pub flag: String,
    /// Its value, with secrets masked. `None` if it is not set.
    pub value: Option<String>,
    /// The source of the value: flag, env or default.
    pub source: &'static str,
}

/// Returns every setting of a parsed command line, ready for display.
pub(crate) fn setting_values(matches: &ArgMatches) -> Vec<SettingValue> {
    let command = with_env_vars_as_value_names(ServiceSettings::augment_args(Command::new("")));
    let settings = command
        .get_arguments()
        .filter(|arg| arg.get_id() != "no_migrate")
        .map(|arg| {
            let id = arg.get_id().as_str();
            let flag = arg.get_long().unwrap_or_default();
            let variable = arg
                .get_value_names()
                .and_then(|names| names.first())
                .map(ToString::to_string);
            let values = matches.get_raw(id).map(|values| {
                values
                    .map(OsStr::to_string_lossy)
                    .collect::<Vec<_>>()
                    .join(",")
            });
            let source = match matches.value_source(id) {
                Some(ValueSource::CommandLine) => "flag",
                Some(ValueSource::EnvVariable) => "env",
                _ => "default",
            };
            let value = values.map(|value| match id {
                "database_password" | "redis_password" | "api_token" => "***".to_owned(),
                "database_url" => value
                    .parse()
                    .map_or("***".to_owned(), |url: DatabaseUrl| url.to_string()),
                "redis_host" if !is_bare_host(&value) => "***".to_owned(),
                "tokens" => Tokens::new(value).masked(),
                "redlock_nodes" => shown_nodes(&value),
                _ => value,
            });
            SettingValue {
                variable: variable.unwrap_or_default(),
                flag: format!("--{flag}"),
                value,
                source,
            }
        });
    let mut settings: Vec<_> = settings.collect();
    for setting in &mut settings {
        match setting.variable.as_str() {
            "DATABASE_URL" if setting.value.is_none() => {
                setting.value = Some(DEFAULT_DATABASE.to_owned());
            }
            "STOCK_MIGRATE" if matches.get_flag("no_migrate") => {
                setting.value = Some("off".into());
                setting.source = "flag";
            }
            _ => {}
        }
    }
    settings
}

fn shown_nodes(list: &str) -> String {
    let shown = |url| RedisNode::open(url).map_or("(invalid URL)".to_owned(), |_| shown_url(url));
    Vec::from_iter(split_urls(list).into_iter().map(shown)).join(",")
}

impl Settings {
    /// Reads the settings from the environment.
    pub fn from_env() -> Result<Self, clap::Error> {
        Self::from_command(
            without_unusable_variables(Self::augment_args(Command::new("stock"))),
            Vec::new(),
        )
    }

    /// Reads the settings from these variables. The environment is ignored.
    #[cfg(feature = "internals")]
    pub fn from_variables(variables: &[(&str, &str)]) -> Result<Self, clap::Error> {
        let command = with_env_vars_as_value_names(Self::augment_args(Command::new("stock")))
            .mut_args(|arg| arg.env(None::<&'static str>));
        let flag = |variable: &str| {
            let has_variable = |arg: &&clap::Arg| {
                arg.get_value_names()
                    .is_some_and(|names| names[0] == *variable)
            };
            command
                .get_arguments()
                .find(has_variable)
                .and_then(clap::Arg::get_long)
                .unwrap_or(variable)
                .to_owned()
        };
        let arguments = variables.iter().filter(|(_, value)| !value.is_empty());
        let arguments = arguments
            .map(|(variable, value)| format!("--{}={value}", flag(variable)))
            .collect();
        Self::from_command(command, arguments)
    }

    fn from_command(command: Command, arguments: Vec<String>) -> Result<Self, clap::Error> {
        Self::from_arg_matches(
            &command
                .no_binary_name(true)
                .try_get_matches_from(arguments)?,
        )
    }
}
