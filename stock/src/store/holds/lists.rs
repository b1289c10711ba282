//! Pages of the holds of an order or a record, newest first. The cursor is the number of the last
//! hold.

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

impl Store {
    /// Returns a page of an order's holds, newest first, including closed ones. The cursor is the
    /// id of the last hold.
    pub async fn holds(
        &self,
        order_id: &OrderId,
        before: Option<u64>,
        size: PageSize,
    ) -> Result<Page<Hold>, StoreError> {
        self.holds_in(order_id, None, before, size).await
    }

    /// Like [`holds`](Self::holds), but limited to one warehouse if `warehouse_id` is set.
    pub(crate) async fn holds_in(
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
    pub(crate) async fn open_holds(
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
        self.find_page(statement, size, parse_hold, |hold| {
            hold.id.unwrap_or_default()
        })
        .await
    }
}
