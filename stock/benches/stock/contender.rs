//! The contenders.

use std::fmt;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

/// A repository, or something to compare it with.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Contender {
    /// The repository with a transaction for each request.
    RowLock,
    /// The repository with shared transactions under leases.
    Redlock,
    /// The repository that takes orders in Redis.
    Resident,
    /// `UPDATE … WHERE available_stock >= ?` and a log row, in one transaction.
    ConditionalUpdate,
    /// One row for each unit, claimed with `SKIP LOCKED`.
    UnitRows,
    /// `redlock` without `REDLOCK_NODES`: each instance shares transactions among its own requests.
    WithoutLockNodes,
    /// `redlock` without TLS to the database. It takes part only if the others use TLS.
    WithoutTls,
    /// `redlock`, whose buyers lock with `replace`. It takes part in shop-web.
    Replace,
    /// The floor of HTTP: axum reads and writes the same JSON, and does nothing else.
    BareAxum,
    /// `redlock` in the program of `--baseline`.
    #[value(skip)]
    Baseline,
}

impl fmt::Display for Contender {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Baseline => f.write_str("baseline"),
            _ => f.write_str(self.to_possible_value().ok_or(fmt::Error)?.get_name()),
        }
    }
}
