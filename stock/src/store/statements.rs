//! Every statement, in both dialects.
//!
//! Sets of rows are JSON arrays, which the database unpacks. MySQL and MariaDB join a set sorted, in that order
//! (`STRAIGHT_JOIN`), by the index that is named. Otherwise they read small tables from end to end, and lock each row that
//! they read. The `LIMIT` keeps the order: without it they may leave out the sorting. SQLite locks the whole file for a
//! writer, so its statements lock no rows.

use super::statement::Sql;

/// The columns of a record's row.
macro_rules! row_columns {
    () => {
        "id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock, version, \
         fence, held_locked, held_reserved, pruned_version, resident_epoch, resident_sequence"
    };
}

/// The columns of a log entry, without its number and its time.
macro_rules! entry_columns {
    () => {
        "stock_id, variant_id, warehouse_id, request_id, position, order_id, expires_in, action, quantity, \
         before_stock, before_available, before_locked, before_reserved, \
         after_stock, after_available, after_locked, after_reserved, fence, version"
    };
}

/// A column with a time, in microseconds since 1970. SQLite's own clock has milliseconds.
macro_rules! micros {
    (mysql $column:literal) => {
        concat!("TIMESTAMPDIFF(MICROSECOND, '1970-01-01', ", $column, ")")
    };
    (sqlite $column:literal) => {
        concat!(
            "CAST(ROUND((julianday(",
            $column,
            ") - 2440587.5) * 86400000) AS INTEGER) * 1000"
        )
    };
}

/// A statement that reads a time.
macro_rules! with_times {
    ($before:expr, $column:literal, $after:expr) => {
        with_times!($before, $column, mysql $after, sqlite $after)
    };
    ($before:expr, $column:literal, mysql $mysql:expr, sqlite $sqlite:expr) => {
        Sql {
            mysql: concat!($before, micros!(mysql $column), " AS ", $column, $mysql),
            sqlite: concat!($before, micros!(sqlite $column), " AS ", $column, $sqlite),
        }
    };
}

/// The present time of SQLite.
macro_rules! now {
    () => {
        "strftime('%Y-%m-%d %H:%M:%f', 'now')"
    };
}

/// A column of the type that ids of requests and orders have.
macro_rules! ascii {
    ($name:literal, $path:literal) => {
        concat!(
            $name,
            " VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin PATH '$[",
            $path,
            "]'"
        )
    };
}

/// Sorted numbers from JSON, as the column `i` of `k`.
macro_rules! mysql_ids {
    () => {
        "(SELECT i FROM JSON_TABLE(?, '$[*]' COLUMNS (i BIGINT PATH '$[0]')) AS listed ORDER BY i LIMIT 1000000) AS k"
    };
}

/// Two statements: for a row by its key, and for rows by keys from JSON, sorted by key. SQLite has no row locks.
macro_rules! by_keys {
    ($select:expr, $lock:literal) => {{
        let one =
            concat!($select, row_columns!(), " FROM product_stocks WHERE variant_id = ? AND warehouse_id = ?", $lock);
        let several = concat!(
            $select,
            row_columns!(),
            " FROM (SELECT v, w FROM JSON_TABLE(?, '$[*]' COLUMNS (v BIGINT PATH '$[0]', w BIGINT PATH '$[1]')) AS listed \
             ORDER BY v, w LIMIT 1000000) AS k \
             STRAIGHT_JOIN product_stocks AS s FORCE INDEX (product_stocks_key) \
              ON s.variant_id = k.v AND s.warehouse_id = k.w",
            $lock
        );
        [Sql { mysql: one, sqlite: ROW_BY_KEY }, Sql { mysql: several, sqlite: SQLITE_ROWS }]
    }};
}

/// A `SELECT` with a timeout of `$ms`, which needs three digits. MariaDB reads the first comment, and MySQL the second.
macro_rules! select_soon {
    ($ms:literal) => {
        concat!(
            "/*M! SET STATEMENT max_statement_time = 0.",
            $ms,
            " FOR */ SELECT /*+ MAX_EXECUTION_TIME(",
            $ms,
            ") */ "
        )
    };
}

mod holds;

pub(super) use self::holds::*;

/// Records that fulfil a condition.
macro_rules! rows_where {
    ($condition:literal) => {
        concat!(
            "SELECT ",
            row_columns!(),
            " FROM product_stocks WHERE ",
            $condition
        )
    };
}

/// Writes a row, with this as the present time.
macro_rules! write_row {
    ($now:expr) => {
        concat!(
            "UPDATE product_stocks SET stock = ?, available_stock = ?, locked_stock = ?, reserved_stock = ?, \
                version = ?, fence = ?, held_locked = ?, held_reserved = ?, resident_epoch = ?, resident_sequence = ?, \
                updated_at = ",
            $now,
            " WHERE id = ? AND version = ? AND fence = ?"
        )
    };
}

/// Log entries that fulfil a condition.
macro_rules! entries_where {
    ($condition:literal) => {
        concat!(
            "SELECT ",
            entry_columns!(),
            " FROM product_stock_logs WHERE ",
            $condition
        )
    };
}

const ROW_BY_KEY: &str = rows_where!("variant_id = ? AND warehouse_id = ?");

const SQLITE_ROWS: &str = concat!(
    "SELECT ",
    row_columns!(),
    " FROM (SELECT value ->> 0 AS v, value ->> 1 AS w FROM json_each(?)) AS k \
     CROSS JOIN product_stocks ON variant_id = v AND warehouse_id = w ORDER BY variant_id, warehouse_id"
);

/// A record by its key, and records in the order of their keys.
pub(super) const READ: [Sql; 2] = by_keys!("SELECT ", "");

/// The same, and locks them.
pub(super) const LOCK: [Sql; 2] = by_keys!("SELECT ", " FOR UPDATE");

/// The same, within 300 ms.
pub(super) const LOCK_SOON: [Sql; 2] = by_keys!(select_soon!(300), " FOR UPDATE");

/// The same, within 900 ms. This is below the session's limit for one row, which would end the transaction.
pub(super) const LOCK_BUSY: [Sql; 2] = by_keys!(select_soon!(900), " FOR UPDATE");

/// The same, without those that another transaction has locked.
pub(super) const LOCK_FREE: [Sql; 2] = by_keys!("SELECT ", " FOR UPDATE SKIP LOCKED");

/// Makes a record.
pub(super) const CREATE: Sql = Sql::same(
    "INSERT INTO product_stocks (product_id, variant_id, warehouse_id, stock, available_stock) VALUES (?, ?, ?, ?, ?)",
);

/// Writes a row over the version and the fence that were read. For a single row, a good deal faster than a set of one.
pub(super) const WRITE_ROW: Sql = Sql {
    mysql: write_row!("UTC_TIMESTAMP(6)"),
    sqlite: write_row!(now!()),
};

/// Writes rows over the versions and the fences that were read.
pub(super) const WRITE_ROWS: Sql = Sql {
    mysql: "UPDATE JSON_TABLE(?, '$[*]' COLUMNS (stock BIGINT PATH '$[0]', available BIGINT PATH '$[1]', \
            locked BIGINT PATH '$[2]', reserved BIGINT PATH '$[3]', version BIGINT PATH '$[4]', \
            fence BIGINT PATH '$[5]', held_locked BIGINT PATH '$[6]', held_reserved BIGINT PATH '$[7]', \
            epoch BIGINT PATH '$[8]', sequence BIGINT PATH '$[9]', id BIGINT PATH '$[10]', \
            was_version BIGINT PATH '$[11]', was_fence BIGINT PATH '$[12]')) AS n \
        STRAIGHT_JOIN product_stocks AS s FORCE INDEX (PRIMARY) ON s.id = n.id \
        SET s.stock = n.stock, s.available_stock = n.available, s.locked_stock = n.locked, \
            s.reserved_stock = n.reserved, s.version = n.version, s.fence = n.fence, \
            s.held_locked = n.held_locked, s.held_reserved = n.held_reserved, \
            s.resident_epoch = n.epoch, s.resident_sequence = n.sequence, s.updated_at = UTC_TIMESTAMP(6) \
        WHERE s.version = n.was_version AND s.fence = n.was_fence",
    sqlite: concat!(
        "UPDATE product_stocks SET stock = n.v ->> 0, available_stock = n.v ->> 1, locked_stock = n.v ->> 2, \
            reserved_stock = n.v ->> 3, version = n.v ->> 4, fence = n.v ->> 5, held_locked = n.v ->> 6, \
            held_reserved = n.v ->> 7, resident_epoch = n.v ->> 8, resident_sequence = n.v ->> 9, updated_at = ",
        now!(),
        " FROM (SELECT value AS v FROM json_each(?)) AS n \
        WHERE id = n.v ->> 10 AND version = n.v ->> 11 AND fence = n.v ->> 12"
    ),
};

/// Records with fewer available units, by number.
pub(super) const LIST_BELOW: Sql = Sql::same(rows_where!(
    "available_stock < ? AND id > ? ORDER BY id LIMIT ?"
));

/// Records of a variant, by number.
pub(super) const LIST_VARIANT: Sql =
    Sql::same(rows_where!("variant_id = ? AND id > ? ORDER BY id LIMIT ?"));

/// Records of a product, by number.
pub(super) const LIST_PRODUCT: Sql =
    Sql::same(rows_where!("product_id = ? AND id > ? ORDER BY id LIMIT ?"));

/// Resident records, by number.
pub(super) const RESIDENTS: Sql = Sql::same(rows_where!(
    "resident_epoch IS NOT NULL AND id > ? ORDER BY id LIMIT ?"
));

/// Records of some variants in a warehouse, by number.
pub(super) const LIST_VARIANTS: Sql = Sql {
    mysql: concat!(
        "SELECT ",
        row_columns!(),
        " FROM ",
        mysql_ids!(),
        " STRAIGHT_JOIN product_stocks AS s FORCE INDEX (product_stocks_key) ON s.variant_id = k.i \
         WHERE warehouse_id = ? AND id > ? ORDER BY id LIMIT ?"
    ),
    sqlite: concat!(
        "SELECT ",
        row_columns!(),
        " FROM (SELECT value ->> 0 AS v FROM json_each(?)) AS k CROSS JOIN product_stocks ON variant_id = v \
         WHERE warehouse_id = ? AND id > ? ORDER BY id LIMIT ?"
    ),
};

/// Adds log entries. On MySQL and MariaDB only the beginning: the rows follow as literals (see `mysql/literals.rs`).
pub(super) const APPEND_ENTRIES: Sql = Sql {
    mysql: concat!(
        "INSERT INTO product_stock_logs (",
        entry_columns!(),
        ") VALUES "
    ),
    sqlite: concat!(
        "INSERT INTO product_stock_logs (",
        entry_columns!(),
        ") SELECT value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 4, value ->> 5, value ->> 6, \
            value ->> 7, value ->> 8, value ->> 9, value ->> 10, value ->> 11, value ->> 12, value ->> 13, \
            value ->> 14, value ->> 15, value ->> 16, value ->> 17, value ->> 18 FROM json_each(?)"
    ),
};

/// How many log entries [`APPEND_GROUP`] adds.
pub(super) const GROUP: usize = 64;

macro_rules! four_times {
    ($row:expr) => {
        concat!($row, ",", $row, ",", $row, ",", $row)
    };
}

/// Adds a group of log entries. The server prepares the statement once, and does not parse each entry.
pub(super) const APPEND_GROUP: Sql = Sql::same(concat!(
    "INSERT INTO product_stock_logs (",
    entry_columns!(),
    ") VALUES ",
    four_times!(four_times!(four_times!(
        "(?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?)"
    )))
));

/// The log entries of a request.
pub(super) const FIND_REQUEST: Sql = Sql::same(entries_where!("request_id = ?"));

/// The log entries of requests. Not sorted: no row is locked, and MariaDB would need a temporary file.
pub(super) const FIND_REQUESTS: Sql = Sql {
    mysql: concat!(
        "SELECT ",
        entry_columns!(),
        " FROM JSON_TABLE(?, '$[*]' COLUMNS (",
        ascii!("i", "0"),
        ")) AS k STRAIGHT_JOIN product_stock_logs FORCE INDEX (product_stock_logs_request) ON request_id = k.i"
    ),
    sqlite: concat!(
        "SELECT ",
        entry_columns!(),
        " FROM (SELECT value ->> 0 AS i FROM json_each(?)) AS k CROSS JOIN product_stock_logs ON request_id = i"
    ),
};

/// The log entries of a record from a version on.
pub(super) const ENTRIES: Sql = Sql::same(entries_where!(
    "stock_id = ? AND version >= ? ORDER BY version LIMIT ?"
));

/// The log of a record, newest first.
pub(super) const LOGS: Sql = with_times!(
    concat!("SELECT ", entry_columns!(), ", id, "),
    "created_at",
    " FROM product_stock_logs WHERE stock_id = ? AND version < ? ORDER BY version DESC LIMIT ?"
);

/// Log entries from a number on, and those in ranges of numbers, sorted by number. An entry is settled if all transactions
/// have ended that took smaller numbers. They take less than a minute. In SQLite, one transaction writes at a time.
pub(super) const CHANGES: Sql = with_times!(
    concat!("SELECT ", entry_columns!(), ", id, "),
    "created_at",
    mysql ", created_at < UTC_TIMESTAMP(6) - INTERVAL 1 MINUTE AS settled \
        FROM ((SELECT * FROM product_stock_logs WHERE id >= ? ORDER BY id LIMIT ?) \
            UNION ALL SELECT l.* FROM JSON_TABLE(?, '$[*]' COLUMNS (a BIGINT PATH '$[0]', b BIGINT PATH '$[1]')) AS k \
            STRAIGHT_JOIN product_stock_logs AS l FORCE INDEX (PRIMARY) ON l.id BETWEEN k.a AND k.b) AS found \
        ORDER BY id LIMIT ?",
    sqlite ", 1 AS settled FROM product_stock_logs WHERE id >= ? ORDER BY id LIMIT ?"
);

/// The number of the newest settled log entry, or the one before the oldest entry.
pub(super) const SETTLED: Sql = Sql {
    mysql: "SELECT COALESCE((SELECT id FROM product_stock_logs \
            WHERE created_at < UTC_TIMESTAMP(6) - INTERVAL 1 MINUTE ORDER BY id DESC LIMIT 1), \
            (SELECT MIN(id) - 1 FROM product_stock_logs), 0) AS id",
    sqlite: NEWEST_LOG.sqlite,
};

/// The number of the newest log entry.
pub(super) const NEWEST_LOG: Sql =
    Sql::same("SELECT COALESCE(MAX(id), 0) AS id FROM product_stock_logs");

/// The oldest log entries, each with the last one of its request.
pub(super) const OLDEST_LOGS: Sql = with_times!(
    "SELECT id, stock_id, variant_id, warehouse_id, version, ",
    "created_at",
    ", (SELECT MAX(o.id) FROM product_stock_logs AS o WHERE o.request_id = l.request_id) AS last_id \
     FROM product_stock_logs AS l ORDER BY id LIMIT ?"
);

/// Notes up to which version the logs of records are pruned.
pub(super) const NOTE_PRUNED: Sql = Sql {
    mysql: "UPDATE JSON_TABLE(?, '$[*]' COLUMNS (id BIGINT PATH '$[0]', version BIGINT PATH '$[1]')) AS n \
        STRAIGHT_JOIN product_stocks AS s FORCE INDEX (PRIMARY) ON s.id = n.id \
        SET s.pruned_version = GREATEST(s.pruned_version, n.version)",
    sqlite: "UPDATE product_stocks SET pruned_version = MAX(pruned_version, n.version) \
        FROM (SELECT value ->> 0 AS id, value ->> 1 AS version FROM json_each(?)) AS n WHERE product_stocks.id = n.id",
};

/// Removes log entries by number.
pub(super) const DELETE_LOGS: Sql = Sql {
    mysql: concat!(
        "DELETE product_stock_logs FROM ",
        mysql_ids!(),
        " STRAIGHT_JOIN product_stock_logs FORCE INDEX (PRIMARY) ON product_stock_logs.id = k.i"
    ),
    sqlite: "DELETE FROM product_stock_logs WHERE id IN (SELECT value ->> 0 FROM json_each(?))",
};
