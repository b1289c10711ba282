//! How many rows one transaction of a prune deletes.
//!
//! Old rows are spread over the whole of each index, and SQLite writes every page that a
//! transaction changes. So small transactions would write the same pages again and again, while
//! large ones keep orders waiting. A server writes only the changes, and its pages stay small.

use std::time::Duration;

use crate::store::{DatabaseUrl, MAX_PAGE, Store};

/// Limits the memory of a page on SQLite.
const MAX_SQLITE_ROWS: u64 = 50_000;

/// How long a transaction should keep SQLite's write lock.
const TARGET_TRANSACTION_TIME: Duration = Duration::from_millis(250);

/// The size of the next page.
#[derive(Debug, Clone, Copy)]
pub struct PruningPage {
    rows: u64,
    min_rows: u64,
    max_rows: u64,
}

impl PruningPage {
    /// Pages that always have this size.
    #[must_use]
    pub fn fixed(rows: u32) -> Self {
        let rows = rows.into();
        Self {
            rows,
            min_rows: rows,
            max_rows: rows,
        }
    }

    /// The first page for this store.
    pub(super) fn first(store: &Store) -> Self {
        let page = Self::fixed(MAX_PAGE);
        match store.url {
            DatabaseUrl::MySql(_) => page,
            DatabaseUrl::Sqlite(_) => Self {
                max_rows: MAX_SQLITE_ROWS,
                ..page
            },
        }
    }

    pub(in crate::store) fn rows(self) -> u64 {
        self.rows
    }

    /// Adapts the size to the time in which a transaction has deleted this many rows.
    pub(in crate::store) fn adapt(&mut self, deleted: u64, time: Duration) {
        let fitting = u128::from(deleted) * TARGET_TRANSACTION_TIME.as_micros();
        let fitting = u64::try_from(fitting / time.as_micros().max(1)).unwrap_or(u64::MAX);
        self.rows = fitting
            .min(2 * self.rows)
            .clamp(self.min_rows, self.max_rows);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pruning_pages_at_most_double_and_shrink_after_a_slow_transaction() {
        let mut page = PruningPage {
            max_rows: 5_000,
            ..PruningPage::fixed(1_000)
        };
        let sizes = [0, 10, 10, 200, 10_000].map(|percent| {
            page.adapt(page.rows(), TARGET_TRANSACTION_TIME * percent / 100);
            page.rows()
        });
        assert_eq!(sizes, [2_000, 4_000, 5_000, 2_500, 1_000]);
    }
}
