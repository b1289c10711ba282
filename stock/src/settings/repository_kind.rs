//! The choice of `STOCK_REPOSITORY`.

use std::fmt;

/// How an inventory orders the changes of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub enum RepositoryKind {
    /// Each request has a transaction of its own, which waits for its rows.
    RowLock,
    /// Concurrent requests share transactions. With lock nodes, a change of one record also takes
    /// its lease, but goes ahead without it if another instance holds it or there is no quorum.
    #[default]
    Redlock,
    /// Redis accepts orders before the database has them. If this Redis loses data, these orders
    /// are lost.
    Resident,
}

impl RepositoryKind {
    /// Its value in `STOCK_REPOSITORY`.
    fn name(self) -> &'static str {
        match self {
            Self::RowLock => "row-lock",
            Self::Redlock => "redlock",
            Self::Resident => "resident",
        }
    }
}

impl fmt::Display for RepositoryKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Parses the name of a kind of repository. clap's `ValueEnum` would become part of the public API.
pub(crate) fn parse_repository(text: &str) -> Result<RepositoryKind, &'static str> {
    use RepositoryKind::{Redlock, Resident, RowLock};

    let mut kinds = [RowLock, Redlock, Resident].into_iter();
    let kind = kinds.find(|kind| kind.name() == text);
    kind.ok_or("expected row-lock, redlock or resident")
}
