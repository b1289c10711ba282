//! The table `stock_holds`: what each order holds of a record. The lock on the record's row also
//! protects its holds.

/// Builds a query for holds, given the SQL that follows the column list. The table must be aliased
/// as `h`.
macro_rules! select_holds {
    ($mysql:expr, $sqlite:expr) => {
        Sql {
            mysql: concat!(select_holds!(), micros!(mysql, "h.expires_at"), " AS expires_at ", $mysql),
            sqlite: concat!(select_holds!(), micros!(sqlite, "h.expires_at"), " AS expires_at ", $sqlite),
        }
    };
    () => {
        "SELECT h.id, h.order_id, stock_id, h.variant_id, h.warehouse_id, locked, reserved, state, lapsed, "
    };
}

/// Like [`select_holds`], but for a [`HoldRow`]. Takes the tables for each dialect, and the SQL
/// that follows them.
macro_rules! select_hold_rows {
    ($mysql:expr, $sqlite:expr, $rest:literal) => {
        select_holds!(
            concat!(select_hold_rows!(), $mysql, "
                STRAIGHT_JOIN product_stocks AS s FORCE INDEX (PRIMARY) ON s.id = h.stock_id
                LEFT JOIN stock_customer_orders AS c FORCE INDEX (PRIMARY) ON c.order_id = h.order_id AND c.position = 0
                ", $rest),
            concat!(select_hold_rows!(), $sqlite, "
                CROSS JOIN product_stocks AS s ON s.id = h.stock_id
                LEFT JOIN stock_customer_orders AS c ON c.order_id = h.order_id AND c.position = 0
                ", $rest)
        )
    };
    () => {
        ", shipped, cancelled, refunded, expired, returned, lost, replaced, ordered, placed, s.product_id, c.customer,
            CASE WHEN counted_at = h.updated_at THEN 1 ELSE 0 END AS is_counted FROM "
    };
}

pub(super) mod lists;
pub(super) mod locked;
pub(super) mod open_orders;
mod pruning;
pub(super) mod search;
pub(super) mod writes;

use super::db::row::{Row, damaged_column_error};
use super::db::statement::{Hex, Sql, Statement, micros, unhex};
use super::{Page, PageSize, Store, StoreError, Transaction};
use crate::domain::hold::{Expiry, Held, Hold, HoldState};
use crate::domain::hold_row::{HoldRow, HoldTotals};
use crate::domain::request::{Customer, OrderId};

const SELECT_HOLDS_BY_RECORD_AND_ORDER: Sql = select_holds!(
    concat!(
        "FROM (SELECT o, s FROM JSON_TABLE(?, '$[*]' COLUMNS (
            o VARCHAR(128) CHARACTER SET ascii PATH '$[0]', s BIGINT PATH '$[1]')) AS listed
            ORDER BY o, s LIMIT 1000000) AS k
        STRAIGHT_JOIN stock_holds AS h FORCE INDEX (stock_holds_order)
            ON stock_id = k.s AND order_id = ",
        unhex!(ascii, "k.o")
    ),
    concat!(
        "FROM (SELECT value ->> 0 AS o, value ->> 1 AS s FROM json_each(?)) AS k
        CROSS JOIN stock_holds AS h ON stock_id = s AND order_id = ",
        unhex!(sqlite, "o")
    )
);

/// The units of all holds of a record. In MySQL a sum of integers is a decimal, hence the casts.
const SUM_HOLDS_OF_RECORD: Sql = Sql::portable(
    "SELECT CAST(COALESCE(SUM(locked), 0) AS SIGNED) AS locked, CAST(COALESCE(SUM(reserved), 0) AS SIGNED) AS reserved
    FROM stock_holds WHERE stock_id = ?",
);

/// Selects an order's holds in key order, starting after the record with a given id.
const SELECT_ORDER_HOLDS_IN_KEY_ORDER: Sql = select_hold_rows!(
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
    /// Returns the holds for these pairs of record id and order, including closed holds. Locks
    /// nothing.
    pub(crate) async fn find_holds(
        &self,
        wanted: &[(u64, OrderId)],
    ) -> Result<Vec<Hold>, StoreError> {
        let read = |wanted: Vec<_>| async move {
            let found = self
                .query_rows(select_by_record_and_order(&wanted), parse_hold)
                .await?
                .into_iter();
            let keyed = |hold: Hold| ((hold.stock_id, hold.order_id.clone()), hold);
            Ok(found.map(keyed).collect())
        };
        let found = self.shared.holds.run(wanted, read).await?;
        let mut own = Vec::from_iter(wanted.iter().filter_map(|key| found.get(key)).cloned());
        own.sort_by(|a, b| (&a.order_id, a.stock_id).cmp(&(&b.order_id, b.stock_id)));
        Ok(own)
    }

    /// A page of an order's holds, sorted by key. The cursor is the id of the last record.
    pub(crate) async fn order_holds_in_key_order(
        &self,
        order_id: &OrderId,
        after: Option<u64>,
        size: PageSize,
    ) -> Result<Page<HoldRow>, StoreError> {
        let statement = Statement::new(
            &SELECT_ORDER_HOLDS_IN_KEY_ORDER,
            [after.into(), order_id.as_str().into()],
        );
        self.query_page(statement, size, parse_hold_row, |row| row.hold.stock_id)
            .await
    }
}

impl Transaction {
    /// The sums of a record's holds.
    pub async fn holds_sum(&mut self, stock_id: u64) -> Result<Held, StoreError> {
        let statement = Statement::new(&SUM_HOLDS_OF_RECORD, [stock_id.into()]);
        parse_held_units(&self.session.fetch_one(statement).await?)
    }
}

fn select_by_record_and_order(wanted: &[(u64, OrderId)]) -> Statement<'static> {
    let rows = wanted.iter();
    Statement::new(&SELECT_HOLDS_BY_RECORD_AND_ORDER, [])
        .bind_rows_as_json(rows.map(|(stock_id, order)| (Hex(order.as_str()), *stock_id)))
}

fn parse_hold(row: &Row) -> Result<Hold, StoreError> {
    let name = row.string("state")?;
    let state = HoldState::ALL
        .into_iter()
        .find(|state| state.name() == name);
    Ok(Hold {
        id: Some(row.row_id()?),
        order_id: OrderId::new_unchecked(row.string("order_id")?),
        stock_id: row.unsigned("stock_id")?,
        key: row.key()?,
        held: parse_held_units(row)?,
        state: state.ok_or_else(|| damaged_column_error("state", &name))?,
        expiry: row
            .time_from_unix_micros("expires_at")?
            .map_or(Expiry::Never, Expiry::At),
        lapsed: row.unsigned("lapsed")? != 0,
    })
}

/// The units of one hold, or of several together.
fn parse_held_units(row: &Row) -> Result<Held, StoreError> {
    Ok(Held {
        locked: row.unsigned("locked")?,
        reserved: row.unsigned("reserved")?,
    })
}

/// A statement that finds the holds of all orders of these customers.
pub(super) fn select_by_customers<'a>(
    customers: impl Iterator<Item = &'a Customer>,
) -> Statement<'static> {
    Statement::new(&SELECT_HOLDS_OF_CUSTOMERS, [])
        .bind_rows_as_json(customers.map(|customer| [Hex(customer.as_str())]))
}

/// Parses a hold with its totals, its product and its customer.
pub(super) fn parse_hold_row(row: &Row) -> Result<HoldRow, StoreError> {
    let mut hold = parse_hold(row)?;
    let is_counted = row.unsigned("is_counted")? != 0;
    let totals = is_counted.then(|| parse_totals(row)).transpose()?;
    // Releases up to 0.2.0 have stored holds with lost units, but without the flag.
    hold.lapsed |= totals.is_some_and(|totals| totals.lost > 0);
    // The column `ordered` is the total of all units that were locked for this hold. In holds that
    // version 0.1.0 has written, it can be too low, so report at least the units that are held now.
    let held = hold.held.locked + hold.held.reserved;
    Ok(HoldRow {
        hold,
        product_id: row.id("product_id")?,
        customer: row
            .optional_string("customer")?
            .map(Customer::new_unchecked),
        totals,
        ordered: row.unsigned("ordered")?.max(held),
        is_placed: row.unsigned("placed")? != 0,
    })
}

fn parse_totals(row: &Row) -> Result<HoldTotals, StoreError> {
    Ok(HoldTotals {
        shipped: row.unsigned("shipped")?,
        cancelled: row.unsigned("cancelled")?,
        refunded: row.unsigned("refunded")?,
        expired: row.unsigned("expired")?,
        returned: row.unsigned("returned")?,
        lost: row.unsigned("lost")?,
        replaced: row.unsigned("replaced")?,
    })
}
