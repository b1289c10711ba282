//! Pages of holds.
//!
//! The holds of an order or a record are listed newest first, and the cursor is the id of the last
//! hold. Due holds are listed in index order, so that each page reads only a page of rows, however
//! many holds are due.

use std::time::UNIX_EPOCH;

use super::parse_hold;
use crate::domain::hold::Hold;
use crate::domain::operation::{Id, MAX_INTEGER};
use crate::domain::request::OrderId;
use crate::store::db::statement::{Sql, Statement, micros};
use crate::store::{Page, PageSize, Store, StoreError};

/// A NULL warehouse matches all warehouses. The unary plus stops SQLite from using the primary key.
const SELECT_HOLDS_OF_ORDER: Sql = select_holds!(
    "FROM stock_holds AS h FORCE INDEX (stock_holds_order)
        WHERE order_id = ? AND warehouse_id = COALESCE(?, warehouse_id) AND id < ? ORDER BY id DESC LIMIT ?",
    "FROM stock_holds AS h
        WHERE order_id = ? AND warehouse_id = COALESCE(?, warehouse_id) AND +id < ? ORDER BY +id DESC LIMIT ?"
);

const SELECT_OPEN_HOLDS_OF_RECORD: Sql = select_holds!(
    "FROM stock_holds AS h FORCE INDEX (stock_holds_open)
        WHERE stock_id = ? AND state = 'open' AND id < ? ORDER BY id DESC LIMIT ?",
    "FROM stock_holds AS h INDEXED BY stock_holds_open
        WHERE stock_id = ? AND state = 'open' AND id < ? ORDER BY id DESC LIMIT ?"
);

/// The parameters are the cursor's time (twice), the cursor's id, and the page size. The SQLite
/// version uses a UNION, because SQLite would sort every row that an OR matches.
const SELECT_DUE_HOLDS: Sql = select_holds!(
    "FROM stock_holds AS h FORCE INDEX (stock_holds_expiry)
        WHERE h.expires_at <= UTC_TIMESTAMP(6)
            AND (h.expires_at > TIMESTAMP '1970-01-01 00:00:00' + INTERVAL ? MICROSECOND
                OR h.expires_at = TIMESTAMP '1970-01-01 00:00:00' + INTERVAL ? MICROSECOND AND id > ?)
        ORDER BY h.expires_at, id LIMIT ?",
    "FROM stock_holds AS h
        WHERE id IN (
            SELECT id FROM (SELECT id FROM stock_holds INDEXED BY stock_holds_expiry
                WHERE expires_at > strftime('%Y-%m-%d %H:%M:%f', ?1 / 1000000.0, 'unixepoch')
                    AND expires_at <= strftime('%Y-%m-%d %H:%M:%f', 'now')
                ORDER BY expires_at, id LIMIT ?4)
            UNION ALL
            SELECT id FROM (SELECT id FROM stock_holds INDEXED BY stock_holds_expiry
                WHERE expires_at = strftime('%Y-%m-%d %H:%M:%f', ?2 / 1000000.0, 'unixepoch') AND id > ?3
                ORDER BY id LIMIT ?4))
        ORDER BY h.expires_at, id LIMIT ?4"
);

/// The position of a hold in the order of expiry.
#[derive(Debug, Clone, Copy, Default)]
pub struct DueCursor {
    micros: u64,
    id: u64,
}

/// A page of due holds.
#[derive(Debug)]
pub struct DueHolds {
    /// The holds.
    pub items: Vec<Hold>,
    /// The cursor of the next page. `None` on the last page.
    pub next: Option<DueCursor>,
}

impl Store {
    /// Returns a page of an order's holds, newest first, including closed ones. They are limited to
    /// one warehouse if `warehouse_id` is set. The cursor is the id of the last hold.
    pub async fn order_holds(
        &self,
        order_id: &OrderId,
        warehouse_id: Option<Id>,
        before: Option<u64>,
        size: PageSize,
    ) -> Result<Page<Hold>, StoreError> {
        let values = [order_id.as_str().into(), warehouse_id.map(Id::get).into()];
        self.page_of_holds(Statement::new(&SELECT_HOLDS_OF_ORDER, values), before, size)
            .await
    }

    /// Returns a page of the open holds of the record with id `stock_id`.
    pub(crate) async fn open_holds_of_record(
        &self,
        stock_id: u64,
        before: Option<u64>,
        size: PageSize,
    ) -> Result<Page<Hold>, StoreError> {
        let statement = Statement::new(&SELECT_OPEN_HOLDS_OF_RECORD, [stock_id.into()]);
        self.page_of_holds(statement, before, size).await
    }

    async fn page_of_holds(
        &self,
        statement: Statement<'_>,
        before: Option<u64>,
        size: PageSize,
    ) -> Result<Page<Hold>, StoreError> {
        let statement = statement.bind(before.unwrap_or(MAX_INTEGER));
        self.query_page(statement, size, parse_hold, |hold| {
            hold.id.unwrap_or_default()
        })
        .await
    }

    /// Returns a page of the holds that have expired according to the database's clock, earliest
    /// first.
    pub async fn due_holds(
        &self,
        after: Option<DueCursor>,
        size: PageSize,
    ) -> Result<DueHolds, StoreError> {
        let DueCursor { micros, id } = after.unwrap_or_default();
        let size = u64::from(size.get());
        let statement = Statement::new(
            &SELECT_DUE_HOLDS,
            [micros, micros, id, size].map(Into::into),
        );
        let items = self.query_rows(statement, parse_hold).await?;
        let is_full = items.len() as u64 == size;
        let next = items.last().filter(|_| is_full).and_then(due_cursor);
        Ok(DueHolds { items, next })
    }
}

fn due_cursor(hold: &Hold) -> Option<DueCursor> {
    let time = hold.ends_at()?.duration_since(UNIX_EPOCH).ok()?;
    Some(DueCursor {
        micros: u64::try_from(time.as_micros()).ok()?,
        id: hold.id?,
    })
}
