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
    /// `redlock` with `/v1/orders/{id}/lock` and SKUs instead of baskets by ids.
    WholeOrders,
    /// The floor of HTTP: axum reads and writes the same JSON, and does nothing else.
    BareAxum,
    /// `redlock` in the program of `--baseline`.
    #[value(skip)]
    Baseline,
    /// `whole-orders` in the program of `--baseline`.
    #[value(skip)]
    BaselineWholeOrders,
}

impl Contender {
    /// The contender that does the same in the program of `--baseline`.
    pub(super) fn baseline(self) -> Option<Self> {
        match self {
            Self::Redlock => Some(Self::Baseline),
            Self::WholeOrders => Some(Self::BaselineWholeOrders),
            _ => None,
        }
    }

    pub(super) fn is_baseline(self) -> bool {
        matches!(self, Self::Baseline | Self::BaselineWholeOrders)
    }
}

impl fmt::Display for Contender {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Baseline => f.write_str("baseline"),
            Self::BaselineWholeOrders => f.write_str("baseline-whole-orders"),
            _ => f.write_str(self.to_possible_value().ok_or(fmt::Error)?.get_name()),
        }
    }
}
