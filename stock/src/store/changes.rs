//! The change feed: log entries in the order of their numbers, each one once.
//!
//! A transaction takes the numbers of its entries before other sessions can see them. So an entry may appear between older
//! ones. A cursor therefore has not only the newest number, but also the gaps below it that may still be filled.

use std::fmt;
use std::ops::Range;

use super::statement::Statement;
use super::{Store, StoreError, rows, statements};
use crate::domain::log::NotedEntry;
use crate::domain::operation::MAX_INTEGER;
use crate::failpoint::planted;

/// Most entries of one reading.
const PAGE: u64 = 1_000;

/// About how many gaps a cursor may have, so that it fits into a URL. Newer entries wait until older gaps are closed.
const MAX_GAPS: usize = 200;

/// The log entries that a consumer has received: all up to the newest one, except for gaps. As text `1200,1187-1190`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct ChangeCursor {
    newest: u64,
    gaps: Vec<Range<u64>>,
}

impl ChangeCursor {
    /// Reads a cursor. `None` if the text is none.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let number = |text: &str| text.parse().ok().filter(|number| *number <= MAX_INTEGER);
        let gap = |(first, last)| Some(number(first)?..number(last)? + 1);
        let mut parts = text.split(',');
        let newest = number(parts.next()?)?;
        Some(Self {
            newest,
            gaps: parts
                .map(|part| gap(part.split_once('-')?))
                .collect::<Option<_>>()?,
        })
    }

    fn missing(&self) -> impl Iterator<Item = Range<u64>> {
        self.gaps
            .iter()
            .cloned()
            .chain(std::iter::once(self.newest + 1..u64::MAX))
    }

    /// Whether the consumer has received the entry with this number.
    pub(crate) fn contains(&self, id: u64) -> bool {
        !self.missing().any(|missing| missing.contains(&id))
    }

    /// What at least one of two consumers has received.
    pub(crate) fn union(&self, other: &Self) -> Self {
        let newest = self.newest.max(other.newest);
        let missing = self.missing().flat_map(|a| {
            other
                .missing()
                .map(move |b| a.start.max(b.start)..a.end.min(b.end))
        });
        Self {
            newest,
            gaps: missing
                .filter(|gap| !gap.is_empty() && gap.end <= newest)
                .collect(),
        }
    }
}

impl fmt::Display for ChangeCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.newest)?;
        self.gaps
            .iter()
            .try_for_each(|gap| write!(f, ",{}-{}", gap.start, gap.end - 1))
    }
}

/// Log entries after a cursor, and the next cursor.
#[derive(Debug)]
pub(crate) struct Changes {
    pub(crate) after: ChangeCursor,
    /// Sorted by number, and so those of a record by version.
    pub(crate) entries: Vec<NotedEntry>,
    pub(crate) next: ChangeCursor,
}

impl Store {
    /// A cursor of at most a minute ago, without gaps.
    pub(crate) async fn recent_cursor(&self) -> Result<ChangeCursor, StoreError> {
        let settled = self
            .find(Statement::new(&statements::SETTLED, []), rows::id)
            .await?
            .pop();
        Ok(ChangeCursor {
            newest: settled.unwrap_or_default(),
            gaps: Vec::new(),
        })
    }

    /// The number of the newest log entry, or 0.
    pub(crate) async fn newest_change(&self) -> Result<u64, StoreError> {
        Ok(self
            .find(Statement::new(&statements::NEWEST_LOG, []), rows::id)
            .await?
            .pop()
            .unwrap_or_default())
    }

    /// The entries after a cursor. All of them are on the disk. `None` if the newest entry of the cursor was pruned: later
    /// ones may be missing too.
    pub(crate) async fn changes(
        &self,
        after: &ChangeCursor,
    ) -> Result<Option<Changes>, StoreError> {
        // The entry above a gap tells how old the gap is.
        let gaps = after.gaps.iter().map(|gap| [gap.start, gap.end]);
        let statement = Statement::new(&statements::CHANGES, [after.newest, PAGE].map(Into::into))
            .rows(gaps)
            .bind(PAGE);
        let change = |row: &_| Ok((rows::logged(row)?, row.unsigned("settled")? != 0));
        let found = self.find(statement, change).await?;
        let next = found
            .iter()
            .map(|(logged, _)| logged.id)
            .find(|id| *id >= after.newest);
        if next.map_or(after.newest > 0 && (found.len() as u64) < PAGE, |next| {
            next > after.newest + 1
        }) {
            return Ok(None);
        }
        let (mut seen, mut entries) = (ChangeCursor::default(), Vec::new());
        for (logged, is_settled) in found {
            if is_settled || planted("changes-gaps-forgotten") {
                seen.gaps.clear();
            } else if logged.id > after.newest && seen.gaps.len() > MAX_GAPS {
                break;
            } else if logged.id > seen.newest + 1 {
                seen.gaps.push(seen.newest + 1..logged.id);
            }
            seen.newest = logged.id;
            if !after.contains(logged.id) {
                entries.push(logged);
            }
        }
        if let Some(last) = entries.last() {
            self.rewrite(last.entry.key).await?;
        }
        Ok(Some(Changes {
            after: after.clone(),
            entries,
            next: after.union(&seen),
        }))
    }
}
