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
        match self {
            Self::Sqlite(sqlite) => Some(query.fetch_all(sqlite).await.expect(sql).pop()?.get(0)),
            Self::MySql(mysql) => Some(query.fetch_all(mysql).await.expect(sql).pop()?.get(0)),
        }
    }
}

/// A holder that adds its deposit to the state that it has read.
#[derive(Debug, Clone, Copy)]
pub(super) struct Holder<'a> {
    /// A statement on each line, whose comment says when to run it and whether to commit.
    pub(super) recipe: &'a str,
    pub(super) deposit: i64,
    /// Without autocommit, the driver opens a transaction before a statement if none is open.
    pub(super) has_autocommit: bool,
}

/// One pass through the recipe, under one lease.
pub(super) struct Attempt<'a> {
    holder: Holder<'a>,
    id: usize,
    token: i64,
    lines_left: Vec<&'a str>,
    state_read: i64,
    is_in_transaction: bool,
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
            is_in_transaction: false,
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
        let (statement, comment) = self.lines_left.pop().unwrap().split_once(';').unwrap();
        let is_skipped = self.holder.deposit == 0 && comment.contains("only if :new differs");
        if !self.is_accepted || is_skipped {
            return;
        }
        if !self.holder.has_autocommit && !self.is_in_transaction {
            primary.write("BEGIN").await;
            self.is_in_transaction = true;
        }
        let sql = statement
            .replace(":id", &self.id.to_string())
            .replace(":token", &self.token.to_string())
            .replace(":new", &(self.state_read + self.holder.deposit).to_string());
        if sql.starts_with("SELECT") {
            let state = replica.unwrap_or(primary).read(&sql).await;
            self.is_accepted = state.is_some();
            self.state_read = state.unwrap_or_default();
        } else {
            self.is_accepted = primary.write(&sql).await == 1;
        }
        if !self.is_accepted {
            self.end_transaction(primary, "ROLLBACK").await;
        } else if comment.contains("commit") || self.lines_left.is_empty() {
            self.end_transaction(primary, "COMMIT").await;
        }
    }

    async fn end_transaction(&mut self, primary: &mut Connection, statement: &str) {
        if std::mem::take(&mut self.is_in_transaction) {
            primary.write(statement).await;
        }
    }
}
