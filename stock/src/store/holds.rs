//! The table `stock_holds`: what each order holds of a record. The lock on the record's row guards its holds too.

/// Makes a statement that reads holds, from what follows the columns. It calls the table `h`.
macro_rules! select {
    ($mysql:expr, $sqlite:expr) => {
        Sql {
            mysql: concat!(select!(), micros!(mysql, "h.expires_at"), " AS expires_at ", $mysql),
            sqlite: concat!(select!(), micros!(sqlite, "h.expires_at"), " AS expires_at ", $sqlite),
        }
    };
    () => {
        "SELECT h.id, order_id, stock_id, h.variant_id, h.warehouse_id, locked, reserved, state, lapsed, "
    };
}

mod due;
mod lists;
mod pruning;
pub(super) mod writes;

use super::db::row::{Row, damaged};
use super::db::statement::{Hex, Sql, Statement, micros, unhex};
use super::{Store, StoreError, Transaction};
use crate::domain::hold::{Expiry, Held, Hold, HoldState};
use crate::domain::operation::StockKey;
use crate::domain::request::OrderId;

const OF_ORDERS: Sql = select!(
    concat!(
        "FROM JSON_TABLE(?, '$[*]' COLUMNS (o VARCHAR(128) CHARACTER SET ascii PATH '$[0]')) AS k
        STRAIGHT_JOIN stock_holds AS h FORCE INDEX (stock_holds_order) ON order_id = ",
        unhex!(ascii, "k.o")
    ),
    concat!(
        "FROM json_each(?) AS k CROSS JOIN stock_holds AS h ON order_id = ",
        unhex!(sqlite, "k.value ->> 0")
    )
);

/// Holds by their order and the key of their record.
const BY_KEYS: Sql = select!(
    concat!("FROM JSON_TABLE(?, '$[*]' COLUMNS (o VARCHAR(128) CHARACTER SET ascii PATH '$[0]',
            v BIGINT PATH '$[1]', w BIGINT PATH '$[2]')) AS k
        STRAIGHT_JOIN product_stocks AS s FORCE INDEX (product_stocks_key) ON s.variant_id = k.v AND s.warehouse_id = k.w
        STRAIGHT_JOIN stock_holds AS h FORCE INDEX (stock_holds_order)
            ON stock_id = s.id AND order_id = ", unhex!(ascii, "k.o")),
    concat!("FROM (SELECT value ->> 0 AS o, value ->> 1 AS v, value ->> 2 AS w FROM json_each(?)) AS k
        CROSS JOIN product_stocks AS s ON s.variant_id = v AND s.warehouse_id = w
        CROSS JOIN stock_holds AS h ON stock_id = s.id AND order_id = ", unhex!(sqlite, "o"))
);

/// Holds by their order and the number of their record.
const BY_NUMBERS: Sql = select!(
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
const SUM: Sql = Sql::same(
    "SELECT CAST(COALESCE(SUM(locked), 0) AS SIGNED) AS locked, CAST(COALESCE(SUM(reserved), 0) AS SIGNED) AS reserved
    FROM stock_holds WHERE stock_id = ?",
);

impl Store {
    /// All holds of an order, also closed ones. Locks nothing.
    pub(crate) async fn all_holds(&self, order_id: &OrderId) -> Result<Vec<Hold>, StoreError> {
        self.find(of_orders(&[order_id]), hold).await
    }

    /// The holds of these orders of the records with these numbers, also closed ones. Locks nothing.
    pub(crate) async fn find_holds(
        &self,
        wanted: &[(u64, OrderId)],
    ) -> Result<Vec<Hold>, StoreError> {
        self.find(by_numbers(wanted), hold).await
    }
}

impl Transaction {
    /// The holds of these orders of these records, also closed ones.
    pub async fn find_holds(&mut self, places: &[(u64, OrderId)]) -> Result<Vec<Hold>, StoreError> {
        self.find(by_numbers(places), hold).await
    }

    /// The sums of a record's holds.
    pub async fn holds_sum(&mut self, stock_id: u64) -> Result<Held, StoreError> {
        let statement = Statement::new(&SUM, [stock_id.into()]);
        held(&self.session.one(statement).await?)
    }
}

/// A statement that finds all holds of these orders, also closed ones.
pub(super) fn of_orders(orders: &[&OrderId]) -> Statement<'static> {
    Statement::new(&OF_ORDERS, []).rows(orders.iter().map(|order| [Hex(order.as_str())]))
}

/// A statement that finds the holds of these orders of these records, also closed ones.
pub(super) fn by_keys(wanted: &[(&OrderId, StockKey)]) -> Statement<'static> {
    let rows = wanted.iter().map(|(order, key)| {
        (
            Hex(order.as_str()),
            key.variant_id.get(),
            key.warehouse_id.get(),
        )
    });
    Statement::new(&BY_KEYS, []).rows(rows)
}

fn by_numbers(wanted: &[(u64, OrderId)]) -> Statement<'static> {
    let rows = wanted.iter();
    Statement::new(&BY_NUMBERS, [])
        .rows(rows.map(|(stock_id, order)| (Hex(order.as_str()), *stock_id)))
}

pub(super) fn hold(row: &Row) -> Result<Hold, StoreError> {
    let name = row.string("state")?;
    let state = HoldState::ALL
        .into_iter()
        .find(|state| state.name() == name);
    Ok(Hold {
        id: Some(row.serial()?),
        order_id: OrderId::stored(row.string("order_id")?),
        stock_id: row.unsigned("stock_id")?,
        key: row.key()?,
        held: held(row)?,
        state: state.ok_or_else(|| damaged("state", &name))?,
        expiry: row.time("expires_at")?.map_or(Expiry::Never, Expiry::At),
        lapsed: row.unsigned("lapsed")? != 0,
    })
}

/// The units of one hold, or of several together.
fn held(row: &Row) -> Result<Held, StoreError> {
    Ok(Held {
        locked: row.unsigned("locked")?,
        reserved: row.unsigned("reserved")?,
    })
}
