//! The classification of database errors.

use std::assert_matches;

use super::*;

fn sorted(sort: ErrorConstructor) -> StoreError {
    sort(Arc::new(Driver::WorkerCrashed))
}

fn mysql(number: u16, message: &str) -> Code {
    sorted(classify_mysql(number, message)).code()
}

fn sqlite(code: u32, message: &str) -> Code {
    sorted(classify_sqlite(code, message)).code()
}

/// Each of these responses means "try again" or "not now", so the client gets a 503 with
/// `Retry-After`.
#[test]
fn transient_mysql_errors_map_to_retryable_error_codes() {
    for (number, message, code) in [
        (
            1969,
            "Query execution was interrupted (max_statement_time exceeded)",
            "store_conflict",
        ),
        (
            3024,
            "Query execution was interrupted, maximum statement execution time exceeded",
            "store_conflict",
        ),
        (
            1205,
            "Lock wait timeout exceeded; try restarting transaction",
            "store_conflict",
        ),
        (
            1213,
            "Deadlock found when trying to get lock; try restarting transaction",
            "store_conflict",
        ),
        (
            1020,
            "Record has changed since last read in table 'product_stocks'",
            "store_conflict",
        ),
        (
            1615,
            "Prepared statement needs to be re-prepared",
            "store_conflict",
        ),
        (
            3101,
            "Plugin instructed the server to rollback the current transaction.",
            "store_conflict",
        ),
        (1040, "Too many connections", "store_unavailable"),
        (
            1203,
            "User stock already has more than 'max_user_connections' active connections",
            "store_unavailable",
        ),
        (
            1226,
            "User 'stock' has exceeded the 'max_queries_per_hour' resource",
            "store_unavailable",
        ),
        (1053, "Server shutdown in progress", "store_unavailable"),
        (
            1129,
            "Host '10.0.0.7' is blocked because of many connection errors",
            "store_unavailable",
        ),
        (
            1180,
            "Got error 6 \"No such device or address\" during COMMIT",
            "store_unavailable",
        ),
        (
            1927,
            "Lost connection to backend server: network error",
            "store_unavailable",
        ),
        (
            1047,
            "WSREP has not yet prepared node for application use",
            "store_unavailable",
        ),
        (
            3032,
            "The server is currently in offline mode",
            "store_unavailable",
        ),
        (
            2013,
            "Lost connection to MySQL server during query",
            "store_unavailable",
        ),
        (
            9001,
            "Max connect timeout reached while reaching hostgroup 10 after 10000ms",
            "store_unavailable",
        ),
        (9004, "Backend Offline Detected", "store_unavailable"),
        (
            1021,
            "Disk full (/tmp/#sql); waiting for someone to free some space...",
            "store_full",
        ),
        (1114, "The table 'product_stocks' is full", "store_full"),
        (
            1030,
            "Got error 28 \"No space left on device\" from storage engine InnoDB",
            "store_full",
        ),
        (
            1290,
            "The MariaDB server is running with the --read-only option",
            "store_read_only",
        ),
        (1836, "Running in read-only mode", "store_read_only"),
        (
            3989,
            "Schema 'stock' is in read only mode.",
            "store_read_only",
        ),
        (
            1690,
            "BIGINT value is out of range in 'stock + 1'",
            "store_error",
        ),
    ] {
        assert_eq!(mysql(number, message), code, "{number} {message}");
    }
}

/// Each of these errors would occur again.
#[test]
fn permanent_and_duplicate_key_mysql_errors_map_to_their_error_codes() {
    for (number, message, code) in [
        (
            1290,
            "The MySQL server is running with the --skip-grant-tables option",
            "store_error",
        ),
        (1047, "Unknown command", "store_error"),
        (
            1030,
            "Got error 168 \"Unknown (generic) error from engine\" from storage engine",
            "store_error",
        ),
        (
            1045,
            "Access denied for user 'stock'@'10.0.0.7'",
            "store_error",
        ),
        (1064, "You have an error in your SQL syntax", "store_error"),
        (
            1062,
            "Duplicate entry '7' for key 'PRIMARY'",
            "store_conflict",
        ),
        (
            1062,
            "Duplicate entry '7' for key 'stock_holds.PRIMARY'",
            "store_conflict",
        ),
        (
            1062,
            "Duplicate entry '1-2' for key 'product_stocks_key'",
            "store_error",
        ),
        (
            1665,
            "Cannot execute statement: impossible to write to binary log",
            "store_error",
        ),
        (
            9006,
            "ProxySQL Error: connection is locked to hostgroup 1",
            "store_error",
        ),
        (
            1146,
            "Table 'stock.product_stocks' doesn't exist",
            "store_schema",
        ),
        (
            1054,
            "Unknown column 'fence' in 'field list'",
            "store_schema",
        ),
        (1049, "Unknown database 'stock'", "store_schema"),
    ] {
        assert_eq!(mysql(number, message), code, "{number} {message}");
    }
    let duplicate = "Duplicate entry 'a-0' for key 'product_stock_logs.product_stock_logs_request'";
    assert_matches!(
        sorted(classify_mysql(1062, duplicate)),
        StoreError::DuplicateRequest(_)
    );
}

#[test]
fn sqlite_errors_map_to_their_store_error_codes() {
    // Include two extended codes: 517 is SQLITE_BUSY_SNAPSHOT, and 778 is SQLITE_IOERR_WRITE.
    for (code, message, expected) in [
        (517, "", "store_conflict"),
        (15, "locking protocol", "store_conflict"),
        (8, "", "store_read_only"),
        (7, "", "store_unavailable"),
        (778, "", "store_unavailable"),
        (14, "", "store_unavailable"),
        (1, "no such table: x", "store_schema"),
        (1, "no such column: x", "store_schema"),
        (1, "near \"x\"", "store_error"),
        (13, "database or disk is full", "store_full"),
    ] {
        assert_eq!(sqlite(code, message), expected, "{code} {message}");
    }
    let duplicate =
        "UNIQUE constraint failed: product_stock_logs.request_id, product_stock_logs.position";
    assert_matches!(
        sorted(classify_sqlite(2067, duplicate)),
        StoreError::DuplicateRequest(_)
    );
}
