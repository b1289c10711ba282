//! Statements that write holds.
//!
//! All expiry times of a transaction count from one reading of the database's clock. Holds that
//! were locked together thus get exactly the same time, and expire together.
//!
//! The totals of a hold, such as `shipped`, are valid only while `counted_at` equals `updated_at`.
//! Holds that were last written by version 0.1.0 have a newer `updated_at`, or no `counted_at`, so
//! their totals are unknown.
//!
//! On SQLite the two are compared as text. A write that keeps the totals appends three zeros to its
//! timestamps, as in `12:00:00.123000`, and stored holds without totals have none.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::domain::hold::Expiry;
use crate::domain::hold_row::{HoldRow, HoldTotals};
use crate::store::db::statement::{Hex, Sql, Statement, Value, unhex};

/// The time of a write on SQLite.
macro_rules! sqlite_now {
    () => {
        "strftime('%Y-%m-%d %H:%M:%f000', 'now')"
    };
}

/// Builds the SQL expression that converts microseconds since the Unix epoch to a time.
macro_rules! time_at {
    (mysql, $micros:literal) => {
        concat!(
            "TIMESTAMP '1970-01-01 00:00:00' + INTERVAL ",
            $micros,
            " MICROSECOND"
        )
    };
    (sqlite, $micros:literal) => {
        concat!(
            "strftime('%Y-%m-%d %H:%M:%f', (",
            $micros,
            ") / 1000000.0, 'unixepoch')"
        )
    };
}

/// Adds holds that were only locked, as most are. They get their own statement with fewer columns,
/// because each column of a `JSON_TABLE` costs time.
const INSERT_ONLY_LOCKED_HOLDS: Sql = Sql {
    mysql: concat!("INSERT INTO stock_holds (order_id, stock_id, variant_id, warehouse_id, locked, ordered, placed,
            expires_at, reserved, state, updated_at, counted_at)
        SELECT ", unhex!(ascii, "o"), ", s, v, w, units, units, placed,
            ", time_at!(mysql, "ends"), ", 0, 'open', UTC_TIMESTAMP(6), UTC_TIMESTAMP(6)
        FROM JSON_TABLE(?, '$[*]' COLUMNS (s BIGINT PATH '$[0]', v BIGINT PATH '$[1]', w BIGINT PATH '$[2]',
            units BIGINT PATH '$[3]', placed BIGINT PATH '$[4]', ends BIGINT PATH '$[5]',
            o VARCHAR(128) CHARACTER SET ascii PATH '$[6]')) AS n"),
    sqlite: concat!("INSERT INTO stock_holds (order_id, stock_id, variant_id, warehouse_id, locked, ordered, placed,
            expires_at, reserved, state, updated_at, counted_at)
        SELECT ", unhex!(sqlite, "value ->> 6"), ", value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 3,
            value ->> 4, ", time_at!(sqlite, "value ->> 5"), ", 0, 'open',
            ", sqlite_now!(), ", ", sqlite_now!(), "
        FROM json_each(?)"),
};

/// Inserts holds in any state. Without a time, `expires_at` is NULL.
const INSERT_HOLDS: Sql = Sql {
    mysql: concat!("INSERT INTO stock_holds (locked, reserved, state, lapsed, expires_at, ordered, placed, counted_at,
            shipped, cancelled, refunded, expired, returned, lost, replaced,
            stock_id, variant_id, warehouse_id, order_id, updated_at)
        SELECT locked, reserved, state, lapsed, ", time_at!(mysql, "ends"), ", ordered, placed,
            IF(counted = 1, UTC_TIMESTAMP(6), NULL), shipped, cancelled, refunded, expired, returned, lost, replaced,
            s, v, w, ", unhex!(ascii, "o"), ", UTC_TIMESTAMP(6)
        FROM JSON_TABLE(?, '$[*]' COLUMNS (ends BIGINT PATH '$[0]', locked BIGINT PATH '$[1]',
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
            ", time_at!(sqlite, "value ->> 0"), ", value ->> 5, value ->> 6,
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
    mysql: concat!("UPDATE stock_holds FORCE INDEX (PRIMARY) SET expires_at = IF(?, expires_at, ", time_at!(mysql, "?"), "),
            locked = ?, reserved = ?, state = ?, lapsed = ?, ordered = GREATEST(ordered, ?), placed = ?,
            counted_at = IF(?, UTC_TIMESTAMP(6), NULL), updated_at = UTC_TIMESTAMP(6),
            shipped = ?, cancelled = ?, refunded = ?, expired = ?, returned = ?, lost = ?, replaced = ?
        WHERE id IN ?"),
    sqlite: concat!("UPDATE stock_holds
        SET expires_at = CASE ? WHEN 1 THEN expires_at ELSE ", time_at!(sqlite, "?"), " END,
            locked = ?, reserved = ?, state = ?, lapsed = ?, ordered = MAX(ordered, ?), placed = ?,
            counted_at = CASE ? WHEN 1 THEN ", sqlite_now!(), " END, updated_at = ", sqlite_now!(), ",
            shipped = ?, cancelled = ?, refunded = ?, expired = ?, returned = ?, lost = ?, replaced = ?
        WHERE id IN (SELECT value FROM json_each(?, '$[0]'))"),
};

/// The maximum number of holds in one [`UPDATE_HOLDS_TO_SAME_VALUES`]. MariaDB would turn a list of
/// 1,000 ids into a subquery.
const MAX_HOLDS_PER_UPDATE: usize = 500;

/// Whether any of these holds gets a new expiry time, so that [`statements_for`] needs the clock.
pub(in crate::store) fn need_clock(rows: &[HoldRow]) -> bool {
    let is_new_time = |row: &HoldRow| matches!(row.hold.expiry, Expiry::In(_));
    rows.iter().any(is_new_time)
}

/// The statements that write these holds. `now` is the database's time since the Unix epoch.
pub(in crate::store) fn statements_for(rows: &[HoldRow], now: Duration) -> Vec<Statement<'static>> {
    let (new, old): (Vec<_>, Vec<_>) = rows.iter().partition(|row| row.hold.id.is_none());
    let (locked, others): (Vec<_>, Vec<_>) =
        new.into_iter().partition(|row| has_only_locked_units(row));
    let mut alike = BTreeMap::<_, Vec<_>>::new();
    for row in old {
        alike.entry(update_values(row, now)).or_default().push(row);
    }
    let inserts = [
        statement_for_rows(&INSERT_ONLY_LOCKED_HOLDS, &locked, |row| {
            locked_insert_values(row, now)
        }),
        statement_for_rows(&INSERT_HOLDS, &others, |row| insert_values(row, now)),
    ];
    let mut statements = Vec::from_iter(inserts.into_iter().flatten());
    for (values, rows) in &alike {
        for rows in rows.chunks(MAX_HOLDS_PER_UPDATE) {
            let numbers = rows.iter().map(|row| row.hold.id.into()).collect();
            let write = Statement::new(&UPDATE_HOLDS_TO_SAME_VALUES, values.clone())
                .bind(Value::Tuples(vec![numbers]));
            statements.push(write.expect_rows_written(rows.len()));
        }
    }
    statements
}

fn statement_for_rows(
    sql: &'static Sql,
    rows: &[&HoldRow],
    values: impl Fn(&HoldRow) -> Vec<Value<'static>>,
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

/// The hold's new expiry time in microseconds since the Unix epoch, if it gets one.
fn new_expiry_micros(row: &HoldRow, now: Duration) -> Option<u64> {
    let Expiry::In(expires_in) = row.hold.expiry else {
        return None;
    };
    let ends_at = now + Duration::from_secs(expires_in.get());
    Some(u64::try_from(ends_at.as_micros()).unwrap_or(u64::MAX))
}

fn locked_insert_values(row: &HoldRow, now: Duration) -> Vec<Value<'static>> {
    let hold = &row.hold;
    vec![
        hold.stock_id.into(),
        hold.key.variant_id.get().into(),
        hold.key.warehouse_id.get().into(),
        hold.held.locked.into(),
        u64::from(row.is_placed).into(),
        new_expiry_micros(row, now).into(),
        Hex(hold.order_id.as_str()).into(),
    ]
}

fn insert_values(row: &HoldRow, now: Duration) -> Vec<Value<'static>> {
    let hold = &row.hold;
    let mut values = values_for_insert_and_update(row, now);
    values.push(hold.stock_id.into());
    values.push(hold.key.variant_id.get().into());
    values.push(hold.key.warehouse_id.get().into());
    values.push(Hex(hold.order_id.as_str()).into());
    values
}

fn update_values(row: &HoldRow, now: Duration) -> Vec<Value<'static>> {
    let keeps_time = row.hold.ends_at().is_some();
    let mut values = vec![u64::from(keeps_time).into()];
    values.extend(values_for_insert_and_update(row, now));
    values
}

fn values_for_insert_and_update(row: &HoldRow, now: Duration) -> Vec<Value<'static>> {
    let totals = row.totals.unwrap_or_default();
    vec![
        new_expiry_micros(row, now).into(),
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
