//! Settings that allow only a few words.

use std::fmt;

use clap::ValueEnum;

/// The kind of the repository.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum RepositoryKind {
    /// Writers queue for the row in the database.
    RowLock,
    /// Writers queue for a Redlock lease.
    #[default]
    Redlock,
    /// Redis accepts orders before the database has them. If this Redis loses data, these orders
    /// are lost.
    Resident,
}

impl fmt::Display for RepositoryKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&choice_name(self))
    }
}

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum LogFormat {
    /// For people.
    #[default]
    Text,
    /// One JSON object a line.
    Json,
}

pub(super) fn choice_name(kind: &impl ValueEnum) -> String {
    kind.to_possible_value()
        .map(|value| value.get_name().to_owned())
        .unwrap_or_default()
}

/// Parses a variant of `T` by its name. The error lists the allowed names.
pub(super) fn parse_choice<T: ValueEnum>(text: &str) -> Result<T, String> {
    let names: Vec<_> = T::value_variants().iter().map(choice_name).collect();
    let (last, others) = names
        .split_last()
        .map_or(("", &[][..]), |(last, others)| (last, others));
    T::from_str(text, false).map_err(|_| format!("expected {} or {last}", others.join(", ")))
}
