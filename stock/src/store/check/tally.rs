//! Adds up the rows of one record, and decides without I/O whether they agree.
//!
//! Values are kept as raw integers, because the `domain` types would reject a damaged row, and the
//! check has to describe it.

use std::fmt;

/// A row from the records, log or holds table.
#[derive(Debug, Clone, Copy)]
pub(super) struct RecordRow {
    /// The id of the record that the row belongs to.
    pub(super) stock_id: u64,
    pub(super) key: RawKey,
    pub(super) content: RowContent,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct RawKey {
    pub(super) variant_id: i64,
    pub(super) warehouse_id: i64,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum RowContent {
    Record(RawRecord),
    Entry {
        before: Levels,
        after: VersionedLevels,
    },
    OpenHold(Held),
}

#[derive(Debug, Clone, Copy)]
pub(super) struct RawRecord {
    pub(super) stock: i64,
    pub(super) state: VersionedLevels,
    pub(super) pruned_version: i64,
    /// What is left of a pruned entry, usually the newest.
    pub(super) baseline: Option<VersionedLevels>,
    pub(super) held: Held,
}

/// The levels at a version.
#[derive(Debug, Clone, Copy)]
pub(super) struct VersionedLevels {
    pub(super) version: i64,
    pub(super) levels: Levels,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Levels {
    pub(super) available: i64,
    pub(super) locked: i64,
    pub(super) reserved: i64,
}

/// Units that belong to orders.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Held {
    pub(super) locked: i64,
    pub(super) reserved: i64,
}

/// What is wrong with a record.
#[derive(Debug, Clone, Copy, thiserror::Error)]
pub(crate) enum Difference {
    #[error("the record is missing, but it has log entries or open holds")]
    NoRecord,
    #[error("its log entries or holds name another variant or warehouse")]
    OtherKey,
    #[error("a stock of {stock} with {levels} is impossible")]
    Impossible { stock: i64, levels: Levels },
    #[error("the record has {record}, but its last log entry has {log}")]
    Levels { record: Levels, log: Levels },
    #[error("the record has version {record}, but its log goes on to version {log}")]
    BehindLog { record: i64, log: i64 },
    #[error("the log lacks version {first}, which was not pruned; missing entries: {missing}")]
    Gap { first: i64, missing: i64 },
    #[error("the levels were changed without a log entry, just before version {version}")]
    Unlogged { version: i64 },
    #[error("the record counts {record} for orders, but its holds have {holds}")]
    Holds { record: Held, holds: Held },
}

/// What the rows of a record add up to.
#[derive(Debug, Default)]
pub(super) struct RecordTally {
    pub(super) key: RawKey,
    pub(super) entries: u64,
    pub(super) open_holds: u64,
    record: Option<RawRecord>,
    holds: Held,
    /// The version and levels after the entry with the highest version, even if it was pruned.
    newest: Option<VersionedLevels>,
    /// How many of the versions that should have a log entry actually have one.
    logged_versions: i64,
    /// Every version up to this one was pruned, or has an entry.
    complete_to: i64,
    /// The latest version whose `before` levels differ from the previous entry's `after` levels.
    unlogged_before: Option<i64>,
    has_other_key: bool,
}

impl RecordTally {
    pub(super) fn new(key: RawKey) -> Self {
        Self {
            key,
            ..Self::default()
        }
    }

    /// NOTE: add the record first, and then its entries in the order in which they were written.
    pub(super) fn add(&mut self, row: RecordRow) {
        self.has_other_key |= row.key != self.key;
        match row.content {
            RowContent::Record(record) => {
                self.record = Some(record);
                self.complete_to = record.pruned_version;
                self.newest = record.baseline;
            }
            RowContent::Entry { before, after } => self.add_entry(before, after),
            RowContent::OpenHold(held) => {
                self.open_holds += 1;
                self.holds.locked = self.holds.locked.saturating_add(held.locked);
                self.holds.reserved = self.holds.reserved.saturating_add(held.reserved);
            }
        }
    }

    fn add_entry(&mut self, before: Levels, after: VersionedLevels) {
        let version = after.version;
        let previous = version.saturating_sub(1);
        self.entries += 1;
        if self
            .record
            .is_some_and(|record| record.needs_log_entry_for(version))
        {
            self.logged_versions += 1;
        }
        if previous == self.complete_to {
            self.complete_to = version;
        }
        if self
            .newest
            .is_some_and(|newest| newest.version == previous && newest.levels != before)
        {
            self.unlogged_before = Some(version);
        }
        if self.newest.is_none_or(|newest| newest.version < version) {
            self.newest = Some(after);
        }
    }

    /// An estimate for showing progress.
    pub(super) fn estimated_entry_count(&self) -> u64 {
        self.record.map_or(0, |record| {
            record.needed_entry_count().unsigned_abs() + u64::from(record.pruned_version == 0)
        })
    }

    /// Whether an entry or the baseline says what the record's current levels must be.
    pub(super) fn can_compare_levels(&self) -> bool {
        let both = self.record.zip(self.newest);
        both.is_some_and(|(record, newest)| record.state.version == newest.version)
    }

    /// Empty if the record is consistent.
    pub(super) fn differences(&self) -> Vec<Difference> {
        let Some(record) = self.record else {
            return vec![Difference::NoRecord];
        };
        let mut found = Vec::from_iter(
            self.newest
                .and_then(|log| record.compare_with_last_entry(log)),
        );
        if !record.has_valid_levels() {
            found.push(Difference::Impossible {
                stock: record.stock,
                levels: record.state.levels,
            });
        }
        let missing = record.needed_entry_count() - self.logged_versions;
        if missing > 0 {
            let first = self.complete_to.saturating_add(1);
            found.push(Difference::Gap { first, missing });
        }
        if let Some(version) = self.unlogged_before {
            found.push(Difference::Unlogged { version });
        }
        if record.held != self.holds {
            found.push(Difference::Holds {
                record: record.held,
                holds: self.holds,
            });
        }
        if self.has_other_key {
            found.push(Difference::OtherKey);
        }
        found
    }
}

impl RawRecord {
    /// The table's constraints enforce this too, but a session can disable them.
    fn has_valid_levels(&self) -> bool {
        let levels = self.state.levels;
        let parts = [levels.available, levels.locked, levels.reserved].map(i128::from);
        parts.iter().all(|units| *units >= 0)
            && parts.iter().sum::<i128>() == i128::from(self.stock)
    }

    /// Version 0 (the creation) never needs an entry, because `pruned_version` is 0 both before and
    /// after that entry is pruned.
    fn needs_log_entry_for(&self, version: i64) -> bool {
        self.pruned_version < version && version <= self.state.version
    }

    fn needed_entry_count(&self) -> i64 {
        self.state.version.saturating_sub(self.pruned_version)
    }

    /// Compares the record with its last log entry. If the log ends before the record's version, it
    /// says nothing about the current levels, and is reported as a gap instead.
    fn compare_with_last_entry(&self, log: VersionedLevels) -> Option<Difference> {
        let VersionedLevels { version, levels } = self.state;
        if log.version > version {
            return Some(Difference::BehindLog {
                record: version,
                log: log.version,
            });
        }
        (log.version == version && log.levels != levels).then_some(Difference::Levels {
            record: levels,
            log: log.levels,
        })
    }
}

impl fmt::Display for Levels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} available, {} locked and {} reserved",
            self.available, self.locked, self.reserved
        )
    }
}

impl fmt::Display for Held {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} locked and {} reserved", self.locked, self.reserved)
    }
}
