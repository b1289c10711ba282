//! Statements that create, write and list records.

use crate::store::statement::Sql;

/// Makes a record.
pub(in crate::store) const CREATE: Sql = Sql::same(
    "INSERT INTO product_stocks (product_id, variant_id, warehouse_id, stock, available_stock) VALUES (?, ?, ?, ?, ?)",
);

/// Writes a row over the version and the fence that were read. For a single row, a good deal faster than a set of one.
pub(in crate::store) const WRITE_ROW: Sql = Sql {
    mysql: "UPDATE product_stocks SET stock = ?, available_stock = ?, locked_stock = ?, reserved_stock = ?,
            version = ?, fence = ?, held_locked = ?, held_reserved = ?, resident_epoch = ?, resident_sequence = ?,
            updated_at = UTC_TIMESTAMP(6)
        WHERE id = ? AND version = ? AND fence = ?",
    sqlite: "UPDATE product_stocks SET stock = ?, available_stock = ?, locked_stock = ?, reserved_stock = ?,
            version = ?, fence = ?, held_locked = ?, held_reserved = ?, resident_epoch = ?, resident_sequence = ?,
            updated_at = strftime('%Y-%m-%d %H:%M:%f', 'now')
        WHERE id = ? AND version = ? AND fence = ?",
};

/// Writes rows over the versions and the fences that were read.
pub(in crate::store) const WRITE_ROWS: Sql = Sql {
    mysql: "UPDATE JSON_TABLE(?, '$[*]' COLUMNS (stock BIGINT PATH '$[0]', available BIGINT PATH '$[1]',
            locked BIGINT PATH '$[2]', reserved BIGINT PATH '$[3]', version BIGINT PATH '$[4]',
            fence BIGINT PATH '$[5]', held_locked BIGINT PATH '$[6]', held_reserved BIGINT PATH '$[7]',
            epoch BIGINT PATH '$[8]', sequence BIGINT PATH '$[9]', id BIGINT PATH '$[10]',
            was_version BIGINT PATH '$[11]', was_fence BIGINT PATH '$[12]')) AS n
        STRAIGHT_JOIN product_stocks AS s FORCE INDEX (PRIMARY) ON s.id = n.id
        SET s.stock = n.stock, s.available_stock = n.available, s.locked_stock = n.locked,
            s.reserved_stock = n.reserved, s.version = n.version, s.fence = n.fence,
            s.held_locked = n.held_locked, s.held_reserved = n.held_reserved,
            s.resident_epoch = n.epoch, s.resident_sequence = n.sequence, s.updated_at = UTC_TIMESTAMP(6)
        WHERE s.version = n.was_version AND s.fence = n.was_fence",
    sqlite: "UPDATE product_stocks SET stock = n.v ->> 0, available_stock = n.v ->> 1, locked_stock = n.v ->> 2,
            reserved_stock = n.v ->> 3, version = n.v ->> 4, fence = n.v ->> 5, held_locked = n.v ->> 6,
            held_reserved = n.v ->> 7, resident_epoch = n.v ->> 8, resident_sequence = n.v ->> 9,
            updated_at = strftime('%Y-%m-%d %H:%M:%f', 'now')
        FROM (SELECT value AS v FROM json_each(?)) AS n
        WHERE id = n.v ->> 10 AND version = n.v ->> 11 AND fence = n.v ->> 12",
};

/// Resident records, by number.
pub(in crate::store) const RESIDENTS: Sql = Sql::same(
    "SELECT id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
        version, fence, held_locked, held_reserved, pruned_version, resident_epoch, resident_sequence
    FROM product_stocks WHERE resident_epoch IS NOT NULL AND id > ? ORDER BY id LIMIT ?",
);
