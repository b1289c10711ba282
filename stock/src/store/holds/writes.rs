//! Statements that write holds.
//!
//! The totals of a hold, such as `shipped`, are valid only while `counted_at` equals `updated_at`.
//! Holds that were last written by version 0.1.0 have a newer `updated_at`, or no `counted_at`, so
//! their totals are unknown.
//!
//! On SQLite the two are compared as text. A write that keeps the totals appends three zeros to its
//! timestamps, as in `12:00:00.123000`, and stored holds without totals have none.

use std::collections::BTreeMap;

use crate::domain::hold::Expiry;
use crate::domain::hold_row::{HoldRow, HoldTotals};
use crate::store::db::statement::{Hex, Sql, Statement, Value, unhex};

/// The time of a write on SQLite.
macro_rules! sqlite_now {
    () => {
        "strftime('%Y-%m-%d %H:%M:%f000', 'now')"
    };
}

/// Adds holds that were only locked, as most are. They get their own statement with fewer columns,
/// because each column of a `JSON_TABLE` costs time.
const INSERT_ONLY_LOCKED_HOLDS: Sql = Sql {
    mysql: concat!("INSERT INTO stock_holds (order_id, stock_id, variant_id, warehouse_id, locked, ordered, placed,
            expires_at, reserved, state, updated_at, counted_at)
        SELECT ", unhex!(ascii, "o"), ", s, v, w, units, units, placed,
            UTC_TIMESTAMP(6) + INTERVAL expires_in SECOND, 0, 'open', UTC_TIMESTAMP(6), UTC_TIMESTAMP(6)
        FROM JSON_TABLE(?, '$[*]' COLUMNS (s BIGINT PATH '$[0]', v BIGINT PATH '$[1]', w BIGINT PATH '$[2]',
            units BIGINT PATH '$[3]', placed BIGINT PATH '$[4]', expires_in BIGINT PATH '$[5]',
            o VARCHAR(128) CHARACTER SET ascii PATH '$[6]')) AS n"),
    sqlite: concat!("INSERT INTO stock_holds (order_id, stock_id, variant_id, warehouse_id, locked, ordered, placed,
            expires_at, reserved, state, updated_at, counted_at)
        SELECT ", unhex!(sqlite, "value ->> 6"), ", value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 3,
            value ->> 4, strftime('%Y-%m-%d %H:%M:%f', 'now', (value ->> 5) || ' seconds'), 0, 'open',
            ", sqlite_now!(), ", ", sqlite_now!(), "
        FROM json_each(?)"),
};

/// Inserts holds in any state. Without `expires_in`, `expires_at` is NULL.
const INSERT_HOLDS: Sql = Sql {
    mysql: concat!("INSERT INTO stock_holds (locked, reserved, state, lapsed, expires_at, ordered, placed, counted_at,
            shipped, cancelled, refunded, expired, returned, lost, replaced,
            stock_id, variant_id, warehouse_id, order_id, updated_at)
        SELECT locked, reserved, state, lapsed, UTC_TIMESTAMP(6) + INTERVAL expires_in SECOND, ordered, placed,
            IF(counted = 1, UTC_TIMESTAMP(6), NULL), shipped, cancelled, refunded, expired, returned, lost, replaced,
            s, v, w, ", unhex!(ascii, "o"), ", UTC_TIMESTAMP(6)
        FROM JSON_TABLE(?, '$[*]' COLUMNS (expires_in BIGINT PATH '$[0]', locked BIGINT PATH '$[1]',
            reserved BIGINT PATH '$[2]', state VARCHAR(16) PATH '$[3]', lapsed BIGINT PATH '$[4]',
            ordered BIGINT PATH '$[5]', placed BIGINT PATH '$[6]', counted BIGINT PATH '$[7]',
            shipped BIGINT PATH '$[8]', cancelled BIGINT PATH '$[9]', refunded BIGINT PATH '$[10]',
            expired BIGINT PATH '$[11]', returned BIGINT PATH '$[12]', lost BIGINT PATH '$[13]',
            replaced BIGINT PATH '$[14]', s BIGINT PATH '$[15]', v BIGINT PATH '$[16]',
            w BIGINT PATH '$[17]', o VARCHAR(128) CHARACTER SET ascii PATH '$[18]')) AS n"),
    sqlite: concat!("INSERT INTO stock_holds (locked, reserved, state, lapsed, expires_at, ordered, placed, counted_at,
            shipped, cancelled, refunded, expired, returned, lost, replaced,
            stock_id, variant_id, warehouse_id, order_id, updated_at)
        SELECT value ->> 1, value ->> 2, value ->> 3, value ->> 4,
            strftime('%Y-%m-%d %H:%M:%f', 'now', (value ->> 0) || ' seconds'), value ->> 5, value ->> 6,
            CASE value ->> 7 WHEN 1 THEN ", sqlite_now!(), " END,
            value ->> 8, value ->> 9, value ->> 10, value ->> 11, value ->> 12, value ->> 13, value ->> 14,
            value ->> 15, value ->> 16, value ->> 17, ", unhex!(sqlite, "value ->> 18"), ", ", sqlite_now!(), "
        FROM json_each(?)"),
};

/// Updates several holds to the same values. The parameters are: whether to keep `expires_at`,
/// [`values_for_insert_and_update`], and the ids.
///
/// Most holds in a transaction get the same values, such as "one unit, paid". For those, this
/// statement takes half as long per hold as a join with a `JSON_TABLE`.
const UPDATE_HOLDS_TO_SAME_VALUES: Sql = Sql {
    mysql: "UPDATE stock_holds FORCE INDEX (PRIMARY) SET expires_at = IF(?, expires_at, UTC_TIMESTAMP(6) + INTERVAL ? SECOND),
            locked = ?, reserved = ?, state = ?, lapsed = ?, ordered = GREATEST(ordered, ?), placed = ?,
            counted_at = IF(?, UTC_TIMESTAMP(6), NULL), updated_at = UTC_TIMESTAMP(6),
            shipped = ?, cancelled = ?, refunded = ?, expired = ?, returned = ?, lost = ?, replaced = ?
        WHERE id IN ?",
    sqlite: concat!("UPDATE stock_holds
        SET expires_at = CASE ? WHEN 1 THEN expires_at ELSE strftime('%Y-%m-%d %H:%M:%f', 'now', ? || ' seconds') END,
            locked = ?, reserved = ?, state = ?, lapsed = ?, ordered = MAX(ordered, ?), placed = ?,
            counted_at = CASE ? WHEN 1 THEN ", sqlite_now!(), " END, updated_at = ", sqlite_now!(), ",
            shipped = ?, cancelled = ?, refunded = ?, expired = ?, returned = ?, lost = ?, replaced = ?
        WHERE id IN (SELECT value FROM json_each(?, '$[0]'))"),
};

/// The maximum number of holds in one [`UPDATE_HOLDS_TO_SAME_VALUES`]. MariaDB would turn a list of
/// 1,000 ids into a subquery.
const MAX_HOLDS_PER_UPDATE: usize = 500;

/// Sets `expires_at` of several holds again, from a single reading of the database's clock.
///
/// For example, a request inserts one hold of an order and updates another. Each of the two
/// statements reads the clock, so the holds would expire at slightly different times. This
/// statement runs last, and gives both the same time.
const ALIGN_EXPIRY_TIMES: Sql = Sql {
    mysql: concat!("UPDATE JSON_TABLE(?, '$[*]' COLUMNS (o VARCHAR(128) CHARACTER SET ascii PATH '$[0]',
            s BIGINT PATH '$[1]', expires_in BIGINT PATH '$[2]')) AS n
        STRAIGHT_JOIN stock_holds AS h FORCE INDEX (stock_holds_order)
            ON h.stock_id = n.s AND h.order_id = ", unhex!(ascii, "n.o"), "
        SET h.expires_at = UTC_TIMESTAMP(6) + INTERVAL n.expires_in SECOND"),
    // Use a subquery, because SQLite would scan all holds for `UPDATE … FROM`.
    sqlite: concat!("WITH n AS MATERIALIZED (
            SELECT h.id AS hold, k.value ->> 2 AS seconds FROM json_each(?) AS k CROSS JOIN stock_holds AS h
                ON h.stock_id = k.value ->> 1 AND h.order_id = ", unhex!(sqlite, "k.value ->> 0"), ")
        UPDATE stock_holds
        SET expires_at = strftime('%Y-%m-%d %H:%M:%f', 'now', (SELECT seconds FROM n WHERE hold = id) || ' seconds')
        WHERE id IN (SELECT hold FROM n)"),
};

/// The statements that write these holds.
pub(in crate::store) fn statements_for(rows: &[HoldRow]) -> Vec<Statement<'static>> {
    let (new, old): (Vec<_>, Vec<_>) = rows.iter().partition(|row| row.hold.id.is_none());
    let (locked, others): (Vec<_>, Vec<_>) =
        new.into_iter().partition(|row| has_only_locked_units(row));
    let mut alike = BTreeMap::<_, Vec<_>>::new();
    for row in old {
        alike.entry(update_values(row)).or_default().push(row);
    }
    let mut groups = vec![&locked[..], &others[..]];
    let mut statements = Vec::from_iter(statement_for_rows(
        &INSERT_ONLY_LOCKED_HOLDS,
        &locked,
        locked_insert_values,
    ));
    statements.extend(statement_for_rows(&INSERT_HOLDS, &others, insert_values));
    for (values, rows) in &alike {
        for rows in rows.chunks(MAX_HOLDS_PER_UPDATE) {
            let numbers = rows.iter().map(|row| row.hold.id.into()).collect();
            let write = Statement::new(&UPDATE_HOLDS_TO_SAME_VALUES, values.clone())
                .bind(Value::Tuples(vec![numbers]));
            statements.push(write.expect_rows_written(rows.len()));
            groups.push(rows);
        }
    }
    statements.extend(statement_for_rows(
        &ALIGN_EXPIRY_TIMES,
        &holds_needing_aligned_expiry(&groups),
        align_expiry_values,
    ));
    statements
}

fn statement_for_rows(
    sql: &'static Sql,
    rows: &[&HoldRow],
    values: fn(&HoldRow) -> Vec<Value<'static>>,
) -> Option<Statement<'static>> {
    let values = rows.iter().map(|row| values(row));
    (!rows.is_empty()).then(|| {
        Statement::new(sql, [])
            .bind_rows_as_json(values)
            .expect_rows_written(rows.len())
    })
}

fn has_only_locked_units(row: &HoldRow) -> bool {
    row.totals == Some(HoldTotals::default()) && row.hold.held.reserved == 0
}

/// Returns the holds that need [`ALIGN_EXPIRY_TIMES`], given the holds that each statement writes.
///
/// Each statement reads the clock separately, but holds that were locked together must get exactly
/// the same time, because they expire together.
fn holds_needing_aligned_expiry<'a>(statements: &[&[&'a HoldRow]]) -> Vec<&'a HoldRow> {
    let mut orders = BTreeMap::<_, Vec<_>>::new();
    for (index, rows) in statements.iter().enumerate() {
        for row in rows.iter().filter(|row| expires_in_secs(row).is_some()) {
            orders
                .entry(&row.hold.order_id)
                .or_default()
                .push((index, *row));
        }
    }
    let is_apart = |holds: &Vec<(usize, _)>| holds.iter().any(|(index, _)| *index != holds[0].0);
    let apart = orders.into_values().filter(is_apart);
    apart.flatten().map(|(_, row)| row).collect()
}

fn expires_in_secs(row: &HoldRow) -> Option<u64> {
    match row.hold.expiry {
        Expiry::In(expires_in) => Some(expires_in.get()),
        Expiry::Never | Expiry::At(_) => None,
    }
}

fn locked_insert_values(row: &HoldRow) -> Vec<Value<'static>> {
    let hold = &row.hold;
    vec![
        hold.stock_id.into(),
        hold.key.variant_id.get().into(),
        hold.key.warehouse_id.get().into(),
        hold.held.locked.into(),
        u64::from(row.is_placed).into(),
        expires_in_secs(row).into(),
        Hex(hold.order_id.as_str()).into(),
    ]
}

fn insert_values(row: &HoldRow) -> Vec<Value<'static>> {
    let hold = &row.hold;
    let mut values = values_for_insert_and_update(row);
    values.push(hold.stock_id.into());
    values.push(hold.key.variant_id.get().into());
    values.push(hold.key.warehouse_id.get().into());
    values.push(Hex(hold.order_id.as_str()).into());
    values
}

fn update_values(row: &HoldRow) -> Vec<Value<'static>> {
    let keeps_time = row.hold.ends_at().is_some();
    let mut values = vec![u64::from(keeps_time).into()];
    values.extend(values_for_insert_and_update(row));
    values
}

fn align_expiry_values(row: &HoldRow) -> Vec<Value<'static>> {
    let order_id = Hex(row.hold.order_id.as_str());
    vec![
        order_id.into(),
        row.hold.stock_id.into(),
        expires_in_secs(row).into(),
    ]
}

fn values_for_insert_and_update(row: &HoldRow) -> Vec<Value<'static>> {
    let totals = row.totals.unwrap_or_default();
    vec![
        expires_in_secs(row).into(),
        row.hold.held.locked.into(),
        row.hold.held.reserved.into(),
        row.hold.state.name().into(),
        u64::from(row.hold.lapsed).into(),
        row.ordered.into(),
        u64::from(row.is_placed).into(),
        u64::from(row.totals.is_some()).into(),
        totals.shipped.into(),
        totals.cancelled.into(),
        totals.refunded.into(),
        totals.expired.into(),
        totals.returned.into(),
        totals.lost.into(),
        totals.replaced.into(),
    ]
}
