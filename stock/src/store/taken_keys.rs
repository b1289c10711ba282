//! Finds the unique keys of a changeset that other transactions have inserted, committed or not.
//!
//! An insert waits for any transaction that has inserted the same key, and SQL offers no way to
//! skip such a key. So this search is a separate read, which sees uncommitted rows and locks
//! nothing.
//!
//! The other unique keys of a changeset include a record, so the lock on that record's row protects
//! them.

use std::collections::HashSet;

use super::db::statement::{Hex, Sql, Statement, unhex};
use super::{Store, StoreError};
use crate::domain::request::Request;
use crate::domain::unit_of_work::Changeset;

/// Only for MySQL and MariaDB. SQLite has one writer at a time.
const SELECT_TAKEN_KEYS: Sql = Sql::portable(concat!(
    "SELECT 'request' AS kind, request_id AS name
    FROM JSON_TABLE(?, '$[*]' COLUMNS (i VARCHAR(128) CHARACTER SET ascii PATH '$[0]')) AS ids
    STRAIGHT_JOIN product_stock_logs FORCE INDEX (product_stock_logs_request)
        ON position = 0 AND request_id = ", unhex!(ascii, "ids.i"), "
    UNION ALL SELECT 'order', order_id
    FROM JSON_TABLE(?, '$[*]' COLUMNS (o VARCHAR(128) CHARACTER SET ascii PATH '$[0]', p BIGINT PATH '$[1]')) AS positions
    STRAIGHT_JOIN stock_customer_orders FORCE INDEX (PRIMARY)
        ON position = positions.p AND order_id = ", unhex!(ascii, "positions.o"), "
    UNION ALL SELECT 'customer', customer
    FROM JSON_TABLE(?, '$[*]' COLUMNS (c VARCHAR(128) CHARACTER SET ascii PATH '$[0]', t BIGINT PATH '$[1]')) AS turns
    STRAIGHT_JOIN stock_customer_orders FORCE INDEX (stock_customer_orders_turn)
        ON turn = turns.t AND customer = ", unhex!(ascii, "turns.c")
));

/// The requests, orders and customers for which another transaction has inserted a key first.
#[derive(Debug, Default)]
pub(crate) struct TakenKeys {
    request_ids: HashSet<String>,
    /// Also includes the order ids under which carts store their revisions.
    orders: HashSet<String>,
    customers: HashSet<String>,
}

impl TakenKeys {
    /// Whether the request has one of these ids, orders or customers.
    pub(crate) fn affects(&self, request: &Request) -> bool {
        let has_order = request.order.as_ref().is_some_and(|order| {
            self.orders.contains(order.order_id.as_str())
                || self
                    .orders
                    .contains(order.order_id.cart_revisions_id().as_str())
        });
        let has_customer = request
            .customer()
            .is_some_and(|customer| self.customers.contains(customer.as_str()));
        has_order || has_customer || self.request_ids.contains(request.request_id.as_str())
    }
}

impl Store {
    /// Returns which keys of the changeset are taken. Waits for no transaction.
    pub(crate) async fn taken_keys(&self, changeset: &Changeset) -> Result<TakenKeys, StoreError> {
        let mut taken = TakenKeys::default();
        if changeset.entries.is_empty() && changeset.customer_rows.is_empty() {
            return Ok(taken);
        }
        let mut session = self.reads.acquire_session().await?;
        let found = session
            .fetch_including_uncommitted(&select_taken_keys(changeset))
            .await?;
        session.return_to_pool();
        for row in found {
            let names = match row.string("kind")?.as_str() {
                "request" => &mut taken.request_ids,
                "order" => &mut taken.orders,
                _ => &mut taken.customers,
            };
            names.insert(row.string("name")?);
        }
        // If another transaction has inserted a key for a customer first, also report that
        // customer's orders in this changeset. A request may name only the order and not its
        // customer, and `affects` must still match it.
        for row in &changeset.customer_rows {
            if taken.customers.contains(row.customer.as_str()) {
                taken.orders.insert(row.order_id.as_str().to_owned());
            }
        }
        Ok(taken)
    }
}

fn select_taken_keys(changeset: &Changeset) -> Statement<'static> {
    let entries = changeset.entries.iter();
    let firsts = entries.filter(|entry| entry.position == 0);
    let rows = || changeset.customer_rows.iter();
    Statement::new(&SELECT_TAKEN_KEYS, [])
        .bind_rows_as_json(firsts.map(|change| [Hex(change.request_id.as_str())]))
        .bind_rows_as_json(rows().map(|row| (Hex(row.order_id.as_str()), row.position)))
        .bind_rows_as_json(
            rows().filter_map(|row| Some((Hex(row.customer.as_str()), row.check?.turn))),
        )
}
