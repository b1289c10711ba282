//! The setups of the service that are compared.

/// A setup of the service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Contender {
    /// The default: shared transactions, with lock nodes that elect the writer.
    Redlock,
    /// The same without `REDLOCK_NODES`: each instance shares transactions among its own requests.
    WithoutLockNodes,
    /// A transaction for each request.
    RowLock,
    /// The repository that takes orders in Redis.
    Resident,
    /// The default, in the program of `--baseline`.
    Baseline,
}

impl Contender {
    /// The name in the list of all figures.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Redlock => "redlock",
            Self::WithoutLockNodes => "without-lock-nodes",
            Self::RowLock => "row-lock",
            Self::Resident => "resident",
            Self::Baseline => "baseline",
        }
    }
}
