//! Applies requests in memory, one after another, each all or nothing. Every repository does this between reading rows
//! and writing them.
//!
//! The caller has locked the rows, or writes them only if they are still as they were read. This module uses neither
//! databases nor locks.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use crate::domain::code::Code;
use crate::domain::hold::{self, Hold, Refusal};
use crate::domain::log::LogEntry;
use crate::domain::operation::StockKey;
use crate::domain::record::{RowWrite, StockRecord, StockRow};
use crate::domain::request::{Change, OrderId, Request, RequestId};

/// The key of a hold: the number of the record, and the order.
type Place = (u64, OrderId);

/// The rows that were read, and their changes. A row that is not here does not exist in the database.
#[derive(Debug, Clone, Default)]
pub struct UnitOfWork {
    rows: BTreeMap<StockKey, RowSlot>,
    /// The flag says whether the hold has changed.
    holds: HashMap<Place, (Hold, bool)>,
    /// The entries that were in the log already, followed by those of the new changes.
    entries: Vec<LogEntry>,
    logged_before: usize,
    /// The entries of each request that was carried out.
    known: HashMap<RequestId, Range<usize>>,
}

#[derive(Debug, Clone)]
struct RowSlot {
    read: StockRow,
    now: StockRow,
    fence: Option<u64>,
}

impl UnitOfWork {
    /// Adds a row as it was read. Its changes are made under the lease with the token `fence`, or without a lease.
    pub fn put_row(&mut self, row: StockRow, fence: Option<u64>) {
        self.rows.insert(
            row.record.key,
            RowSlot {
                read: row,
                now: row,
                fence,
            },
        );
    }

    /// Adds a hold as it was read. Its row must be here already.
    pub fn put_hold(&mut self, hold: Hold) {
        self.holds
            .insert((hold.stock_id, hold.order_id.clone()), (hold, false));
    }

    /// Sets the log entries of all requests that were carried out earlier. Those of one request are together, in the
    /// order of their position. Must be called before any request is applied.
    pub fn put_known(&mut self, entries: Vec<LogEntry>) {
        for (index, entry) in entries.iter().enumerate() {
            self.known
                .entry(entry.request_id.clone())
                .or_insert(index..index)
                .end = index + 1;
        }
        (self.logged_before, self.entries) = (entries.len(), entries);
    }

    /// The holds that these requests need, sorted and without duplicates.
    #[must_use]
    pub fn needed_holds<'a>(&self, requests: impl IntoIterator<Item = &'a Request>) -> Vec<Place> {
        let changes = requests.into_iter().flat_map(|request| &request.changes);
        let place = |change: &Change| {
            Some((
                self.rows.get(&change.key)?.now.record.id,
                change.hold_of()?.clone(),
            ))
        };
        let mut needed: Vec<_> = changes.filter_map(place).collect();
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
        let request_id = request.request_id.clone();
        if let Some(entries) = self.known.get(&request_id) {
            let records = self.first_records(request, &self.entries[entries.clone()]);
            let records = records.ok_or_else(|| Rejection::Conflict {
                request_id: request_id.clone(),
            })?;
            return Ok(Answer {
                request_id,
                records,
                replayed: true,
            });
        }
        request
            .changes
            .iter()
            .try_for_each(|change| self.check_expected(change))?;
        // Kept separate until all changes of the request have succeeded.
        let (mut rows, mut holds) = (HashMap::new(), HashMap::new());
        let (mut entries, mut records) = (Vec::new(), Vec::with_capacity(request.changes.len()));
        for (position, change) in (0..).zip(&request.changes) {
            let key = change.key;
            let slot = self.rows.get(&key).ok_or(Rejection::NotFound { key })?;
            if slot
                .now
                .resident_epoch
                .is_some_and(|epoch| !request.resident_access.allows(epoch))
            {
                return Err(Rejection::Resident { key });
            }
            let place = change
                .hold_of()
                .map(|order_id| (slot.now.record.id, order_id.clone()));
            let hold = place
                .as_ref()
                .and_then(|place| holds.get(place).or_else(|| Some(&self.holds.get(place)?.0)));
            let row = rows.get(&key).unwrap_or(&slot.now);
            let changed = row.change(change, hold, slot.fence, (&request_id, position));
            let Changed { row, hold, entry } =
                changed.map_err(|reason| Rejection::refused(key, reason))?;
            records.push(row.record);
            entries.push(entry);
            rows.insert(key, row);
            holds.extend(place.zip(hold));
        }
        for (key, row) in rows {
            self.rows.entry(key).and_modify(|slot| slot.now = row);
        }
        self.holds
            .extend(holds.into_iter().map(|(place, hold)| (place, (hold, true))));
        self.known.insert(
            request_id.clone(),
            self.entries.len()..self.entries.len() + entries.len(),
        );
        self.entries.append(&mut entries);
        Ok(Answer {
            request_id,
            records,
            replayed: false,
        })
    }

    /// Returns everything that must be written, sorted by record.
    #[must_use]
    pub fn into_writes(mut self) -> Writes {
        let changed = self.rows.into_values().filter(|slot| slot.now != slot.read);
        let rows = changed
            .map(|slot| RowWrite::new(&slot.read, slot.now))
            .collect();
        let mut entries = self.entries.split_off(self.logged_before);
        entries.sort_unstable_by_key(|entry| (entry.key, entry.version));
        let mut holds: Vec<_> = self
            .holds
            .into_values()
            .filter_map(|(hold, has_changed)| has_changed.then_some(hold))
            .collect();
        holds.sort_unstable_by(|a, b| (a.key, &a.order_id).cmp(&(b.key, &b.order_id)));
        Writes {
            rows,
            entries,
            holds,
        }
    }

    /// Compares version and stock of the record with those that the caller expects.
    fn check_expected(&self, change: &Change) -> Result<(), Rejection> {
        let key = change.key;
        // Missing records are reported later, when the change is applied.
        let Some(RowSlot {
            now: StockRow { record, .. },
            ..
        }) = self.rows.get(&key)
        else {
            return Ok(());
        };
        let stock = record.levels.stock();
        let reason = match (change.version, change.expected_stock) {
            (Some(expected), _) if expected != record.version => Refusal::VersionConflict {
                version: record.version,
                expected,
            },
            (_, Some(expected)) if expected != stock => Refusal::StockConflict { stock, expected },
            _ => return Ok(()),
        };
        Err(Rejection::refused(key, reason))
    }

    /// The records of the first answer, from the log. `None` if the log has another request under this id.
    fn first_records(&self, request: &Request, entries: &[LogEntry]) -> Option<Vec<StockRecord>> {
        let mut both = entries.iter().zip(&request.changes);
        let is_same = entries.len() == request.changes.len()
            && both.all(|(entry, change)| entry.is_of(change));
        let record = |entry: &LogEntry| {
            Some(entry.record_after(self.rows.get(&entry.key)?.now.record.product_id))
        };
        entries
            .iter()
            .map(record)
            .collect::<Option<_>>()
            .filter(|_| is_same)
    }
}

impl StockRow {
    /// Applies a change to this row and to the order's hold. With a `fence`, the row gets this token. Without one, it
    /// keeps its own.
    ///
    /// # Errors
    ///
    /// [`Refusal`] if levels or holds do not allow it.
    pub fn change(
        &self,
        change: &Change,
        hold: Option<&Hold>,
        fence: Option<u64>,
        name: (&RequestId, u32),
    ) -> Result<Changed, Refusal> {
        let (after, held, hold) = hold::apply(self, hold, change)?;
        let record = StockRecord {
            levels: after,
            version: self.record.version + 1,
            ..self.record
        };
        let entry = LogEntry {
            stock_id: record.id,
            key: record.key,
            request_id: name.0.clone(),
            position: name.1,
            order_id: change.order_id.clone(),
            expires_in: change.expires_in,
            action: change.operation,
            quantity: change.quantity,
            before: self.record.levels,
            after,
            fence,
            version: record.version,
        };
        let row = Self {
            record,
            fence: fence.unwrap_or(self.fence),
            held,
            ..*self
        };
        Ok(Changed { row, hold, entry })
    }
}

/// The result of a change.
#[derive(Debug, Clone)]
pub struct Changed {
    /// The row after the change.
    pub row: StockRow,
    /// The order's hold after the change, if it names an order.
    pub hold: Option<Hold>,
    /// The log entry.
    pub entry: LogEntry,
}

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

/// The answer to a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    /// Its id.
    pub request_id: RequestId,
    /// The record after each change, in the order of the changes.
    pub records: Vec<StockRecord>,
    /// Whether the request had been carried out before.
    pub replayed: bool,
}

/// Why a request was not carried out. Nothing has changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the messages say it")]
pub enum Rejection {
    #[error("there is no record of {key}")]
    NotFound { key: StockKey },
    #[error(
        "{key} is resident: its stock is kept in Redis, and only the resident repository changes it; \
             `stock residents release` moves it back to the database"
    )]
    Resident { key: StockKey },
    /// The levels or the holds of a record do not allow a change.
    #[error("{key}: {reason}")]
    Refused {
        key: StockKey,
        #[source]
        reason: Refusal,
    },
    #[error(
        "request id {request_id} has been used for another request: a new request needs a new id"
    )]
    Conflict { request_id: RequestId },
}

impl Rejection {
    /// A refusal of a change of this record.
    pub fn refused(key: StockKey, reason: impl Into<Refusal>) -> Self {
        Self::Refused {
            key,
            reason: reason.into(),
        }
    }

    /// The code of this error.
    #[must_use]
    pub fn code(&self) -> Code {
        match self {
            Self::NotFound { .. } => Code::NotFound,
            Self::Resident { .. } => Code::Resident,
            Self::Refused { reason, .. } => reason.code(),
            Self::Conflict { .. } => Code::RequestConflict,
        }
    }
}
