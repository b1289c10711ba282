//! The records that one pass over the tables compares. Their number is limited, and so is the
//! memory of a check.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::tally::{RecordRow, Tally};

/// The tallies for a range of record ids. The range starts out unbounded, and shrinks whenever it
/// holds too many records.
#[derive(Debug)]
pub(super) struct TallyWindow {
    capacity: usize,
    first: u64,
    /// The first record id that is left for the next pass.
    end: Option<u64>,
    /// The tallies are boxed, because a map that is filled in key order leaves half of its slots
    /// empty.
    tallies: BTreeMap<u64, Box<Tally>>,
}

impl TallyWindow {
    pub(super) fn new(capacity: usize) -> Self {
        Self {
            capacity,
            first: 0,
            end: None,
            tallies: BTreeMap::new(),
        }
    }

    /// The empty window of the next pass. `None` after the last pass.
    pub(super) fn into_next(self) -> Option<Self> {
        Some(Self {
            first: self.end?,
            ..Self::new(self.capacity)
        })
    }

    pub(super) fn ids(&self) -> RangeInclusive<u64> {
        self.first..=self.end.map_or(u64::MAX, |end| end - 1)
    }

    /// Ignores a row whose record belongs to another pass.
    pub(super) fn add(&mut self, row: RecordRow) {
        if !self.ids().contains(&row.stock_id) {
            return;
        }
        let new = || Box::new(Tally::new(row.key));
        self.tallies
            .entry(row.stock_id)
            .or_insert_with(new)
            .add(row);
        if self.tallies.len() > self.capacity {
            self.end = self.tallies.pop_last().map(|(stock_id, _)| stock_id);
        }
    }

    pub(super) fn tallies(&self) -> impl Iterator<Item = &Tally> {
        self.tallies.values().map(Box::as_ref)
    }
}
