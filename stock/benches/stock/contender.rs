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
    /// The same without leases, so that instances wait for each other in the database.
    NoLeases,
    /// The repository that takes orders in Redis.
    Resident,
    /// `UPDATE … WHERE available_stock >= ?` and a log row, in one transaction.
    ConditionalUpdate,
    /// One row for each unit, claimed with `SKIP LOCKED`.
    UnitRows,
    /// `redlock` with `/v1/orders/{id}/lock` and SKUs instead of baskets by ids.
    WholeOrders,
    /// The floor of HTTP: axum reads and writes the same JSON, and does nothing else.
    BareAxum,
}

impl fmt::Display for Contender {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.to_possible_value().ok_or(fmt::Error)?;
        f.write_str(value.get_name())
    }
}
