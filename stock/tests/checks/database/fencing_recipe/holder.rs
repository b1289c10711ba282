//! A program that follows a fencing recipe literally, one statement at a time.

use sqlx::mysql::MySqlConnectOptions;
use sqlx::{
    AssertSqlSafe, ConnectOptions as _, Connection as _, MySqlConnection, Row as _,
    SqliteConnection,
};

/// A connection on which a statement fails if it has to wait for another connection.
pub(super) enum Connection {
    Sqlite(SqliteConnection),
    MySql(MySqlConnection),
}

impl Connection {
    pub(super) async fn open(url: &str) -> Self {
        let (mut connection, no_waiting) = if url.starts_with("sqlite:") {
            let connection = SqliteConnection::connect(url).await.unwrap();
            (Self::Sqlite(connection), "PRAGMA busy_timeout = 0")
        } else {
            // Count only the rows that change, as PyMySQL and the command-line client do.
            let options = url.parse::<MySqlConnectOptions>().unwrap();
            let connection = options.found_rows(false).connect().await.unwrap();
            (Self::MySql(connection), "SET innodb_lock_wait_timeout = 1")
        };
        connection.write(no_waiting).await;
        connection
    }

    /// Returns how many rows the database reports.
    pub(super) async fn write(&mut self, sql: &str) -> u64 {
        let query = sqlx::raw_sql(AssertSqlSafe(sql));
        match self {
            Self::Sqlite(sqlite) => query.execute(sqlite).await.expect(sql).rows_affected(),
            Self::MySql(mysql) => query.execute(mysql).await.expect(sql).rows_affected(),
        }
    }

    pub(super) async fn read(&mut self, sql: &str) -> Option<i64> {
        let query = sqlx::raw_sql(AssertSqlSafe(sql));
        // Read as text, because sqlx needs another crate to decode a `DECIMAL`.
        let text: String = match self {
            Self::Sqlite(sqlite) => {
                let mut rows = query.fetch_all(sqlite).await.expect(sql);
                rows.pop()?.get_unchecked(0)
            }
            Self::MySql(mysql) => {
                let mut rows = query.fetch_all(mysql).await.expect(sql);
                rows.pop()?.get_unchecked(0)
            }
        };
        Some(text.parse().expect(sql))
    }

    pub(super) async fn refunded(&mut self, id: usize) -> i64 {
        let sum = format!("SELECT COALESCE(SUM(amount), 0) FROM refunds WHERE order_id = {id}");
        self.read(&sum).await.unwrap()
    }
}

/// An order's price covers one refund, but not two.
const PRICE: i64 = 100;
pub(super) const REFUND: i64 = 60;

/// What a holder does with the state that it has read.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Change {
    Deposit(i64),
    /// Adds a quarter, which the column rounds away.
    RoundedAway,
    /// Keeps the state, and inserts a refund if the price still covers it.
    Refund,
}

impl Change {
    /// How much the stored state grows.
    pub(super) fn deposit(self) -> i64 {
        match self {
            Self::Deposit(amount) => amount,
            Self::RoundedAway | Self::Refund => 0,
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Holder<'a> {
    /// A statement on each line.
    pub(super) recipe: &'a str,
    pub(super) change: Change,
}

/// One pass through the recipe, under one lease.
pub(super) struct Attempt<'a> {
    holder: Holder<'a>,
    id: usize,
    token: i64,
    lines_left: Vec<&'a str>,
    state_read: i64,
    refunds_read: i64,
    /// Whether each statement so far has found its row.
    pub(super) is_accepted: bool,
}

impl<'a> Attempt<'a> {
    pub(super) fn new(holder: Holder<'a>, id: usize, token: i64) -> Self {
        Self {
            holder,
            id,
            token,
            lines_left: holder.recipe.lines().rev().collect(),
            state_read: 0,
            refunds_read: 0,
            is_accepted: true,
        }
    }

    /// Runs the next statement, unless one has missed. A `SELECT` goes to `replica` if there is
    /// one.
    pub(super) async fn step(
        &mut self,
        primary: &mut Connection,
        replica: Option<&mut Connection>,
    ) {
        let (statement, _comment) = self.lines_left.pop().unwrap().split_once(';').unwrap();
        if !self.is_accepted {
            return;
        }
        let mut new = (self.state_read + self.holder.change.deposit()).to_string();
        if self.holder.change == Change::RoundedAway {
            new += ".25";
        }
        let sql = statement
            .replace(":id", &self.id.to_string())
            .replace(":token", &self.token.to_string())
            .replace(":new", &new);
        if sql.starts_with("SELECT") {
            let state = replica.unwrap_or(primary).read(&sql).await;
            self.is_accepted = state.is_some();
            self.state_read = state.unwrap_or_default();
            self.refunds_read = primary.refunded(self.id).await;
        } else if statement.contains(":new") {
            primary.write("BEGIN").await;
            self.insert_refund_if_due(primary).await;
            self.is_accepted = primary.write(&sql).await == 1;
            let end = if self.is_accepted {
                "COMMIT"
            } else {
                "ROLLBACK"
            };
            primary.write(end).await;
        } else {
            self.is_accepted = primary.write(&sql).await == 1;
        }
    }

    async fn insert_refund_if_due(&self, primary: &mut Connection) {
        if self.holder.change == Change::Refund && self.refunds_read + REFUND <= PRICE {
            let insert = format!("INSERT INTO refunds VALUES ({}, {REFUND})", self.id);
            primary.write(&insert).await;
        }
    }
}
