//! The two round trips before a COMMIT: one locks rows and reads what requests need, the other writes their changes.

use super::db::row::Row;
use super::records::{self, LockWait};
use super::{StoreError, Transaction, holds, log};
use crate::domain::hold::Hold;
use crate::domain::log::Entry;
use crate::domain::operation::StockKey;
use crate::domain::record::StockRow;
use crate::domain::request::Request;
use crate::domain::unit_of_work::{Changeset, Writes};

/// What requests need in order to be decided.
#[derive(Debug)]
pub(crate) struct Locked {
    pub(crate) rows: Vec<StockRow>,
    /// Those of records that are not locked may change at any time.
    pub(crate) holds: Vec<Hold>,
    /// The entries of the requests that were applied earlier: those of one request together and in order.
    pub(crate) logged: Vec<Entry>,
}

impl Transaction {
    /// Locks the rows of `keys`, and reads what these requests need. Returns `None` if other writers keep rows locked
    /// for longer than a short or medium wait. The transaction continues then.
    ///
    /// NOTE: the reads must be statements of their own. A read in the locking statement can predate the wait for a row.
    pub(crate) async fn lock_and_read(
        &mut self,
        keys: &[StockKey],
        wait: LockWait,
        requests: &[&Request],
    ) -> Result<Option<Locked>, StoreError> {
        let ids = distinct(requests.iter().map(|request| request.request_id.clone()));
        let whole_orders = requests.iter().filter_map(|request| request.order.as_ref());
        let whole_orders = distinct(whole_orders.map(|order| &order.order_id));
        let baskets = requests.iter().filter(|request| request.order.is_none());
        let changes = baskets.flat_map(|request| &request.changes);
        let named_holds = distinct(changes.filter_map(|it| Some((it.hold_of()?, it.key))));

        let mut statements = vec![records::lock(keys, wait)];
        if !whole_orders.is_empty() {
            statements.push(holds::of_orders(&whole_orders));
        }
        if !named_holds.is_empty() {
            statements.push(holds::by_keys(&named_holds));
        }
        // The log comes last: units may be gone from a hold because a twin of the request has just moved them.
        statements.push(log::of_requests(&ids));
        let responses = match self.session.run(&statements).await {
            Err(error) if wait != LockWait::Long && error.is_statement_timeout() => {
                return Ok(None);
            }
            responses => responses?,
        };
        let mut found = responses.into_iter().map(|response| response.rows);
        Ok(Some(Locked {
            rows: read_all(found.next(), records::stock_row)?,
            logged: log::by_request(read_all(found.next_back(), log::entry)?),
            holds: read_all(found, holds::hold)?,
        }))
    }

    /// Writes rows, log entries and holds.
    pub(crate) async fn save(&mut self, changeset: &Changeset) -> Result<(), StoreError> {
        let mut statements = Vec::from_iter(records::writes::update(&changeset.rows));
        statements.extend(log::append(&changeset.entries));
        statements.extend(holds::writes::write(&changeset.holds));
        self.execute_all(statements).await
    }

    /// [`write`](Self::write), [`append`](Self::append) and [`write_holds`](Self::write_holds), if possible in fewer round
    /// trips.
    pub async fn put(&mut self, writes: &Writes) -> Result<(), StoreError> {
        self.save(&writes.into()).await
    }
}

fn distinct<T: Ord>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut items: Vec<_> = items.collect();
    items.sort_unstable();
    items.dedup();
    items
}

fn read_all<T>(
    responses: impl IntoIterator<Item = Vec<Row>>,
    read: fn(&Row) -> Result<T, StoreError>,
) -> Result<Vec<T>, StoreError> {
    let rows = responses.into_iter().flatten();
    rows.map(|row| read(&row)).collect()
}
