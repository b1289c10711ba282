//! Explains what goes wrong with variables from a file that has the line ends of Windows. It shows
//! no value, because some are passwords.

use clap::Command;
use clap::error::{ContextKind, ErrorKind};

/// Any text is valid for these variables, so a carriage return becomes a part of the value.
const FREE_TEXT_VARIABLES: [&str; 5] = [
    "DATABASE_PASSWORD",
    "REDIS_HOST",
    "REDIS_PASSWORD",
    "STOCK_TLS_CERT",
    "STOCK_TLS_KEY",
];

/// Warns of variables that are used with their carriage return.
pub(super) fn warn_about_carriage_returns() {
    for message in FREE_TEXT_VARIABLES
        .into_iter()
        .filter_map(carriage_return_message)
    {
        tracing::warn!("{message}");
    }
}

/// A better message for a value that clap has rejected, if its variable ends with a carriage
/// return.
pub(super) fn explain_carriage_return(program: &Command, error: &clap::Error) -> Option<String> {
    if error.kind() != ErrorKind::ValueValidation {
        return None;
    }
    let rejected = error.get(ContextKind::InvalidArg)?.to_string();
    let flags = program.get_subcommands().flat_map(Command::get_arguments);
    let mut variables = flags.filter_map(|flag| flag.get_env()?.to_str());
    carriage_return_message(variables.find(|name| rejected.contains(&format!("<{name}>")))?)
}

fn carriage_return_message(variable: &str) -> Option<String> {
    std::env::var(variable).ok()?.ends_with('\r').then(|| {
        format!(
            "{variable}: the value ends with a carriage return (\\r), as lines in Windows files \
             do; save the settings file with Unix line endings"
        )
    })
}
