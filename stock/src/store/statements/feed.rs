//! Statements of the change feed.

use crate::store::statement::Sql;

/// Log entries from a number on, and those in ranges of numbers, sorted by number. An entry is settled if all transactions
/// have ended that took smaller numbers. They take less than a minute. In SQLite, one transaction writes at a time.
pub(in crate::store) const CHANGES: Sql = Sql {
    mysql: "SELECT stock_id, variant_id, warehouse_id, request_id, position, order_id, expires_in, action, quantity,
            before_stock, before_available, before_locked, before_reserved,
            after_stock, after_available, after_locked, after_reserved, fence, version, id, reason, reference, asked,
            TIMESTAMPDIFF(MICROSECOND, '1970-01-01', created_at) AS created_at,
            created_at < UTC_TIMESTAMP(6) - INTERVAL 1 MINUTE AS settled
        FROM ((SELECT * FROM product_stock_logs WHERE id >= ? ORDER BY id LIMIT ?)
            UNION ALL SELECT l.* FROM JSON_TABLE(?, '$[*]' COLUMNS (a BIGINT PATH '$[0]', b BIGINT PATH '$[1]')) AS k
            STRAIGHT_JOIN product_stock_logs AS l FORCE INDEX (PRIMARY) ON l.id BETWEEN k.a AND k.b) AS found
        ORDER BY id LIMIT ?",
    sqlite: "SELECT stock_id, variant_id, warehouse_id, request_id, position, order_id, expires_in, action, quantity,
            before_stock, before_available, before_locked, before_reserved,
            after_stock, after_available, after_locked, after_reserved, fence, version, id, reason, reference, asked,
            CAST(ROUND((julianday(created_at) - 2440587.5) * 86400000) AS INTEGER) * 1000 AS created_at, 1 AS settled
        FROM product_stock_logs WHERE id >= ? ORDER BY id LIMIT ?",
};

/// The number of the newest settled log entry, or the one before the oldest entry.
pub(in crate::store) const SETTLED: Sql = Sql {
    mysql: "SELECT COALESCE((SELECT id FROM product_stock_logs
            WHERE created_at < UTC_TIMESTAMP(6) - INTERVAL 1 MINUTE ORDER BY id DESC LIMIT 1),
            (SELECT MIN(id) - 1 FROM product_stock_logs), 0) AS id",
    sqlite: NEWEST_LOG.sqlite,
};

/// The number of the newest log entry.
pub(in crate::store) const NEWEST_LOG: Sql =
    Sql::same("SELECT COALESCE(MAX(id), 0) AS id FROM product_stock_logs");
