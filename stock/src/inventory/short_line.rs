//! The lines of an order's lock that lack units.

use crate::domain::operation::StockKey;
use crate::domain::sku::Sku;
use crate::domain::unit_of_work::rejection::LineShortage;
use crate::engine::JobError;

/// A line that asks for more units than it can have. See [`Error::short`](super::Error::short).
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShortLine {
    /// The number of the line. The first line is 1.
    pub line: usize,
    /// Its record. For a line with several warehouses, the first one that has the item.
    pub key: StockKey,
    /// `None` if the variant has no SKU.
    pub sku: Option<Sku>,
    /// The largest quantity that the line can have. In a cart, this includes the units that the
    /// order already holds for it.
    pub available: u64,
}

impl ShortLine {
    /// The short lines of a lock that has failed with this error, without their SKUs.
    pub(super) fn all_of(job_error: &JobError) -> Vec<Self> {
        let JobError::Rejected {
            rejection,
            line: Some(index),
            further_shortages,
            ..
        } = job_error
        else {
            return Vec::new();
        };
        let first = LineShortage::of(*index, rejection);
        let line = |short: &LineShortage| Self {
            line: short.index.saturating_add(1),
            key: short.key,
            sku: None,
            available: short.available,
        };
        first.iter().chain(further_shortages).map(line).collect()
    }
}
