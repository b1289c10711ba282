//! Writes log lines and fatal errors to standard error. With `STOCK_LOG_FORMAT=json`, each line is
//! JSON.

use std::io::stderr;

use anstream::{AutoStream, ColorChoice};
use serde_json::json;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::prelude::*;

use super::output::eprint_line;
use crate::settings::{LogFormat, Settings, SettingsError};

/// Sets up logging. `default` is the filter to use if `RUST_LOG` is not set.
pub(super) fn start(settings: &Settings, default: &str) -> Result<(), SettingsError> {
    // Strip the carriage return that a file from Windows leaves. Otherwise the parser reads a level
    // such as `info` as the name of a log target.
    let filter = settings
        .rust_log
        .as_deref()
        .map(|filter| filter.trim_end_matches('\r'));
    let filter = filter
        .filter(|filter| !filter.is_empty())
        .unwrap_or(default);
    let filter: Targets = filter.parse().map_err(|_| {
        let reason =
            "expected levels (off, error, warn, info, debug, trace) or target=level pairs, \
             separated by commas";
        SettingsError::new("RUST_LOG", filter, reason)
    })?;
    let colours = AutoStream::choice(&stderr());
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(move || AutoStream::new(stderr(), colours))
        .with_ansi(colours != ColorChoice::Never);
    let lines = match settings.log_format {
        LogFormat::Text => lines.boxed(),
        LogFormat::Json => {
            std::panic::set_hook(Box::new(|panic| report_error(&panic.to_string())));
            lines.json().boxed()
        }
    };
    tracing_subscriber::registry()
        .with(lines)
        .with(filter)
        .init();
    Ok(())
}

/// Prints an error in the configured log format, bypassing the log filter.
pub(super) fn report_error(message: &str) {
    if !is_log_format_json() {
        eprint_line(format_args!("stock: {message}"));
        return;
    }
    let line = json!({
        "timestamp": format!("{:.6}", jiff::Timestamp::now()),
        "level": "ERROR",
        "fields": { "message": message },
        "target": "stock",
    });
    eprint_line(line);
}

/// Whether the log format is JSON. Reads the flag and the variable directly, because the error to
/// report may be that the settings failed to parse.
pub(super) fn is_log_format_json() -> bool {
    let words: Vec<_> = std::env::args_os()
        .map(|word| word.to_string_lossy().into_owned())
        .collect();
    let separate = words.windows(2).find(|pair| pair[0] == "--log-format");
    let joined = words
        .iter()
        .find_map(|word| word.strip_prefix("--log-format="));
    match separate.map(|pair| pair[1].as_str()).or(joined) {
        Some(format) => format == "json",
        None => std::env::var_os("STOCK_LOG_FORMAT").is_some_and(|format| format == "json"),
    }
}
