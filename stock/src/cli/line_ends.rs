//! Finds variables from a file with the line ends of Windows.

use clap::Command;

/// The parsers of these variables ignore a carriage return, or name it.
const TOLERANT: [&str; 5] = [
    "DATABASE_URL",
    "REDLOCK_NODES",
    "STOCK_CACHE_WARM",
    "STOCK_HOSTS",
    "STOCK_ORIGINS",
];

/// The error for settings that end with a carriage return. It shows no value, because some are passwords.
pub(super) fn check(program: &Command) -> Result<(), String> {
    let flags = program.get_subcommands().flat_map(Command::get_arguments);
    let mut names: Vec<_> = flags
        .filter_map(|flag| flag.get_env()?.to_str())
        .filter(|name| !TOLERANT.contains(name))
        .filter(|name| std::env::var(name).is_ok_and(|value| value.ends_with('\r')))
        .collect();
    names.sort_unstable();
    names.dedup();
    if names.is_empty() {
        return Ok(());
    }
    Err(format!(
        "{}: the value ends with a carriage return (\\r), as lines from Windows do; save the file of the settings \
         with the line ends of Unix",
        names.join(", ")
    ))
}
