//! Reads holds with their totals, their product and their customer.

use super::parse_hold;
use crate::domain::hold_row::{HoldRow, Totals};
use crate::domain::request::{Customer, OrderId};
use crate::store::db::row::Row;
use crate::store::db::statement::{Hex, Sql, Statement, micros, unhex};
use crate::store::{Page, PageSize, Store, StoreError};

/// Selects an order's holds in key order, starting after the record with a given id.
const SELECT_ORDER_LINES: Sql = select_hold_rows!(
    "stock_holds AS h FORCE INDEX (stock_holds_order)",
    "stock_holds AS h",
    "LEFT JOIN product_stocks AS previous ON previous.id = ?
    WHERE h.order_id = ? AND (previous.id IS NULL OR h.variant_id > previous.variant_id
        OR h.variant_id = previous.variant_id AND h.warehouse_id > previous.warehouse_id)
    ORDER BY h.variant_id, h.warehouse_id LIMIT ?"
);

/// Selects the holds of every order that belongs to one of the given customers.
const SELECT_HOLDS_OF_CUSTOMERS: Sql = select_hold_rows!(
    concat!(
        "JSON_TABLE(?, '$[*]' COLUMNS (c VARCHAR(128) CHARACTER SET ascii PATH '$[0]')) AS k
        STRAIGHT_JOIN stock_customer_orders AS o FORCE INDEX (stock_customer_orders_turn)
            ON o.position = 0 AND o.customer = ",
        unhex!(ascii, "k.c"),
        "
        STRAIGHT_JOIN stock_holds AS h FORCE INDEX (stock_holds_order) ON h.order_id = o.order_id"
    ),
    concat!(
        "json_each(?) AS k
        CROSS JOIN stock_customer_orders AS o ON o.position = 0 AND o.customer = ",
        unhex!(sqlite, "k.value ->> 0"),
        "
        CROSS JOIN stock_holds AS h ON h.order_id = o.order_id"
    ),
    ""
);

impl Store {
    /// A page of an order's holds, sorted by key. The cursor is the id of the last record.
    pub(crate) async fn order_lines(
        &self,
        order_id: &OrderId,
        after: Option<u64>,
        size: PageSize,
    ) -> Result<Page<HoldRow>, StoreError> {
        let statement = Statement::new(
            &SELECT_ORDER_LINES,
            [after.into(), order_id.as_str().into()],
        );
        self.find_page(statement, size, parse_hold_row, |row| row.hold.stock_id)
            .await
    }
}

/// A statement that finds the holds of all orders of these customers.
pub(in crate::store) fn select_by_customers<'a>(
    customers: impl Iterator<Item = &'a Customer>,
) -> Statement<'static> {
    Statement::new(&SELECT_HOLDS_OF_CUSTOMERS, [])
        .bind_rows(customers.map(|customer| [Hex(customer.as_str())]))
}

pub(in crate::store) fn parse_hold_row(row: &Row) -> Result<HoldRow, StoreError> {
    let hold = parse_hold(row)?;
    let is_counted = row.unsigned("is_counted")? != 0;
    // The column `ordered` is the total of all units that were locked for this hold. Older versions
    // of this program lock units without raising it, so report at least the units that are held
    // now.
    let held = hold.held.locked + hold.held.reserved;
    Ok(HoldRow {
        hold,
        product_id: row.id("product_id")?,
        customer: row.optional_string("customer")?.map(Customer::stored),
        totals: is_counted.then(|| parse_totals(row)).transpose()?,
        ordered: row.unsigned("ordered")?.max(held),
        is_placed: row.unsigned("placed")? != 0,
    })
}

fn parse_totals(row: &Row) -> Result<Totals, StoreError> {
    Ok(Totals {
        shipped: row.unsigned("shipped")?,
        cancelled: row.unsigned("cancelled")?,
        refunded: row.unsigned("refunded")?,
        expired: row.unsigned("expired")?,
        returned: row.unsigned("returned")?,
        lost: row.unsigned("lost")?,
        replaced: row.unsigned("replaced")?,
    })
}
