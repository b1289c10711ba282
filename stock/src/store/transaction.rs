//! One transaction.

use super::conflict::Cause;
use super::connection::Session;
use super::rows::Row;
use super::statement::Statement;
use super::{StoreError, of_keys, rows, statements};
use crate::domain::hold::{Held, Hold};
use crate::domain::levels::StockLevels;
use crate::domain::log::{LogEntry, LogSummary};
use crate::domain::operation::{Id, Operation, Quantity, StockKey};
use crate::domain::record::{RowWrite, StockRecord, StockRow};
use crate::domain::request::{OrderId, RequestId};
use crate::domain::unit_of_work::Writes;

/// How many log entries are written at once. They have one to two megabytes, which every server accepts.
const AT_ONCE: usize = 4_096;

/// How many log entries are read at once. So no statement takes long.
const PAGE: u64 = 5_000;

/// A transaction that writes. It is rolled back if it is dropped.
///
/// All arguments are sorted by record, so two transactions cannot deadlock.
#[derive(Debug)]
pub struct Transaction {
    pub(super) session: Session,
}

impl Transaction {
    /// Locks the rows of those records that exist, until the transaction ends. Waits for other writers;
    /// [`StoreError::Conflict`] if one of them takes too long.
    pub async fn lock_rows(&mut self, keys: &[StockKey]) -> Result<Vec<StockRow>, StoreError> {
        self.find(of_keys(&statements::LOCK, keys), rows::stock)
            .await
    }

    /// Like [`lock_rows`](Self::lock_rows), but waits for 300 ms in all. Returns `None` if rows are still locked then. The
    /// transaction continues, and may have locked some of the rows.
    pub async fn lock_rows_soon(
        &mut self,
        keys: &[StockKey],
    ) -> Result<Option<Vec<StockRow>>, StoreError> {
        self.rows_in_time(of_keys(&statements::LOCK_SOON, keys))
            .await
    }

    /// Like [`lock_rows_soon`](Self::lock_rows_soon), but waits for 900 ms.
    pub(crate) async fn lock_busy_rows(
        &mut self,
        keys: &[StockKey],
    ) -> Result<Option<Vec<StockRow>>, StoreError> {
        self.rows_in_time(of_keys(&statements::LOCK_BUSY, keys))
            .await
    }

    async fn rows_in_time(
        &mut self,
        statement: Statement<'_>,
    ) -> Result<Option<Vec<StockRow>>, StoreError> {
        match self.find(statement, rows::stock).await {
            Err(error) if error.is_statement_timeout() => Ok(None),
            found => found.map(Some),
        }
    }

    /// Like [`lock_rows`](Self::lock_rows), but does not wait: rows that other transactions have locked are left out.
    pub async fn lock_free_rows(&mut self, keys: &[StockKey]) -> Result<Vec<StockRow>, StoreError> {
        self.find(of_keys(&statements::LOCK_FREE, keys), rows::stock)
            .await
    }

    /// The rows of those records that exist, as they were last committed. Locks nothing and does not wait.
    pub async fn read_rows(&mut self, keys: &[StockKey]) -> Result<Vec<StockRow>, StoreError> {
        self.find(of_keys(&statements::READ, keys), rows::stock)
            .await
    }

    /// The holds of these orders of these records, also closed ones.
    pub async fn find_holds(&mut self, places: &[(u64, OrderId)]) -> Result<Vec<Hold>, StoreError> {
        let places = places
            .iter()
            .map(|(stock_id, order_id)| (order_id.as_str(), *stock_id));
        self.find(
            Statement::new(&statements::FIND_HOLDS, []).rows(places),
            rows::hold,
        )
        .await
    }

    /// The log entries of these requests: those of one request together and in order. If the rows are locked before, no other
    /// transaction can carry one of them out.
    pub async fn find_requests(&mut self, ids: &[RequestId]) -> Result<Vec<LogEntry>, StoreError> {
        Ok(by_request(self.find(of_requests(ids), rows::entry).await?))
    }

    /// Makes a record, and its first log entry. All its units are available.
    pub(super) async fn create(
        &mut self,
        product_id: Id,
        key: StockKey,
        stock: Quantity,
    ) -> Result<StockRow, StoreError> {
        let values = [
            product_id.get(),
            key.variant_id.get(),
            key.warehouse_id.get(),
            stock.get(),
            stock.get(),
        ];
        self.session
            .execute(Statement::new(&statements::CREATE, values.map(Into::into)))
            .await?;
        let row = self
            .read_rows(&[key])
            .await?
            .pop()
            .ok_or(Cause::RowMissing)?;
        self.append(&[first_entry(&row.record)]).await?;
        Ok(row)
    }

    /// Writes rows if they still have the version and the fence that were read. [`StoreError::Conflict`] if one of them
    /// has changed. Then others may be written, and the transaction must be rolled back.
    pub async fn write(&mut self, writes: &[RowWrite]) -> Result<(), StoreError> {
        let statement = match writes {
            [] => return Ok(()),
            [write] => Statement::new(&statements::WRITE_ROW, rows::of_write(write)),
            writes => {
                Statement::new(&statements::WRITE_ROWS, []).rows(writes.iter().map(rows::of_write))
            }
        };
        self.write_all(statement, writes.len()).await
    }

    /// Adds entries to the log. [`StoreError::DuplicateRequest`] if another transaction has carried out one of the requests.
    pub async fn append(&mut self, entries: &[LogEntry]) -> Result<(), StoreError> {
        for entries in entries.chunks(AT_ONCE) {
            all_written(self.session.append(entries).await?, entries.len())?;
        }
        Ok(())
    }

    /// Writes holds: new ones, and over those that were read.
    pub async fn write_holds(&mut self, holds: &[Hold]) -> Result<(), StoreError> {
        let (new, old): (Vec<_>, Vec<_>) = holds.iter().partition(|hold| hold.id.is_none());
        for (sql, holds) in [
            (&statements::ADD_HOLDS, new),
            (&statements::WRITE_HOLDS, old),
        ] {
            if !holds.is_empty() {
                let statement =
                    Statement::new(sql, []).rows(holds.iter().map(|hold| rows::of_hold(hold)));
                self.write_all(statement, holds.len()).await?;
            }
        }
        Ok(())
    }

    /// [`write`](Self::write), [`append`](Self::append) and [`write_holds`](Self::write_holds), if possible in fewer round
    /// trips.
    pub async fn put(&mut self, writes: &Writes) -> Result<(), StoreError> {
        match (&writes.rows[..], &writes.entries[..]) {
            ([row], entries @ [_, _, ..]) if entries.len() <= AT_ONCE => {
                let row = Statement::new(&statements::WRITE_ROW, rows::of_write(row));
                let (found, added) = self.session.execute_logged(row, entries).await?;
                all_written(found, 1)?;
                all_written(added, entries.len())?;
            }
            (rows, entries) => {
                self.write(rows).await?;
                self.append(entries).await?;
            }
        }
        self.write_holds(&writes.holds).await
    }

    /// The sums of a record's log.
    pub async fn log_summary(&mut self, stock_id: u64) -> Result<LogSummary, StoreError> {
        let mut summary = LogSummary::default();
        loop {
            let values = [stock_id, summary.next_version, PAGE].map(Into::into);
            let page = self
                .find(Statement::new(&statements::ENTRIES, values), rows::entry)
                .await?;
            page.iter().for_each(|entry| summary.add(entry));
            if (page.len() as u64) < PAGE {
                return Ok(summary);
            }
        }
    }

    /// The sums of a record's holds.
    pub async fn holds_sum(&mut self, stock_id: u64) -> Result<Held, StoreError> {
        let sum = self
            .find(
                Statement::new(&statements::SUM_HOLDS, [stock_id.into()]),
                rows::held,
            )
            .await?
            .pop();
        Ok(sum.ok_or(Cause::RowMissing)?)
    }

    /// Makes everything durable. After [`StoreError::Unknown`] everything may have been written, after other errors nothing.
    pub async fn commit(self) -> Result<(), StoreError> {
        self.session.commit().await.map_err(|error| match error {
            StoreError::Conflict(_) | StoreError::ReadOnly(_) | StoreError::Full(_) => error,
            error => StoreError::Unknown(Box::new(error)),
        })
    }

    /// Undoes everything. Waits until that is done, so that no lock outlives the call. A database that does not answer is not
    /// awaited: it undoes everything by itself later.
    pub async fn rollback(self) {
        // If this fails, the connection is closed, which has the same effect.
        if let Err(error) = self.session.rollback().await {
            tracing::debug!(%error, "rollback");
        }
    }

    async fn find<T>(
        &mut self,
        statement: Statement<'_>,
        read: fn(&Row) -> Result<T, StoreError>,
    ) -> Result<Vec<T>, StoreError> {
        self.session
            .all(statement)
            .await?
            .iter()
            .map(read)
            .collect()
    }

    async fn write_all(&mut self, statement: Statement<'_>, rows: usize) -> Result<(), StoreError> {
        all_written(self.session.execute(statement).await?, rows)
    }
}

/// The log has the creation of a record as a reset from nothing.
pub(super) fn first_entry(record: &StockRecord) -> LogEntry {
    LogEntry {
        stock_id: record.id,
        key: record.key,
        request_id: RequestId::make(),
        position: 0,
        order_id: None,
        expires_in: None,
        action: Operation::Reset,
        quantity: Quantity::new(record.levels.stock()).expect("no level is larger than a quantity"),
        before: StockLevels::default(),
        after: record.levels,
        fence: None,
        version: record.version,
    }
}

/// If fewer rows were written, one of them was not as it was read.
pub(super) fn all_written(written: u64, rows: usize) -> Result<(), StoreError> {
    if usize::try_from(written) == Ok(rows) {
        Ok(())
    } else {
        Err(Cause::RowChanged.into())
    }
}

/// A statement that finds the log entries of requests.
pub(super) fn of_requests(ids: &[RequestId]) -> Statement<'_> {
    match ids {
        [id] => Statement::new(&statements::FIND_REQUEST, [id.as_str().into()]),
        ids => {
            Statement::new(&statements::FIND_REQUESTS, []).rows(ids.iter().map(|id| [id.as_str()]))
        }
    }
}

/// Sorts entries by request, and those of a request in the order of its changes.
pub(super) fn by_request(mut entries: Vec<LogEntry>) -> Vec<LogEntry> {
    entries.sort_unstable_by(|a, b| (&a.request_id, a.position).cmp(&(&b.request_id, b.position)));
    entries
}
