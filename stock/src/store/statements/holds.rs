//! Statements about holds, lock nodes and migrations.

use super::Sql;

/// The columns of a hold, without its end.
macro_rules! hold_columns {
    () => {
        "SELECT id, order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, lapsed, "
    };
}

/// The fields of holds from JSON.
macro_rules! mysql_holds {
    () => {
        concat!(
            "JSON_TABLE(?, '$[*]' COLUMNS (id BIGINT PATH '$[0]', ",
            ascii!("order_id", "1"),
            ", stock_id BIGINT PATH '$[2]', variant_id BIGINT PATH '$[3]', warehouse_id BIGINT PATH '$[4]', \
            locked BIGINT PATH '$[5]', reserved BIGINT PATH '$[6]', state VARCHAR(16) PATH '$[7]', \
            keeps BIGINT PATH '$[8]', expires_in BIGINT PATH '$[9]', lapsed BIGINT PATH '$[10]')) AS n"
        )
    };
}

/// In so many seconds by SQLite's clock. NULL remains NULL.
macro_rules! in_seconds {
    ($seconds:literal) => {
        concat!(
            "strftime('%Y-%m-%d %H:%M:%f', 'now', ",
            $seconds,
            " || ' seconds')"
        )
    };
}

/// Whether a hold has been closed since before a time in microseconds.
macro_rules! closed_before {
    (mysql) => {
        "state <> 'open' AND updated_at < '1970-01-01' + INTERVAL ? MICROSECOND"
    };
    (sqlite) => {
        "state <> 'open' AND updated_at < strftime('%Y-%m-%d %H:%M:%f', ? / 1000000.0, 'unixepoch')"
    };
}

/// Holds that fulfil a condition.
macro_rules! holds_where {
    ($condition:literal) => {
        with_times!(
            hold_columns!(),
            "expires_at",
            concat!(" FROM stock_holds WHERE ", $condition)
        )
    };
}

/// The holds of an order, newest first.
pub(in crate::store) const HOLDS: Sql =
    holds_where!("order_id = ? AND id < ? ORDER BY id DESC LIMIT ?");

/// The holds whose time is over, by number.
pub(in crate::store) const EXPIRED_HOLDS: Sql = Sql {
    mysql: holds_where!("expires_at <= UTC_TIMESTAMP(6) AND id > ? ORDER BY id LIMIT ?").mysql,
    sqlite: holds_where!(
        "stock_holds.expires_at <= strftime('%Y-%m-%d %H:%M:%f', 'now') AND id > ? ORDER BY id LIMIT ?"
    )
    .sqlite,
};

/// Holds by order and record.
pub(in crate::store) const FIND_HOLDS: Sql = Sql {
    mysql: concat!(
        hold_columns!(),
        micros!(mysql "expires_at"),
        " AS expires_at FROM (SELECT o, s FROM JSON_TABLE(?, '$[*]' COLUMNS (",
        ascii!("o", "0"),
        ", s BIGINT PATH '$[1]')) AS listed ORDER BY o, s LIMIT 1000000) AS k \
         STRAIGHT_JOIN stock_holds FORCE INDEX (stock_holds_order) ON order_id = k.o AND stock_id = k.s"
    ),
    sqlite: concat!(
        hold_columns!(),
        micros!(sqlite "expires_at"),
        " AS expires_at FROM (SELECT value ->> 0 AS o, value ->> 1 AS s FROM json_each(?)) AS k \
         CROSS JOIN stock_holds ON order_id = o AND stock_id = s"
    ),
};

/// Adds holds.
pub(in crate::store) const ADD_HOLDS: Sql = Sql {
    mysql: concat!(
        "INSERT INTO stock_holds \
            (order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, lapsed, expires_at) \
        SELECT order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, lapsed, \
            UTC_TIMESTAMP(6) + INTERVAL expires_in SECOND FROM ",
        mysql_holds!()
    ),
    sqlite: concat!(
        "INSERT INTO stock_holds \
            (order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, lapsed, expires_at) \
        SELECT value ->> 1, value ->> 2, value ->> 3, value ->> 4, value ->> 5, value ->> 6, value ->> 7, \
            value ->> 10, ",
        in_seconds!("(value ->> 9)"),
        " FROM json_each(?)"
    ),
};

/// Writes over holds.
pub(in crate::store) const WRITE_HOLDS: Sql = Sql {
    mysql: concat!(
        "UPDATE ",
        mysql_holds!(),
        " STRAIGHT_JOIN stock_holds AS h FORCE INDEX (PRIMARY) ON h.id = n.id \
        SET h.locked = n.locked, h.reserved = n.reserved, h.state = n.state, h.lapsed = n.lapsed, \
            h.updated_at = UTC_TIMESTAMP(6), \
            h.expires_at = IF(n.keeps = 1, h.expires_at, UTC_TIMESTAMP(6) + INTERVAL n.expires_in SECOND)"
    ),
    sqlite: concat!(
        "UPDATE stock_holds SET locked = n.v ->> 5, reserved = n.v ->> 6, state = n.v ->> 7, lapsed = n.v ->> 10, \
            updated_at = ",
        now!(),
        ", expires_at = CASE n.v ->> 8 WHEN 1 THEN expires_at ELSE ",
        in_seconds!("(n.v ->> 9)"),
        " END FROM (SELECT value AS v FROM json_each(?)) AS n WHERE id = n.v ->> 0"
    ),
};

/// The units of all holds of a record. In MySQL a sum of integers is a decimal, hence the casts.
pub(in crate::store) const SUM_HOLDS: Sql = Sql::same(
    "SELECT CAST(COALESCE(SUM(locked), 0) AS SIGNED) AS locked, CAST(COALESCE(SUM(reserved), 0) AS SIGNED) AS reserved \
     FROM stock_holds WHERE stock_id = ?",
);

/// The numbers of holds that have been closed since before a time, above a number.
pub(in crate::store) const CLOSED_HOLDS: Sql = Sql {
    mysql: concat!(
        "SELECT id FROM stock_holds WHERE ",
        closed_before!(mysql),
        " AND id > ? ORDER BY id LIMIT ?"
    ),
    sqlite: concat!(
        "SELECT id FROM stock_holds WHERE ",
        closed_before!(sqlite),
        " AND id > ? ORDER BY id LIMIT ?"
    ),
};

/// Removes such holds by number.
pub(in crate::store) const DELETE_CLOSED_HOLDS: Sql = Sql {
    mysql: concat!(
        "DELETE stock_holds FROM ",
        mysql_ids!(),
        " STRAIGHT_JOIN stock_holds FORCE INDEX (PRIMARY) ON stock_holds.id = k.i WHERE ",
        closed_before!(mysql)
    ),
    sqlite: concat!(
        "DELETE FROM stock_holds WHERE id IN (SELECT value ->> 0 FROM json_each(?)) AND ",
        closed_before!(sqlite)
    ),
};

/// The lock nodes that the instances have agreed on.
pub(in crate::store) const LOCK_NODES: Sql =
    Sql::same("SELECT nodes, max_ttl_ms FROM stock_lock_nodes WHERE id = 1");

/// Adds lock nodes if there are none.
pub(in crate::store) const AGREE: Sql = Sql {
    mysql: "INSERT IGNORE INTO stock_lock_nodes (id, nodes, max_ttl_ms) VALUES (1, ?, ?)",
    sqlite: "INSERT OR IGNORE INTO stock_lock_nodes (id, nodes, max_ttl_ms) VALUES (1, ?, ?)",
};

/// Replaces the lock nodes.
pub(in crate::store) const ADOPT: Sql =
    Sql::same("REPLACE INTO stock_lock_nodes (id, nodes, max_ttl_ms) VALUES (1, ?, ?)");

/// Changes nothing. A server that refuses writes refuses this one too.
pub(in crate::store) const TRY_TO_WRITE: Sql =
    Sql::same("UPDATE stock_lock_nodes SET id = id WHERE id = 0");

/// The migrations that were begun.
pub(in crate::store) const MIGRATIONS: Sql =
    Sql::same("SELECT version, description, success + 0 AS done FROM _sqlx_migrations");
