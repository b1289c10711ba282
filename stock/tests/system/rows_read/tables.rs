//! Large tables, and a meter for what the database reads of them.

use sqlx::{AssertSqlSafe, Connection as _, Executor as _, MySqlConnection, SqliteConnection};
use testkit::{Row, SqlServer};

use crate::support::backends::Backend;

/// Fills the tables from `seq`, which has the numbers from 1 to `$N`.
///
/// Record 1 has every second log entry, and all holds, of which only the last one is open. The last
/// record is the only one in warehouse 9, and the only one that is running out. The first 100
/// entries and holds are from 2020. Each order has a customer of its own.
const FILL: [&str; 5] = [
    "INSERT INTO product_stocks (id, product_id, variant_id, warehouse_id, stock, available_stock,
        locked_stock, held_locked, version)
    SELECT seq, seq - seq % 10, seq, 9 * (seq = $N), 1000 - 999 * (seq = $N), 1000 - 999 * (seq = $N) - (seq = 1),
        seq = 1, seq = 1, ($N / 2 - 1) * (seq = 1)
    FROM $SEQ",
    "INSERT INTO stock_skus (sku, variant_id) SELECT seq + 10000000, seq FROM $SEQ",
    "INSERT INTO product_stock_logs (id, stock_id, variant_id, warehouse_id, request_id, position, action, quantity,
        before_stock, before_available, before_locked, before_reserved,
        after_stock, after_available, after_locked, after_reserved, version, created_at)
    SELECT seq, seq - (seq - 1) * (seq % 2), seq - (seq - 1) * (seq % 2), 0, seq + 10000000, 0, 'reset', 1000,
        0, 0, 0, 0, 1000, 1000, 0, 0, (seq - 1) * (seq % 2) / 2, $TIME
    FROM $SEQ",
    "INSERT INTO stock_holds (id, order_id, stock_id, variant_id, warehouse_id, locked, reserved, state,
        created_at, updated_at)
    SELECT seq, seq + 10000000, 1, 1, 0, seq = $N, 0, CASE seq WHEN $N THEN 'open' ELSE 'closed' END, $TIME, $TIME
    FROM $SEQ",
    "INSERT INTO stock_customer_orders (order_id, position, customer, turn, product_id, most)
    SELECT seq + 10000000, 0, seq + 20000000, 1, 0, 2 FROM $SEQ",
];

const TIME: &str =
    "CASE WHEN seq <= 100 THEN '2020-01-01 00:00:00.000' ELSE '2024-01-01 00:00:00.000' END";

/// The unit of the meter on SQLite is a page of the file.
const PAGE_BYTES: u64 = 4_096;

/// A database with this many rows in each table.
pub(super) struct Tables {
    pub(super) backend: Backend,
    pub(super) rows: u64,
}

impl Tables {
    pub(super) async fn mariadb(rows: u64) -> Self {
        let backend = Backend::own_server().await;
        Self::on_server(backend, rows, &format!("seq_1_to_{rows}")).await
    }

    pub(super) async fn mysql(rows: u64) -> Self {
        let backend = Backend::on(SqlServer::container_mysql9().await.unwrap()).await;
        let depth = format!("SET GLOBAL cte_max_recursion_depth = {rows}");
        backend.run_sql(&depth).await;
        Self::on_server(backend, rows, &recursive_numbers(rows)).await
    }

    async fn on_server(backend: Backend, rows: u64, numbers: &str) -> Self {
        let mut connection = MySqlConnection::connect(&backend.url).await.unwrap();
        for sql in fill(rows, numbers) {
            connection.execute(sql).await.unwrap();
        }
        Self { backend, rows }
    }

    pub(super) async fn sqlite(rows: u64) -> Self {
        let backend = Backend::sqlite().await;
        let mut connection = SqliteConnection::connect(&backend.url).await.unwrap();
        for sql in fill(rows, &recursive_numbers(rows)) {
            connection.execute(sql).await.unwrap();
        }
        let tables = Self { backend, rows };
        tables.checkpoint().await;
        tables
    }

    /// Moves what the test has written into SQLite's file. A later checkpoint would count as
    /// reading.
    pub(super) async fn checkpoint(&self) {
        if self.is_file() {
            self.backend
                .run_sql("PRAGMA wal_checkpoint(TRUNCATE)")
                .await;
        }
    }

    pub(super) fn is_file(&self) -> bool {
        self.backend.url.starts_with("sqlite:")
    }

    /// What was read so far: rows and index entries by the server, or pages of files by this
    /// process.
    pub(super) async fn meter(&self) -> u64 {
        if self.is_file() {
            let counters = std::fs::read_to_string("/proc/self/io").unwrap();
            let bytes = counters.lines().find_map(|it| it.strip_prefix("rchar: "));
            return bytes.unwrap().parse::<u64>().unwrap() / PAGE_BYTES;
        }
        let counters = "SHOW GLOBAL STATUS
            WHERE Variable_name LIKE 'Handler_read%' OR Variable_name = 'Handler_icp_attempts'";
        let counters = self.backend.database().query(counters).await.unwrap();
        let value = |counter: &Row| counter[1].as_ref().unwrap().parse::<u64>().unwrap();
        counters.iter().map(value).sum()
    }
}

fn recursive_numbers(rows: u64) -> String {
    format!(
        "(WITH RECURSIVE numbers (seq) AS (SELECT 1 UNION ALL SELECT seq + 1 FROM numbers LIMIT {rows}) \
         SELECT seq FROM numbers) AS counted"
    )
}

fn fill(rows: u64, numbers: &str) -> [AssertSqlSafe<String>; FILL.len()] {
    FILL.map(|sql| {
        let sql = sql.replace("$N", &rows.to_string());
        AssertSqlSafe(sql.replace("$SEQ", numbers).replace("$TIME", TIME))
    })
}
