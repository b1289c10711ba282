//! A stock record as callers see it.

pub(crate) mod row;

pub(crate) use self::row::{RowWrite, StockRow};
use crate::domain::levels::StockLevels;
use crate::domain::operation::{Id, StockKey};

/// The stock of a variant in a warehouse.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct StockRecord {
    /// The number in the database.
    pub id: u64,
    /// The product the variant belongs to.
    pub product_id: Id,
    /// The variant and the warehouse.
    pub key: StockKey,
    /// The units, by state.
    pub levels: StockLevels,
    /// The number of changes. Every change raises it by one.
    pub version: u64,
}

impl StockRecord {
    /// The units that can be ordered.
    #[must_use]
    pub fn available(&self) -> u64 {
        self.levels.available()
    }

    /// The units that are ordered and not paid yet.
    #[must_use]
    pub fn locked(&self) -> u64 {
        self.levels.locked()
    }

    /// The units that are paid and not shipped yet.
    #[must_use]
    pub fn reserved(&self) -> u64 {
        self.levels.reserved()
    }

    /// The units on hand: the available, locked and reserved ones.
    #[must_use]
    pub fn stock(&self) -> u64 {
        self.levels.stock()
    }
}
