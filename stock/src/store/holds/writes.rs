//! Statements that write holds.

use crate::domain::hold::{Expiry, Hold};
use crate::store::db::statement::{Hex, Sql, Statement, unhex};
use crate::store::{StoreError, Transaction};

/// Adds holds. Without `expires_in`, the time is NULL.
const ADD_HOLDS: Sql = Sql {
    mysql: concat!("INSERT INTO stock_holds
            (order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, lapsed, expires_at)
        SELECT ", unhex!(ascii, "order_id"), ", stock_id, variant_id, warehouse_id, locked, reserved, state, lapsed,
            UTC_TIMESTAMP(6) + INTERVAL expires_in SECOND
        FROM JSON_TABLE(?, '$[*]' COLUMNS (id BIGINT PATH '$[0]',
            order_id VARCHAR(128) CHARACTER SET ascii PATH '$[1]',
            stock_id BIGINT PATH '$[2]', variant_id BIGINT PATH '$[3]', warehouse_id BIGINT PATH '$[4]',
            locked BIGINT PATH '$[5]', reserved BIGINT PATH '$[6]', state VARCHAR(16) PATH '$[7]',
            keeps BIGINT PATH '$[8]', expires_in BIGINT PATH '$[9]', lapsed BIGINT PATH '$[10]')) AS n"),
    sqlite: concat!("INSERT INTO stock_holds
            (order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, lapsed, expires_at)
        SELECT ", unhex!(sqlite, "value ->> 1"), ", value ->> 2, value ->> 3, value ->> 4, value ->> 5, value ->> 6, value ->> 7,
            value ->> 10, strftime('%Y-%m-%d %H:%M:%f', 'now', (value ->> 9) || ' seconds')
        FROM json_each(?)"),
};

/// Writes over holds.
const WRITE_HOLDS: Sql = Sql {
    mysql: "UPDATE JSON_TABLE(?, '$[*]' COLUMNS (id BIGINT PATH '$[0]',
            order_id VARCHAR(128) CHARACTER SET ascii PATH '$[1]',
            stock_id BIGINT PATH '$[2]', variant_id BIGINT PATH '$[3]', warehouse_id BIGINT PATH '$[4]',
            locked BIGINT PATH '$[5]', reserved BIGINT PATH '$[6]', state VARCHAR(16) PATH '$[7]',
            keeps BIGINT PATH '$[8]', expires_in BIGINT PATH '$[9]', lapsed BIGINT PATH '$[10]')) AS n
        STRAIGHT_JOIN stock_holds AS h FORCE INDEX (PRIMARY) ON h.id = n.id
        SET h.locked = n.locked, h.reserved = n.reserved, h.state = n.state, h.lapsed = n.lapsed,
            h.updated_at = UTC_TIMESTAMP(6),
            h.expires_at = IF(n.keeps = 1, h.expires_at, UTC_TIMESTAMP(6) + INTERVAL n.expires_in SECOND)",
    sqlite: "UPDATE stock_holds SET locked = n.v ->> 5, reserved = n.v ->> 6, state = n.v ->> 7, lapsed = n.v ->> 10,
            updated_at = strftime('%Y-%m-%d %H:%M:%f', 'now'),
            expires_at = CASE n.v ->> 8 WHEN 1 THEN expires_at
                ELSE strftime('%Y-%m-%d %H:%M:%f', 'now', (n.v ->> 9) || ' seconds') END
        FROM (SELECT value AS v FROM json_each(?)) AS n WHERE id = n.v ->> 0",
};

impl Transaction {
    /// Writes holds: new ones, and over those that were read.
    pub async fn write_holds(&mut self, holds: &[Hold]) -> Result<(), StoreError> {
        self.execute_all(write(holds)).await
    }
}

/// The statements that write these holds.
pub(in crate::store) fn write(holds: &[Hold]) -> Vec<Statement<'static>> {
    let (new, old): (Vec<_>, Vec<_>) = holds.iter().partition(|hold| hold.id.is_none());
    let mut statements = Vec::new();
    for (sql, holds) in [(&ADD_HOLDS, new), (&WRITE_HOLDS, old)] {
        if !holds.is_empty() {
            let rows = holds.iter().map(|hold| of_hold(hold));
            statements.push(Statement::new(sql, []).rows(rows).must_write(holds.len()));
        }
    }
    statements
}

/// The values of a hold: also whether it keeps its end, or else in how many seconds it
/// ends.
fn of_hold(hold: &Hold) -> impl serde::Serialize {
    let expires_in = match hold.expiry {
        Expiry::In(expires_in) => Some(expires_in.get()),
        Expiry::Never | Expiry::At(_) => None,
    };
    (
        hold.id,
        Hex(hold.order_id.as_str()),
        hold.stock_id,
        hold.key.variant_id.get(),
        hold.key.warehouse_id.get(),
        hold.held.locked,
        hold.held.reserved,
        hold.state.name(),
        u8::from(hold.ends_at().is_some()),
        expires_in,
        u8::from(hold.lapsed),
    )
}
