//! Statements about holds.

use crate::store::statement::Sql;

/// The holds whose time is over, by number. Reads all that are due.
pub(in crate::store) const EXPIRED_HOLDS: Sql = Sql {
    mysql: "SELECT id, order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, lapsed,
            TIMESTAMPDIFF(MICROSECOND, '1970-01-01', expires_at) AS expires_at
        FROM stock_holds FORCE INDEX (stock_holds_expiry)
        WHERE expires_at <= UTC_TIMESTAMP(6) AND id > ? ORDER BY id LIMIT ?",
    sqlite: "SELECT id, order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, lapsed,
            CAST(ROUND((julianday(expires_at) - 2440587.5) * 86400000) AS INTEGER) * 1000 AS expires_at
        FROM stock_holds INDEXED BY stock_holds_expiry
        WHERE stock_holds.expires_at <= strftime('%Y-%m-%d %H:%M:%f', 'now') AND id > ?
        ORDER BY id LIMIT ?",
};

/// Holds by order and record.
pub(in crate::store) const FIND_HOLDS: Sql = Sql {
    mysql: "SELECT id, order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, lapsed,
            TIMESTAMPDIFF(MICROSECOND, '1970-01-01', expires_at) AS expires_at
        FROM (SELECT o, s FROM JSON_TABLE(?, '$[*]' COLUMNS (
            o VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin PATH '$[0]', s BIGINT PATH '$[1]')) AS listed
            ORDER BY o, s LIMIT 1000000) AS k
        STRAIGHT_JOIN stock_holds FORCE INDEX (stock_holds_order) ON order_id = k.o AND stock_id = k.s",
    sqlite: "SELECT id, order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, lapsed,
            CAST(ROUND((julianday(expires_at) - 2440587.5) * 86400000) AS INTEGER) * 1000 AS expires_at
        FROM (SELECT value ->> 0 AS o, value ->> 1 AS s FROM json_each(?)) AS k
        CROSS JOIN stock_holds ON order_id = o AND stock_id = s",
};

/// Adds holds. Without `expires_in`, the time is NULL.
pub(in crate::store) const ADD_HOLDS: Sql = Sql {
    mysql: "INSERT INTO stock_holds
            (order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, lapsed, expires_at)
        SELECT order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, lapsed,
            UTC_TIMESTAMP(6) + INTERVAL expires_in SECOND
        FROM JSON_TABLE(?, '$[*]' COLUMNS (id BIGINT PATH '$[0]',
            order_id VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin PATH '$[1]',
            stock_id BIGINT PATH '$[2]', variant_id BIGINT PATH '$[3]', warehouse_id BIGINT PATH '$[4]',
            locked BIGINT PATH '$[5]', reserved BIGINT PATH '$[6]', state VARCHAR(16) PATH '$[7]',
            keeps BIGINT PATH '$[8]', expires_in BIGINT PATH '$[9]', lapsed BIGINT PATH '$[10]')) AS n",
    sqlite: "INSERT INTO stock_holds
            (order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, lapsed, expires_at)
        SELECT value ->> 1, value ->> 2, value ->> 3, value ->> 4, value ->> 5, value ->> 6, value ->> 7,
            value ->> 10, strftime('%Y-%m-%d %H:%M:%f', 'now', (value ->> 9) || ' seconds')
        FROM json_each(?)",
};

/// Writes over holds.
pub(in crate::store) const WRITE_HOLDS: Sql = Sql {
    mysql: "UPDATE JSON_TABLE(?, '$[*]' COLUMNS (id BIGINT PATH '$[0]',
            order_id VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin PATH '$[1]',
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

/// The units of all holds of a record. In MySQL a sum of integers is a decimal, hence the casts.
pub(in crate::store) const SUM_HOLDS: Sql = Sql::same(
    "SELECT CAST(COALESCE(SUM(locked), 0) AS SIGNED) AS locked, CAST(COALESCE(SUM(reserved), 0) AS SIGNED) AS reserved
    FROM stock_holds WHERE stock_id = ?",
);

/// The holds above a number. For each: whether it was made before a time, and whether it has been closed since before.
pub(in crate::store) const AGES_OF_HOLDS: Sql = Sql {
    mysql: "SELECT id, created_at < '1970-01-01' + INTERVAL ? MICROSECOND AS is_old,
            state <> 'open' AND updated_at < '1970-01-01' + INTERVAL ? MICROSECOND AS is_over
        FROM stock_holds WHERE id > ? ORDER BY id LIMIT ?",
    sqlite: "SELECT id, created_at < strftime('%Y-%m-%d %H:%M:%f', ? / 1000000.0, 'unixepoch') AS is_old,
            state <> 'open' AND updated_at < strftime('%Y-%m-%d %H:%M:%f', ? / 1000000.0, 'unixepoch') AS is_over
        FROM stock_holds WHERE id > ? ORDER BY id LIMIT ?",
};

/// Removes holds by number, if they have been closed since before a time.
pub(in crate::store) const DELETE_CLOSED_HOLDS: Sql = Sql {
    mysql: "DELETE stock_holds
        FROM (SELECT i FROM JSON_TABLE(?, '$[*]' COLUMNS (i BIGINT PATH '$[0]')) AS listed
            ORDER BY i LIMIT 1000000) AS k
        STRAIGHT_JOIN stock_holds FORCE INDEX (PRIMARY) ON stock_holds.id = k.i
        WHERE state <> 'open' AND updated_at < '1970-01-01' + INTERVAL ? MICROSECOND",
    sqlite: "DELETE FROM stock_holds WHERE id IN (SELECT value ->> 0 FROM json_each(?))
            AND state <> 'open' AND updated_at < strftime('%Y-%m-%d %H:%M:%f', ? / 1000000.0, 'unixepoch')",
};
