//! Statements that write, read and prune the log.

use std::sync::LazyLock;

use crate::store::statement::Sql;

/// Adds log entries. On MySQL and MariaDB only the beginning: the rows follow as literals (see `store/literals.rs`).
pub(in crate::store) const APPEND_ENTRIES: Sql = Sql {
    mysql: "INSERT INTO product_stock_logs (
            stock_id, variant_id, warehouse_id, request_id, position, order_id, expires_in, action, quantity,
            before_stock, before_available, before_locked, before_reserved,
            after_stock, after_available, after_locked, after_reserved, fence, version)
        VALUES ",
    sqlite: "INSERT INTO product_stock_logs (
            stock_id, variant_id, warehouse_id, request_id, position, order_id, expires_in, action, quantity,
            before_stock, before_available, before_locked, before_reserved,
            after_stock, after_available, after_locked, after_reserved, fence, version)
        SELECT value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 4, value ->> 5, value ->> 6,
            value ->> 7, value ->> 8, value ->> 9, value ->> 10, value ->> 11, value ->> 12, value ->> 13,
            value ->> 14, value ->> 15, value ->> 16, value ->> 17, value ->> 18
        FROM json_each(?)",
};

/// How many log entries [`APPEND_GROUP`] adds.
pub(in crate::store) const GROUP: usize = 64;

/// [`APPEND_ENTRIES`] with a row of question marks for each entry of a group. The server prepares the statement once, and
/// does not parse each entry.
pub(in crate::store) static APPEND_GROUP: LazyLock<Sql> = LazyLock::new(|| {
    let columns = APPEND_ENTRIES.mysql.split(',').count();
    let row = format!("({})", vec!["?"; columns].join(","));
    let rows = vec![row; GROUP].join(",");
    Sql::same(format!("{}{rows}", APPEND_ENTRIES.mysql).leak())
});

/// The log entries of a request.
pub(in crate::store) const FIND_REQUEST: Sql = Sql::same(
    "SELECT stock_id, variant_id, warehouse_id, request_id, position, order_id, expires_in, action, quantity,
        before_stock, before_available, before_locked, before_reserved,
        after_stock, after_available, after_locked, after_reserved, fence, version, reason, reference, asked
    FROM product_stock_logs WHERE request_id = ?",
);

/// The log entries of requests. Not sorted: no row is locked, and MariaDB would need a temporary file.
pub(in crate::store) const FIND_REQUESTS: Sql = Sql {
    mysql: "SELECT stock_id, variant_id, warehouse_id, request_id, position, order_id, expires_in, action, quantity,
            before_stock, before_available, before_locked, before_reserved,
            after_stock, after_available, after_locked, after_reserved, fence, version, reason, reference, asked
        FROM JSON_TABLE(?, '$[*]' COLUMNS (i VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin PATH '$[0]')) AS k
        STRAIGHT_JOIN product_stock_logs FORCE INDEX (product_stock_logs_request) ON request_id = k.i",
    sqlite: "SELECT stock_id, variant_id, warehouse_id, request_id, position, order_id, expires_in, action, quantity,
            before_stock, before_available, before_locked, before_reserved,
            after_stock, after_available, after_locked, after_reserved, fence, version, reason, reference, asked
        FROM (SELECT value ->> 0 AS i FROM json_each(?)) AS k CROSS JOIN product_stock_logs ON request_id = i",
};

/// The log entries of a record from a version on.
pub(in crate::store) const ENTRIES: Sql = Sql::same(
    "SELECT stock_id, variant_id, warehouse_id, request_id, position, order_id, expires_in, action, quantity,
        before_stock, before_available, before_locked, before_reserved,
        after_stock, after_available, after_locked, after_reserved, fence, version
    FROM product_stock_logs WHERE stock_id = ? AND version >= ? ORDER BY version LIMIT ?",
);

/// The log of a record, newest first.
pub(in crate::store) const LOGS: Sql = Sql {
    mysql: "SELECT stock_id, variant_id, warehouse_id, request_id, position, order_id, expires_in, action, quantity,
            before_stock, before_available, before_locked, before_reserved,
            after_stock, after_available, after_locked, after_reserved, fence, version, id, reason, reference, asked,
            TIMESTAMPDIFF(MICROSECOND, '1970-01-01', created_at) AS created_at
        FROM product_stock_logs FORCE INDEX (product_stock_logs_version)
        WHERE stock_id = ? AND version < ? ORDER BY version DESC LIMIT ?",
    sqlite: "SELECT stock_id, variant_id, warehouse_id, request_id, position, order_id, expires_in, action, quantity,
            before_stock, before_available, before_locked, before_reserved,
            after_stock, after_available, after_locked, after_reserved, fence, version, id, reason, reference, asked,
            CAST(ROUND((julianday(created_at) - 2440587.5) * 86400000) AS INTEGER) * 1000 AS created_at
        FROM product_stock_logs WHERE stock_id = ? AND version < ? ORDER BY version DESC LIMIT ?",
};

/// The oldest log entries, each with the last one of its request.
pub(in crate::store) const OLDEST_LOGS: Sql = Sql {
    mysql: "SELECT id, stock_id, variant_id, warehouse_id, version,
            TIMESTAMPDIFF(MICROSECOND, '1970-01-01', created_at) AS created_at,
            (SELECT MAX(o.id) FROM product_stock_logs AS o WHERE o.request_id = l.request_id) AS last_id
        FROM product_stock_logs AS l ORDER BY id LIMIT ?",
    sqlite: "SELECT id, stock_id, variant_id, warehouse_id, version,
            CAST(ROUND((julianday(created_at) - 2440587.5) * 86400000) AS INTEGER) * 1000 AS created_at,
            (SELECT MAX(o.id) FROM product_stock_logs AS o WHERE o.request_id = l.request_id) AS last_id
        FROM product_stock_logs AS l ORDER BY id LIMIT ?",
};

/// Notes up to which version the logs of records are pruned.
pub(in crate::store) const NOTE_PRUNED: Sql = Sql {
    mysql: "UPDATE JSON_TABLE(?, '$[*]' COLUMNS (id BIGINT PATH '$[0]', version BIGINT PATH '$[1]')) AS n
        STRAIGHT_JOIN product_stocks AS s FORCE INDEX (PRIMARY) ON s.id = n.id
        SET s.pruned_version = GREATEST(s.pruned_version, n.version)",
    sqlite: "UPDATE product_stocks SET pruned_version = MAX(pruned_version, n.version)
        FROM (SELECT value ->> 0 AS id, value ->> 1 AS version FROM json_each(?)) AS n WHERE product_stocks.id = n.id",
};

/// Removes log entries by number.
pub(in crate::store) const DELETE_LOGS: Sql = Sql {
    mysql: "DELETE product_stock_logs
        FROM (SELECT i FROM JSON_TABLE(?, '$[*]' COLUMNS (i BIGINT PATH '$[0]')) AS listed
            ORDER BY i LIMIT 1000000) AS k
        STRAIGHT_JOIN product_stock_logs FORCE INDEX (PRIMARY) ON product_stock_logs.id = k.i",
    sqlite: "DELETE FROM product_stock_logs WHERE id IN (SELECT value ->> 0 FROM json_each(?))",
};
