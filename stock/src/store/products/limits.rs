//! Carries the purchase limits of orders over when a variant moves to a new product.
//!
//! An order stores its limits per product. Suppose a cart has one shirt with a limit of one, and
//! expires. The shirt moves to product 7, and the customer buys another. Unless the first order
//! gets its limit for product 7 too, its late payment would pass unchecked.

use std::collections::{BTreeSet, HashMap};

use crate::domain::customer::{CustomerRow, LimitCheck};
use crate::domain::operation::Id;
use crate::domain::record::StockRow;
use crate::domain::request::{Customer, OrderId};
use crate::store::db::row::Row;
use crate::store::db::statement::{Sql, Statement};
use crate::store::{StoreError, Transaction, customers};

/// How many holds are handled by one pair of read and insert statements.
const HOLDS_PER_BATCH: usize = 500;

/// Selects the open and expired holds of the given records, if their order has a limit for the
/// record's product.
const SELECT_HOLDS_UNDER_PURCHASE_LIMIT: Sql = Sql {
    mysql: "SELECT DISTINCT h.order_id, h.variant_id, c.customer, c.product_id
        FROM JSON_TABLE(?, '$[*]' COLUMNS (wanted BIGINT PATH '$[0]', product BIGINT PATH '$[1]')) AS k
        STRAIGHT_JOIN stock_holds AS h FORCE INDEX (stock_holds_stock) ON h.stock_id = k.wanted
        STRAIGHT_JOIN stock_customer_orders AS c FORCE INDEX (PRIMARY) ON c.order_id = h.order_id
        WHERE c.product_id = k.product AND (h.state <> 'closed' OR h.lapsed <> 0)",
    sqlite: "SELECT DISTINCT h.order_id, h.variant_id, c.customer, c.product_id
        FROM json_each(?) AS k
        CROSS JOIN stock_holds AS h ON h.stock_id = k.value ->> 0
        CROSS JOIN stock_customer_orders AS c ON c.order_id = h.order_id
        WHERE c.product_id = k.value ->> 1 AND (h.state <> 'closed' OR h.lapsed <> 0)",
};

struct HoldUnderPurchaseLimit {
    order_id: OrderId,
    customer: Customer,
    variant_id: Id,
    /// The product before the move.
    product_id: Id,
}

impl Transaction {
    /// Copies the orders' limits to the new products. `rows` must be locked, and still have their
    /// old products. `products` maps each variant to its new product.
    pub(super) async fn copy_limits_to_new_products(
        &mut self,
        rows: &[StockRow],
        products: &HashMap<Id, Id>,
    ) -> Result<(), StoreError> {
        let records = rows
            .iter()
            .map(|row| [row.record.id, row.record.product_id.get()]);
        let statement =
            Statement::new(&SELECT_HOLDS_UNDER_PURCHASE_LIMIT, []).bind_rows_as_json(records);
        let holds = self.query_rows(statement, parse_limited_hold).await?;
        for holds in holds.chunks(HOLDS_PER_BATCH) {
            let names: BTreeSet<_> = holds.iter().map(|hold| hold.customer.clone()).collect();
            let statement = customers::select_by_customers(&names);
            let mut known = self
                .query_rows(statement, customers::parse_customer_row)
                .await?;
            let stored = known.len();
            for hold in holds {
                known.extend(new_product_limit_row_if_stricter(
                    products[&hold.variant_id],
                    hold,
                    &known,
                ));
            }
            self.execute_all(customers::insert_statement(&known[stored..]))
                .await?;
        }
        Ok(())
    }
}

/// The row that gives the hold's order its limit for a new product. `None` if the order already
/// keeps the same or a smaller limit for that product. `known` has all rows of the customer.
fn new_product_limit_row_if_stricter(
    product_id: Id,
    hold: &HoldUnderPurchaseLimit,
    known: &[CustomerRow],
) -> Option<CustomerRow> {
    let of_customer = || known.iter().filter(|row| row.customer == hold.customer);
    let of_order = || of_customer().filter(|row| row.order_id == hold.order_id);
    let kept = |product_id: Id| {
        let checks = of_order().filter_map(|row| row.check);
        let of_product = checks.filter(|check| check.product_id == product_id);
        Some(of_product.max_by_key(|check| check.turn)?.limit)
    };
    let limit = kept(hold.product_id)?;
    if kept(product_id).is_some_and(|present| present <= limit) {
        return None;
    }
    let turns = of_customer().filter_map(|row| Some(row.check?.turn));
    Some(CustomerRow {
        order_id: hold.order_id.clone(),
        position: of_order().map(|row| row.position).max()? + 1,
        customer: hold.customer.clone(),
        check: Some(LimitCheck {
            turn: turns.max()? + 1,
            product_id,
            limit,
        }),
    })
}

fn parse_limited_hold(row: &Row) -> Result<HoldUnderPurchaseLimit, StoreError> {
    Ok(HoldUnderPurchaseLimit {
        order_id: OrderId::new_unchecked(row.string("order_id")?),
        customer: Customer::new_unchecked(row.string("customer")?),
        variant_id: row.id("variant_id")?,
        product_id: row.id("product_id")?,
    })
}
