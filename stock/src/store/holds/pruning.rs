//! Removes orders whose holds have all been closed for a long time. An order is removed as a whole,
//! because its remaining holds would otherwise give a false picture of it.

use std::collections::BTreeSet;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use crate::domain::request::OrderId;
use crate::store::db::row::Row;
use crate::store::db::statement::{Hex, Sql, Statement, unhex};
use crate::store::pruning::PruningPage;
use crate::store::{Store, StoreError, WritePace, customers};

/// Selects the holds after an id. For each, it returns whether the hold was created before the
/// cutoff, and whether it has been closed since before the cutoff.
const SELECT_HOLD_AGES: Sql = Sql {
    mysql: "SELECT id, order_id, created_at < '1970-01-01' + INTERVAL ? MICROSECOND AS is_old,
            state <> 'open' AND updated_at < '1970-01-01' + INTERVAL ? MICROSECOND AS is_over
        FROM stock_holds WHERE id > ? ORDER BY id LIMIT ?",
    sqlite: "SELECT id, order_id, created_at < strftime('%Y-%m-%d %H:%M:%f', ? / 1000000.0, 'unixepoch') AS is_old,
            state <> 'open' AND updated_at < strftime('%Y-%m-%d %H:%M:%f', ? / 1000000.0, 'unixepoch') AS is_over
        FROM stock_holds WHERE id > ? ORDER BY id LIMIT ?",
};

/// Returns one row per order: the order's id if any of its holds is open or has changed since the
/// cutoff, and NULL otherwise.
const SELECT_OPEN_OR_RECENT_ORDERS: Sql = Sql {
    mysql: concat!("SELECT (SELECT order_id FROM stock_holds FORCE INDEX (stock_holds_order)
            WHERE (state = 'open' OR updated_at >= '1970-01-01' + INTERVAL ? MICROSECOND)
                AND order_id = ", unhex!(ascii, "k.o"), " LIMIT 1) AS order_id
        FROM JSON_TABLE(?, '$[*]' COLUMNS (o VARCHAR(128) CHARACTER SET ascii PATH '$[0]')) AS k"),
    sqlite: concat!("SELECT (SELECT order_id FROM stock_holds
            WHERE (state = 'open' OR updated_at >= strftime('%Y-%m-%d %H:%M:%f', ? / 1000000.0, 'unixepoch'))
                AND order_id = ", unhex!(sqlite, "k.value ->> 0"), " LIMIT 1) AS order_id
        FROM json_each(?) AS k"),
};

/// Deletes the holds of the given orders that have been closed since before the cutoff.
const DELETE_LONG_CLOSED_HOLDS: Sql = Sql {
    mysql: concat!("DELETE stock_holds
        FROM (SELECT o FROM JSON_TABLE(?, '$[*]' COLUMNS (o VARCHAR(128) CHARACTER SET ascii PATH '$[0]')) AS listed
            ORDER BY o LIMIT 1000000) AS k
        STRAIGHT_JOIN stock_holds FORCE INDEX (stock_holds_order) ON order_id = ", unhex!(ascii, "k.o"), "
        WHERE state <> 'open' AND updated_at < '1970-01-01' + INTERVAL ? MICROSECOND"),
    sqlite: concat!("DELETE FROM stock_holds
        WHERE order_id IN (SELECT ", unhex!(sqlite, "value ->> 0"), " FROM json_each(?))
            AND state <> 'open' AND updated_at < strftime('%Y-%m-%d %H:%M:%f', ? / 1000000.0, 'unixepoch')"),
};

impl Store {
    /// Removes the holds of each order whose holds have all been closed since before this time,
    /// page by page. Returns how many. After each page, `progress` gets the number so far.
    ///
    /// Scans the holds in creation order, and stops at the first page that has no old hold.
    pub async fn prune_holds(
        &self,
        before: SystemTime,
        mut page: PruningPage,
        progress: impl Fn(u64),
    ) -> Result<u64, StoreError> {
        let before = before
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default()
            .as_micros();
        let before = u64::try_from(before).unwrap_or(u64::MAX);
        let mut removed = 0;
        let mut last = 0;
        let mut kept = BTreeSet::new();
        let mut pace = WritePace::new(self);
        loop {
            let values = [before, before, last, page.rows()].map(Into::into);
            let ages = Statement::new(&SELECT_HOLD_AGES, values);
            let ages = self.query_rows(ages, HoldAge::from_row).await?;
            let long_closed = ages.iter().filter(|age| age.is_long_closed);
            let mut orders: BTreeSet<_> = long_closed.map(|age| &age.order_id).collect();
            orders.retain(|order_id| !kept.contains(*order_id));
            if !orders.is_empty() {
                let in_use = self
                    .query_rows(
                        select_open_or_recent_orders(&orders, before),
                        parse_open_or_recent_order,
                    )
                    .await?;
                kept.extend(in_use.into_iter().flatten());
                orders.retain(|order_id| !kept.contains(*order_id));
                pace.pause_if_due().await;
                match self
                    .delete_orders_if_all_unused(&orders, before, &mut page)
                    .await
                {
                    // Leave these orders to the next pass, because a request is using one of them.
                    Err(StoreError::Conflict(_)) => {}
                    deleted => removed += deleted?,
                }
                progress(removed);
            }
            match ages.last() {
                Some(newest) if ages.iter().any(|age| age.is_old || age.is_long_closed) => {
                    last = newest.id;
                }
                _ => return Ok(removed),
            }
        }
    }

    /// Removes the holds and the customers of these orders. If a request has used one of them
    /// meanwhile, all are left to the next pass. Returns how many holds were removed.
    async fn delete_orders_if_all_unused(
        &self,
        orders: &BTreeSet<&OrderId>,
        before: u64,
        page: &mut PruningPage,
    ) -> Result<u64, StoreError> {
        if orders.is_empty() {
            return Ok(0);
        }
        let mut transaction = self.begin().await?;
        let started = Instant::now();
        // NOTE: delete the customer rows before the holds. A request locks them in that order too,
        // so the two cannot deadlock.
        let customers = customers::delete_statement(orders.iter().copied());
        transaction.session.execute(customers).await?;
        let delete = Statement::new(&DELETE_LONG_CLOSED_HOLDS, [])
            .bind_rows_as_json(orders.iter().map(|order_id| [Hex(order_id.as_str())]))
            .bind(before);
        let removed = transaction.session.execute(delete).await?;
        let used = transaction.query_rows(
            select_open_or_recent_orders(orders, before),
            parse_open_or_recent_order,
        );
        if used.await?.iter().any(Option::is_some) {
            transaction.rollback().await;
            return Ok(0);
        }
        transaction.session.commit().await?;
        page.adapt(removed, started.elapsed());
        Ok(removed)
    }
}

fn select_open_or_recent_orders(orders: &BTreeSet<&OrderId>, before: u64) -> Statement<'static> {
    let orders = orders.iter().map(|order_id| [Hex(order_id.as_str())]);
    Statement::new(&SELECT_OPEN_OR_RECENT_ORDERS, [before.into()]).bind_rows_as_json(orders)
}

fn parse_open_or_recent_order(row: &Row) -> Result<Option<OrderId>, StoreError> {
    Ok(row.optional_string("order_id")?.map(OrderId::new_unchecked))
}

/// A hold's age, relative to the pruning cutoff.
struct HoldAge {
    id: u64,
    order_id: OrderId,
    /// The hold was created before the cutoff.
    is_old: bool,
    /// The hold has been closed since before the cutoff.
    is_long_closed: bool,
}

impl HoldAge {
    fn from_row(row: &Row) -> Result<Self, StoreError> {
        Ok(Self {
            id: row.row_id()?,
            order_id: OrderId::new_unchecked(row.string("order_id")?),
            is_old: row.unsigned("is_old")? != 0,
            is_long_closed: row.unsigned("is_over")? != 0,
        })
    }
}
