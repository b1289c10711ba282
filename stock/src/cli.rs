//! The `stock` command line: parses the arguments and runs a subcommand.

// Forbid `println!` and `eprintln!`, because they panic on a closed pipe. Commands print through
// the module `output`.
#![warn(clippy::print_stdout, clippy::print_stderr)]

mod admin;
mod backup;
mod check;
mod command_inventory;
mod copy;
mod demo;
mod export;
mod health;
mod import;
mod logging;
mod logs;
mod output;
mod resident;
mod serve;
mod signals;

use std::pin::Pin;
use std::process::ExitCode;

use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, ArgMatches, Args, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use redlock::internals::hide_secret_arguments;

use crate::error_chain::chain;
use crate::settings::{ServiceSettings, Settings, SettingsError, without_unusable_variables};

/// Silences sqlx's warnings, because it would warn every time a query waits for a busy row.
const DEFAULT_LOG_FILTER: &str = "warn,sqlx=error,redlock=error";

/// Hides warnings about failed lock nodes and instances, because the demo reports those itself.
const DEMO_LOG_FILTER: &str =
    "warn,sqlx=error,redlock=error,stock::engine=error,stock::forwarding=error";

/// The default filter for `stock serve`, which does not log individual requests.
const SERVICE_LOG_FILTER: &str = "info,sqlx=error,redlock=warn,stock::service::layers=warn";

/// Exit status for an invalid setting, the same as for an unknown flag.
const USAGE_EXIT_STATUS: u8 = 2;

/// These variables accept any text, so a trailing carriage return silently becomes part of the
/// value.
const FREE_TEXT_VARIABLES: [&str; 5] = [
    "DATABASE_PASSWORD",
    "REDIS_HOST",
    "REDIS_PASSWORD",
    "STOCK_TLS_CERT",
    "STOCK_TLS_KEY",
];

const SECRET_FLAGS: [&str; 8] = [
    "--api-token",
    "--database-password",
    "--database-url",
    "--from",
    "--redis-host",
    "--redis-password",
    "--redlock-nodes",
    "--tokens",
];

/// Printed at the end of `stock --help`.
const EXIT_STATUS_HELP: &str = "\
Exit status:
  0  success
  1  failure, or a failed check (demo: the protected sale oversold; health: not ready; check and
     reconcile: a record differs; import: nothing is applied, or it stopped early)
  2  invalid settings
  3  import: applied, but without some invalid or refused rows";

/// An inventory service that never oversells, however many buyers want one item at once.
#[derive(Debug, Parser)]
#[command(version, arg_required_else_help = true, after_help = EXIT_STATUS_HELP)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Serve(serve::Serve),
    Demo(demo::Demo),
    #[command(mut_args = show_only_settings(command_inventory::SHOWN_FLAG_PREFIXES))]
    Import(import::Import),
    #[command(mut_args = show_only_settings(command_inventory::SHOWN_FLAG_PREFIXES))]
    Export(export::Export),
    Config(Show),
    #[command(mut_args = show_only_settings(&["bind", "tls"]))]
    Health(health::Health),
    #[command(mut_args = show_only_settings(&["database-url", "database-password"]))]
    Migrate(admin::Migrate),
    #[command(mut_args = show_only_settings(&["database-url", "database-password"]))]
    Check(check::Check),
    #[command(mut_args = show_only_settings(&["database-url"]))]
    Backup(backup::Backup),
    #[command(mut_args = show_only_settings(&["database-url", "redis"]))]
    Restore(backup::Restore),
    #[command(mut_args = show_only_settings(&["database-url", "database-password"]))]
    Copy(copy::CopyDatabase),
    #[command(mut_args = show_only_settings(resident::SHOWN_FLAG_PREFIXES))]
    Reconcile(resident::Reconcile),
    /// Manages records whose stock is kept in Redis (STOCK_REPOSITORY=resident).
    #[command(subcommand)]
    Residents(resident::Residents),
    /// Clears or fills the cache that all instances share (REDIS_HOST).
    #[command(subcommand)]
    Cache(admin::Cache),
    /// Changes the list of lock nodes that all instances use.
    #[command(subcommand)]
    Locks(admin::Locks),
    /// Prunes the change log.
    #[command(subcommand)]
    Logs(logs::Logs),
}

/// Shows each setting's value and source (flag, variable or default), with secrets masked.
#[derive(Debug, Args)]
struct Show {
    /// Print JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    settings: ServiceSettings,
}

impl Command {
    fn settings(&self) -> Settings {
        match self {
            Self::Serve(serve) => serve.settings.base.clone(),
            Self::Import(import) => import.settings.clone(),
            Self::Export(export) => export.settings.clone(),
            Self::Config(show) => show.settings.base.clone(),
            Self::Health(health) => health.settings.base.clone(),
            Self::Migrate(migrate) => migrate.settings.clone(),
            Self::Check(check) => check.settings.clone(),
            Self::Backup(backup) => backup.settings.clone(),
            Self::Restore(restore) => restore.settings.clone(),
            Self::Copy(copy) => copy.settings.clone(),
            Self::Reconcile(reconcile) => reconcile.settings.clone(),
            Self::Residents(residents) => residents.settings().clone(),
            Self::Cache(cache) => cache.settings().clone(),
            Self::Locks(locks) => locks.settings().clone(),
            Self::Logs(logs) => logs.settings().clone(),
            // Take the settings from the environment alone, because the demo has no flags for them.
            Self::Demo(_) => {
                Settings::from_env().unwrap_or_else(|error| exit_with_usage_error(&error))
            }
        }
    }

    /// Returns the full service settings, for the commands that accept them.
    fn service_settings(&self) -> Option<&ServiceSettings> {
        match self {
            Self::Serve(serve) => Some(&serve.settings),
            Self::Config(show) => Some(&show.settings),
            Self::Health(health) => Some(&health.settings),
            _ => None,
        }
    }
}

/// Runs the command that the arguments name.
#[tokio::main]
pub async fn main() -> ExitCode {
    let matches = without_unusable_variables(Cli::command())
        .try_get_matches()
        .unwrap_or_else(|error| exit_with_usage_error(&error));
    let cli = Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    match run(cli.command, &matches).await {
        Ok(status) => status,
        Err(error) => {
            logging::report_error(&chain(&*error));
            if error.is::<SettingsError>() {
                return ExitCode::from(USAGE_EXIT_STATUS);
            }
            ExitCode::FAILURE
        }
    }
}

/// Prints the error in clap's format and exits. Hides any argument that may be a secret.
fn exit_with_usage_error(error: &clap::Error) -> ! {
    if let Some(message) = explain_carriage_return_error(&Cli::command(), error) {
        logging::report_error(&message);
        std::process::exit(USAGE_EXIT_STATUS.into());
    }
    let plain = error.to_string();
    let quoted = error.context().map(|(_, value)| value.to_string());
    let arguments = std::env::args_os().skip(1);
    let arguments = Vec::from_iter(arguments.map(|word| word.to_string_lossy().into_owned()));
    let masked = hide_secret_arguments(plain.clone(), quoted, &arguments, &SECRET_FLAGS);
    if error.use_stderr() && logging::is_log_format_json() {
        logging::report_error(masked.trim_end());
        std::process::exit(error.exit_code());
    }
    if masked == plain {
        error.exit();
    }
    output::eprint_line(masked.trim_end());
    std::process::exit(USAGE_EXIT_STATUS.into())
}

async fn run(command: Command, matches: &ArgMatches) -> anyhow::Result<ExitCode> {
    let settings = command.settings();
    settings.check()?;
    if let Some(settings) = command.service_settings() {
        settings.accepted_tokens()?;
    }
    let filter = match command {
        Command::Serve(_) => SERVICE_LOG_FILTER,
        Command::Demo(_) => DEMO_LOG_FILTER,
        _ => DEFAULT_LOG_FILTER,
    };
    logging::start(&settings, filter)?;
    if matches!(command, Command::Serve(_)) {
        tracing::info!(version = env!("CARGO_PKG_VERSION"), "starting");
    }
    warn_about_carriage_returns();
    match command {
        Command::Serve(serve) => return on_heap(|| serve::serve(&serve.settings)).await,
        Command::Demo(demo) => return on_heap(|| demo.run(settings)).await,
        Command::Import(import) => return on_heap(|| import.run()).await,
        Command::Health(health) => return on_heap(|| health.run(&settings)).await,
        Command::Check(check) => return on_heap(|| check.run()).await,
        Command::Reconcile(_) => return on_heap(|| resident::reconcile(&settings)).await,
        Command::Residents(residents) => return on_heap(|| residents.run(&settings)).await,
        Command::Config(show) => {
            settings.warm_list()?;
            let matches = matches.subcommand_matches("config").unwrap_or(matches);
            admin::print_config(matches, show.json)?;
        }
        Command::Export(_) => on_heap(|| export::export(&settings)).await?,
        Command::Migrate(_) => on_heap(|| admin::migrate(&settings)).await?,
        Command::Backup(backup) => on_heap(|| backup.run()).await?,
        Command::Restore(restore) => on_heap(|| restore.run()).await?,
        Command::Copy(copy) => on_heap(|| copy.run()).await?,
        Command::Cache(cache) => on_heap(|| cache.run(&settings)).await?,
        Command::Locks(locks) => on_heap(|| locks.run(&settings)).await?,
        Command::Logs(logs) => on_heap(|| logs.run(&settings)).await?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Builds a large future in a stack frame of its own, and moves it to the heap.
///
/// Windows gives the main thread a stack of only 1 MB. Without optimisation, a function's frame
/// holds several copies of every future that it awaits, even if it writes `Box::pin` itself.
fn on_heap<F: Future>(build: impl FnOnce() -> F) -> Pin<Box<F>> {
    Box::pin(build())
}

/// Shows only the settings whose flags start with one of `prefixes`. The command still accepts the
/// others.
fn show_only_settings(prefixes: &'static [&'static str]) -> impl Fn(Arg) -> Arg {
    move |arg| {
        // Recognize a setting by its help heading, because the command's own flags have none.
        let is_setting = arg.get_help_heading().is_some();
        let is_used = arg
            .get_long()
            .is_some_and(|flag| prefixes.iter().any(|prefix| flag.starts_with(prefix)));
        arg.hide(is_setting && !is_used)
    }
}

/// Logs a warning for each free-text variable that ends with a carriage return.
fn warn_about_carriage_returns() {
    for message in FREE_TEXT_VARIABLES
        .into_iter()
        .filter_map(carriage_return_message)
    {
        tracing::warn!("{message}");
    }
}

/// Returns a clearer message than clap's if the rejected value came from a variable that ends with
/// a carriage return.
fn explain_carriage_return_error(program: &clap::Command, error: &clap::Error) -> Option<String> {
    if error.kind() != ErrorKind::ValueValidation {
        return None;
    }
    let rejected = error.get(ContextKind::InvalidArg)?.to_string();
    let flags = program
        .get_subcommands()
        .flat_map(clap::Command::get_arguments);
    let mut variables = flags.filter_map(|flag| flag.get_env()?.to_str());
    carriage_return_message(variables.find(|name| rejected.contains(&format!("<{name}>")))?)
}

/// Returns a message if the variable ends with a carriage return, as it does when it comes from a
/// file with Windows line endings. The message never shows the value, which may be a password.
fn carriage_return_message(variable: &str) -> Option<String> {
    std::env::var(variable).ok()?.ends_with('\r').then(|| {
        format!(
            "{variable}: the value ends with a carriage return (\\r), as lines in Windows files \
             do; save the settings file with Unix line endings"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cli_definition_passes_the_debug_assertions_of_clap() {
        Cli::command().debug_assert();
    }

    #[test]
    fn generated_tables_of_settings_and_commands_are_current() {
        use testkit::documents::{assert_current, commands, flag_cells, flags, table};

        let page = "stock/docs/settings.md";
        let settings = ServiceSettings::augment_args(clap::Command::new("stock"));
        let rows = settings.get_arguments().map(|arg| {
            let variable = arg.get_env().map(|name| format!("`{}`", name.display()));
            let [flag, default, meaning] = flag_cells(arg);
            [variable.unwrap_or_default(), flag, default, meaning]
        });
        let header = ["variable", "flag", "default", "meaning"];
        assert_current(page, "settings", &table(header, rows));
        assert_current(page, "commands", &commands(&Cli::command()));
        let is_no_setting = |arg: &Arg| arg.get_help_heading().is_none();
        assert_current(page, "flags", &flags(&Cli::command(), is_no_setting));
    }
}
