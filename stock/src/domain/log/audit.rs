//! Checks that the log and the holds of a record explain its levels.

use super::LogEntry;
use crate::domain::held::Held;
use crate::domain::levels::StockLevels;
use crate::domain::operation::Operation;
use crate::domain::record::StockRecord;

/// The sum of a record's log. Entries are added in the order of their versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LogSummary {
    /// The number of changes. The entry of version 0 is the creation, and is not counted.
    pub entries: u64,
    /// The number of errors in the chain: an entry that does not start where the previous one
    /// ended, a missing version, or an entry under an older lease than before.
    pub breaks: u64,
    /// The sum of all deducted units.
    pub deducted: u64,
    /// The expected version of the next entry.
    pub next_version: u64,
    /// The levels after the last entry.
    pub levels: Option<StockLevels>,
    /// The largest fencing token seen so far.
    fence: u64,
}

impl LogSummary {
    /// Adds the next entry.
    pub fn add(&mut self, entry: &LogEntry) {
        let follows = self
            .levels
            .is_none_or(|levels| (self.next_version, levels) == (entry.version, entry.before));
        let is_stale = entry.fence.is_some_and(|fence| fence < self.fence);
        self.breaks += u64::from(is_stale || !follows);
        self.entries += u64::from(entry.version > 0);
        if entry.action == Operation::Deduct {
            self.deducted += entry.quantity.get();
        }
        (self.next_version, self.levels) = (entry.version + 1, Some(entry.after));
        self.fence = self.fence.max(entry.fence.unwrap_or_default());
    }
}

/// A record and the sum of its log, read in one transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Audit {
    /// The record.
    pub record: StockRecord,
    /// The version up to which its log has been pruned.
    pub pruned_version: u64,
    /// The held units, according to its row.
    pub held: Held,
    /// The sum of its holds.
    pub holds: Held,
    /// Its log.
    pub log: LogSummary,
}

impl Audit {
    /// Checks that log and holds explain the record. The entries must form one chain that ends with
    /// the present levels, with an entry for each version that was not pruned. The holds must add
    /// up to the sum in the row.
    ///
    /// # Errors
    ///
    /// Returns a [`Discrepancy`] with the figures of both sides if they disagree.
    pub fn reconcile(&self) -> Result<(), Discrepancy> {
        let agrees = self.log.breaks == 0
            && self
                .log
                .levels
                .is_none_or(|levels| levels == self.record.levels)
            && self.pruned_version + self.log.entries == self.record.version
            && self.held == self.holds;
        if agrees {
            Ok(())
        } else {
            Err(Discrepancy {
                audit: Box::new(*self),
            })
        }
    }
}

/// The log of a record does not explain its levels.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "the log does not match the levels: the record is at version {} (pruned up to {}), and its log \
     has {} entries with {} breaks between them; the record has {:?}, and the log ends with {:?}; \
     the record counts {:?}, and its holds add up to {:?}",
    audit.record.version, audit.pruned_version, audit.log.entries, audit.log.breaks, audit.record.levels,
    audit.log.levels, audit.held, audit.holds
)]
pub struct Discrepancy {
    /// The record, and the sums of its log and its holds.
    pub audit: Box<Audit>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::operation::StockKey;

    fn sold_three_of_ten() -> Audit {
        let levels = StockLevels::new(7, 0, 0).unwrap();
        Audit {
            record: StockRecord {
                id: 1,
                product_id: crate::domain::operation::Id::new(1).unwrap(),
                key: StockKey::new(1, 0).unwrap(),
                levels,
                version: 3,
            },
            pruned_version: 0,
            held: Held::default(),
            holds: Held::default(),
            log: LogSummary {
                entries: 3,
                breaks: 0,
                deducted: 3,
                next_version: 4,
                levels: Some(levels),
                fence: 0,
            },
        }
    }

    #[test]
    fn the_audit_passes_if_the_complete_log_matches_the_stock_levels() {
        assert_eq!(sold_three_of_ten().reconcile(), Ok(()));
    }

    #[test]
    fn the_audit_fails_if_the_log_or_the_holds_disagree_with_the_record() {
        let spoil: [fn(&mut Audit); 7] = [
            |audit| audit.pruned_version = 1,
            |audit| audit.held.locked = 1,
            |audit| audit.holds.reserved = 1,
            |audit| audit.log.entries = 2,
            |audit| audit.record.version = 4,
            |audit| audit.log.breaks = 1,
            |audit| audit.log.levels = Some(StockLevels::new(6, 1, 0).unwrap()),
        ];
        for spoil in spoil {
            let mut audit = sold_three_of_ten();
            spoil(&mut audit);
            assert!(audit.reconcile().is_err(), "{audit:?}");
        }
    }

    #[test]
    fn the_audit_passes_for_a_record_whose_oldest_log_entries_were_pruned() {
        let mut audit = sold_three_of_ten();
        audit.pruned_version = 1;
        audit.log.entries = 2;
        assert_eq!(audit.reconcile(), Ok(()));
    }

    #[test]
    fn the_audit_passes_for_an_unchanged_record_without_log_entries() {
        let mut audit = sold_three_of_ten();
        audit.record.version = 0;
        audit.log = LogSummary::default();
        assert_eq!(audit.reconcile(), Ok(()));
    }
}
