//! The public view of a unit of work, for repositories of other programs. Its types have no room for notes and lines.

use super::{Answer, Changeset, Rejection, UnitOfWork};
use crate::domain::hold::Hold;
use crate::domain::log::{Entry, LogEntry};
use crate::domain::record::RowWrite;
use crate::domain::request::{Change, OrderId, Request};

/// The key of a hold: the number of the record, and the order.
type Place = (u64, OrderId);

/// Everything that one transaction must write.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Writes {
    /// Rows that changed.
    pub rows: Vec<RowWrite>,
    /// One entry for each change, sorted by record and version.
    pub entries: Vec<LogEntry>,
    /// Changed and new holds.
    pub holds: Vec<Hold>,
}

impl From<&Writes> for Changeset {
    fn from(writes: &Writes) -> Self {
        Self {
            rows: writes.rows.clone(),
            entries: writes.entries.iter().cloned().map(Entry::from).collect(),
            holds: writes.holds.iter().cloned().map(Into::into).collect(),
            customer_rows: Vec::new(),
        }
    }
}

impl UnitOfWork {
    /// Sets the log entries of all requests that were carried out earlier. Those of one request are together, in the
    /// order of their position. Must be called before any request is applied.
    pub fn put_known(&mut self, entries: Vec<LogEntry>) {
        self.put_logged(entries.into_iter().map(Entry::from).collect());
    }

    /// The holds that these requests need, sorted and without duplicates. A request for a whole order needs all holds
    /// of the order instead.
    #[must_use]
    pub fn needed_holds<'a>(&self, requests: impl IntoIterator<Item = &'a Request>) -> Vec<Place> {
        let changes = requests
            .into_iter()
            .filter(|request| request.order.is_none())
            .flat_map(|request| &request.changes);
        let key_of_hold = |change: &Change| {
            Some((
                self.state.rows.get(&change.key)?.now.record.id,
                change.hold_of()?.clone(),
            ))
        };
        let mut needed: Vec<_> = changes.filter_map(key_of_hold).collect();
        needed.sort_unstable();
        needed.dedup();
        needed
    }

    /// Carries out a request completely or not at all. If it was carried out before, it changes nothing and gets its
    /// first answer.
    ///
    /// # Errors
    ///
    /// [`Rejection`]. Then nothing has changed.
    pub fn apply(&mut self, request: &Request) -> Result<Answer, Rejection> {
        let done = self.decide(request);
        Ok(done.map_err(|rejected| rejected.rejection)?.answer)
    }

    /// Returns everything that must be written, sorted by record.
    #[must_use]
    pub fn into_writes(self) -> Writes {
        let changeset = self.finish();
        let entries = changeset.entries.into_iter();
        Writes {
            rows: changeset.rows,
            entries: entries.map(|entry| entry.change).collect(),
            holds: changeset.holds.into_iter().map(|row| row.hold).collect(),
        }
    }
}
