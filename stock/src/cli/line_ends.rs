//! Reports variables that end with a carriage return because they came from a file with Windows
//! line endings. The messages never show the value, which may be a password.

use clap::Command;
use clap::error::{ContextKind, ErrorKind};

/// These variables accept any text, so a trailing carriage return silently becomes part of the
/// value.
const FREE_TEXT_VARIABLES: [&str; 5] = [
    "DATABASE_PASSWORD",
    "REDIS_HOST",
    "REDIS_PASSWORD",
    "STOCK_TLS_CERT",
    "STOCK_TLS_KEY",
];

/// Logs a warning for each free-text variable that ends with a carriage return.
pub(super) fn warn_about_carriage_returns() {
    for message in FREE_TEXT_VARIABLES
        .into_iter()
        .filter_map(carriage_return_message)
    {
        tracing::warn!("{message}");
    }
}

/// Returns a clearer message than clap's if the rejected value came from a variable that ends with
/// a carriage return.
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
