//! Statements that read or lock records by their keys. Each comes twice: for one key, and for keys from JSON.
//!
//! Of the two comments that limit the time of a statement, MariaDB reads the first, and MySQL the second.

use crate::store::statement::Sql;

/// A record by its key, and records in the order of their keys.
pub(in crate::store) const READ: [Sql; 2] = [
    Sql::same(
        "SELECT id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
            version, fence, held_locked, held_reserved, pruned_version, resident_epoch, resident_sequence
        FROM product_stocks WHERE variant_id = ? AND warehouse_id = ?",
    ),
    Sql {
        mysql: "SELECT id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
                version, fence, held_locked, held_reserved, pruned_version, resident_epoch, resident_sequence
            FROM (SELECT v, w FROM JSON_TABLE(?, '$[*]' COLUMNS (v BIGINT PATH '$[0]', w BIGINT PATH '$[1]')) AS listed
                ORDER BY v, w LIMIT 1000000) AS k
            STRAIGHT_JOIN product_stocks AS s FORCE INDEX (product_stocks_key)
                ON s.variant_id = k.v AND s.warehouse_id = k.w",
        sqlite: "SELECT id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
                version, fence, held_locked, held_reserved, pruned_version, resident_epoch, resident_sequence
            FROM (SELECT value ->> 0 AS v, value ->> 1 AS w FROM json_each(?)) AS k
            CROSS JOIN product_stocks ON variant_id = v AND warehouse_id = w ORDER BY variant_id, warehouse_id",
    },
];

/// The same, and locks them.
pub(in crate::store) const LOCK: [Sql; 2] = [
    Sql {
        mysql: "SELECT id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
                version, fence, held_locked, held_reserved, pruned_version, resident_epoch, resident_sequence
            FROM product_stocks WHERE variant_id = ? AND warehouse_id = ? FOR UPDATE",
        sqlite: READ[0].sqlite,
    },
    Sql {
        mysql: "SELECT id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
                version, fence, held_locked, held_reserved, pruned_version, resident_epoch, resident_sequence
            FROM (SELECT v, w FROM JSON_TABLE(?, '$[*]' COLUMNS (v BIGINT PATH '$[0]', w BIGINT PATH '$[1]')) AS listed
                ORDER BY v, w LIMIT 1000000) AS k
            STRAIGHT_JOIN product_stocks AS s FORCE INDEX (product_stocks_key)
                ON s.variant_id = k.v AND s.warehouse_id = k.w FOR UPDATE",
        sqlite: READ[1].sqlite,
    },
];

/// The same, within 300 ms.
pub(in crate::store) const LOCK_SOON: [Sql; 2] = [
    Sql {
        mysql: "/*M! SET STATEMENT max_statement_time = 0.300 FOR */ SELECT /*+ MAX_EXECUTION_TIME(300) */
                id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
                version, fence, held_locked, held_reserved, pruned_version, resident_epoch, resident_sequence
            FROM product_stocks WHERE variant_id = ? AND warehouse_id = ? FOR UPDATE",
        sqlite: READ[0].sqlite,
    },
    Sql {
        mysql: "/*M! SET STATEMENT max_statement_time = 0.300 FOR */ SELECT /*+ MAX_EXECUTION_TIME(300) */
                id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
                version, fence, held_locked, held_reserved, pruned_version, resident_epoch, resident_sequence
            FROM (SELECT v, w FROM JSON_TABLE(?, '$[*]' COLUMNS (v BIGINT PATH '$[0]', w BIGINT PATH '$[1]')) AS listed
                ORDER BY v, w LIMIT 1000000) AS k
            STRAIGHT_JOIN product_stocks AS s FORCE INDEX (product_stocks_key)
                ON s.variant_id = k.v AND s.warehouse_id = k.w FOR UPDATE",
        sqlite: READ[1].sqlite,
    },
];

/// The same, within 900 ms. This is below the session's limit for one row, which would end the transaction.
pub(in crate::store) const LOCK_BUSY: [Sql; 2] = [
    Sql {
        mysql: "/*M! SET STATEMENT max_statement_time = 0.900 FOR */ SELECT /*+ MAX_EXECUTION_TIME(900) */
                id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
                version, fence, held_locked, held_reserved, pruned_version, resident_epoch, resident_sequence
            FROM product_stocks WHERE variant_id = ? AND warehouse_id = ? FOR UPDATE",
        sqlite: READ[0].sqlite,
    },
    Sql {
        mysql: "/*M! SET STATEMENT max_statement_time = 0.900 FOR */ SELECT /*+ MAX_EXECUTION_TIME(900) */
                id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
                version, fence, held_locked, held_reserved, pruned_version, resident_epoch, resident_sequence
            FROM (SELECT v, w FROM JSON_TABLE(?, '$[*]' COLUMNS (v BIGINT PATH '$[0]', w BIGINT PATH '$[1]')) AS listed
                ORDER BY v, w LIMIT 1000000) AS k
            STRAIGHT_JOIN product_stocks AS s FORCE INDEX (product_stocks_key)
                ON s.variant_id = k.v AND s.warehouse_id = k.w FOR UPDATE",
        sqlite: READ[1].sqlite,
    },
];

/// The same, without those that another transaction has locked.
pub(in crate::store) const LOCK_FREE: [Sql; 2] = [
    Sql {
        mysql: "SELECT id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
                version, fence, held_locked, held_reserved, pruned_version, resident_epoch, resident_sequence
            FROM product_stocks WHERE variant_id = ? AND warehouse_id = ? FOR UPDATE SKIP LOCKED",
        sqlite: READ[0].sqlite,
    },
    Sql {
        mysql: "SELECT id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
                version, fence, held_locked, held_reserved, pruned_version, resident_epoch, resident_sequence
            FROM (SELECT v, w FROM JSON_TABLE(?, '$[*]' COLUMNS (v BIGINT PATH '$[0]', w BIGINT PATH '$[1]')) AS listed
                ORDER BY v, w LIMIT 1000000) AS k
            STRAIGHT_JOIN product_stocks AS s FORCE INDEX (product_stocks_key)
                ON s.variant_id = k.v AND s.warehouse_id = k.w FOR UPDATE SKIP LOCKED",
        sqlite: READ[1].sqlite,
    },
];
