//! A connection to a database of either kind.
//!
//! Each answer is awaited for a limited time. A connection that is dropped in the middle of a statement or a transaction is
//! closed, and the database rolls back. A pool would wait until it can be used again, which may never happen.

use std::time::Duration;

use futures_util::TryStreamExt as _;
use sqlx::mysql::{MySql, MySqlConnection, MySqlPool};
use sqlx::pool::PoolConnection;
use sqlx::query::Query;
use sqlx::sqlite::{Sqlite, SqlitePool};
use sqlx::{AssertSqlSafe, Database, Encode, Executor as _, Type};

use super::StoreError;
use super::literals::{append, filled, insert};
use super::refusals::Refusals;
use super::rows::{self, Row};
use super::statement::{Sql, Statement, Value};
use super::statements::{APPEND_ENTRIES, APPEND_GROUP, GROUP};
use super::timeout::{ANSWER_TIMEOUT, PING_TIMEOUT, within};
use crate::domain::log::LogEntry;

/// Takes SQLite's write lock at once. A transaction that reads first and writes later fails if another one wrote in between.
pub(super) const BEGIN_SQLITE: &str = "BEGIN IMMEDIATE";

/// How long a rollback is awaited. Then the connection is closed, which has the same effect.
const ROLLBACK_TIMEOUT: Duration = Duration::from_secs(1);

/// The connections for one purpose. They are made when they are needed.
#[derive(Debug)]
pub(super) enum Pool {
    MySql(MySqlPool, Refusals),
    Sqlite(SqlitePool),
}

impl Pool {
    /// A free connection.
    pub(super) async fn session(&self) -> Result<Session, StoreError> {
        // In boxes, because these futures are large, and every request would have room for them.
        let driver = match self {
            Self::MySql(pool, refusals) => {
                Driver::MySql(Box::pin(pool.acquire()).await?, refusals.clone())
            }
            Self::Sqlite(pool) => Driver::Sqlite(Box::pin(pool.acquire()).await?),
        };
        Ok(Session {
            driver,
            begins: false,
            is_reusable: false,
        })
    }

    pub(super) async fn close(&self) {
        match self {
            Self::MySql(pool, _) => pool.close().await,
            Self::Sqlite(pool) => pool.close().await,
        }
    }
}

#[derive(Debug)]
enum Driver {
    MySql(PoolConnection<MySql>, Refusals),
    Sqlite(PoolConnection<Sqlite>),
}

/// A connection of a pool. It is closed when it is dropped, unless it was given [`back`](Self::back).
#[derive(Debug)]
pub(super) struct Session {
    driver: Driver,
    /// Whether BEGIN travels with the next statement.
    begins: bool,
    is_reusable: bool,
}

impl Session {
    /// Begins a transaction that is going to write. MySQL and MariaDB hear of it with the first statement.
    ///
    /// SQLite may end a transaction by itself, for example when the disk is full. The driver counts transactions that it
    /// begins, and would refuse all later ones. So they begin and end as plain statements.
    pub(super) async fn begin(mut self) -> Result<Self, StoreError> {
        match &mut self.driver {
            Driver::MySql(..) => self.begins = true,
            Driver::Sqlite(connection) => {
                within(ANSWER_TIMEOUT, connection.execute(BEGIN_SQLITE)).await?;
            }
        }
        Ok(self)
    }

    /// All rows that a statement finds.
    pub(super) async fn all(&mut self, statement: Statement<'_>) -> Result<Vec<Row>, StoreError> {
        let begins = std::mem::take(&mut self.begins);
        let Statement { sql, values } = &statement;
        let found = match &mut self.driver {
            Driver::MySql(connection, _) => {
                let rows = if begins {
                    let text = AssertSqlSafe(format!("BEGIN;{}", filled(&statement)));
                    within(ANSWER_TIMEOUT, connection.fetch_all(text)).await
                } else {
                    within(
                        ANSWER_TIMEOUT,
                        bound(sql.mysql, values).fetch_all(&mut **connection),
                    )
                    .await
                };
                rows.map(|rows| rows.into_iter().map(Row::MySql).collect())
            }
            Driver::Sqlite(connection) => {
                let rows = within(
                    ANSWER_TIMEOUT,
                    bound(sql.sqlite, values).fetch_all(&mut **connection),
                )
                .await;
                rows.map(|rows| rows.into_iter().map(Row::Sqlite).collect())
            }
        };
        found.map_err(|error| self.failed(error))
    }

    /// The row of a statement that always finds one.
    pub(super) async fn one(&mut self, statement: Statement<'_>) -> Result<Row, StoreError> {
        let row = self.all(statement).await?.pop();
        Ok(row.ok_or(sqlx::Error::RowNotFound)?)
    }

    /// All rows that a text finds, outside of a transaction. It is not prepared, and must contain no input of a user.
    pub(super) async fn text(&mut self, text: String) -> Result<Vec<Row>, StoreError> {
        let text = AssertSqlSafe(text);
        let found = match &mut self.driver {
            Driver::MySql(connection, _) => within(ANSWER_TIMEOUT, connection.fetch_all(text))
                .await
                .map(|rows| rows.into_iter().map(Row::MySql).collect()),
            Driver::Sqlite(connection) => within(ANSWER_TIMEOUT, connection.fetch_all(text))
                .await
                .map(|rows| rows.into_iter().map(Row::Sqlite).collect()),
        };
        found.map_err(|error| self.failed(error))
    }

    /// Executes a statement. Returns how many rows it has found.
    pub(super) async fn execute(&mut self, statement: Statement<'_>) -> Result<u64, StoreError> {
        let begins = std::mem::take(&mut self.begins);
        let Statement { sql, values } = &statement;
        let found = match &mut self.driver {
            Driver::MySql(connection, _) if begins => {
                texts(connection, begins, &[filled(&statement)]).await.1
            }
            Driver::MySql(connection, _) => {
                let done = within(
                    ANSWER_TIMEOUT,
                    bound(sql.mysql, values).execute(&mut **connection),
                )
                .await;
                done.map(|done| done.rows_affected())
            }
            Driver::Sqlite(connection) => {
                let done = within(
                    ANSWER_TIMEOUT,
                    bound(sql.sqlite, values).execute(&mut **connection),
                )
                .await;
                done.map(|done| done.rows_affected())
            }
        };
        found.map_err(|error| self.failed(error))
    }

    /// Adds entries to the log. Returns how many it has added.
    pub(super) async fn append(&mut self, entries: &[LogEntry]) -> Result<u64, StoreError> {
        if let Driver::Sqlite(_) = self.driver {
            return self
                .execute(
                    Statement::new(&APPEND_ENTRIES, []).rows(entries.iter().map(rows::of_entry)),
                )
                .await;
        }
        let (groups, rest) = entries.as_chunks::<GROUP>();
        let mut added = 0;
        for group in groups {
            added += self
                .execute(Statement::new(
                    &APPEND_GROUP,
                    group.iter().flat_map(rows::of_entry),
                ))
                .await?;
        }
        if let Driver::MySql(connection, _) = &mut self.driver
            && !rest.is_empty()
        {
            let begins = std::mem::take(&mut self.begins);
            added += texts(connection, begins, &[append(rest)])
                .await
                .1
                .map_err(|error| self.failed(error))?;
        }
        Ok(added)
    }

    /// Inserts rows, and returns their number. MySQL's text ends with `VALUES`, and SQLite's takes the rows as JSON.
    pub(super) async fn insert(
        &mut self,
        sql: &'static Sql,
        rows: &[Vec<Value<'_>>],
    ) -> Result<u64, StoreError> {
        let Driver::MySql(connection, _) = &mut self.driver else {
            return self.execute(Statement::new(sql, []).rows(rows)).await;
        };
        let begins = std::mem::take(&mut self.begins);
        let (_, added) = texts(connection, begins, &[insert(sql.mysql, rows.iter())]).await;
        added.map_err(|error| self.failed(error))
    }

    /// Executes a statement and adds entries to the log, if possible in one round trip. Returns how many rows the statement
    /// has found, and how many entries were added. If it has found none, entries may be missing.
    pub(super) async fn execute_logged(
        &mut self,
        statement: Statement<'_>,
        entries: &[LogEntry],
    ) -> Result<(u64, u64), StoreError> {
        let (Driver::MySql(connection, _), ..GROUP) = (&mut self.driver, entries.len()) else {
            return match self.execute(statement).await? {
                0 => Ok((0, 0)),
                found => Ok((found, self.append(entries).await?)),
            };
        };
        let begins = std::mem::take(&mut self.begins);
        match texts(connection, begins, &[filled(&statement), append(entries)]).await {
            // Another writer has changed the row. An error because of its log entry says no more.
            (Some(0), _) => Ok((0, 0)),
            (found, added) => Ok((
                found.unwrap_or_default(),
                added.map_err(|error| self.failed(error))?,
            )),
        }
    }

    /// Ends the transaction that [`begin`](Self::begin) began.
    pub(super) async fn commit(self) -> Result<(), StoreError> {
        self.end("COMMIT", ANSWER_TIMEOUT).await
    }

    /// Undoes the transaction that [`begin`](Self::begin) began.
    pub(super) async fn rollback(self) -> Result<(), StoreError> {
        self.end("ROLLBACK", ROLLBACK_TIMEOUT).await
    }

    async fn end(mut self, word: &'static str, limit: Duration) -> Result<(), StoreError> {
        let ended = match &mut self.driver {
            // The server has not heard of it.
            Driver::MySql(..) if self.begins => Ok(()),
            Driver::MySql(connection, _) => within(limit, connection.execute(word)).await.map(drop),
            Driver::Sqlite(connection) => within(limit, connection.execute(word)).await.map(drop),
        };
        ended.map_err(|error| self.failed(error))?;
        self.back();
        Ok(())
    }

    /// Gives the connection back to its pool. No transaction is open, and no statement under way.
    pub(super) fn back(mut self) {
        self.is_reusable = true;
        if let Driver::MySql(connection, _) = &mut self.driver {
            // The driver pings the connection first. Without a limit, a silent one would keep its place for good.
            tokio::spawn(tokio::time::timeout(
                PING_TIMEOUT,
                connection.return_to_pool(),
            ));
        }
    }

    fn failed(&self, error: sqlx::Error) -> StoreError {
        let error = StoreError::from(error);
        if let Driver::MySql(_, refusals) = &self.driver {
            refusals.note(&error);
        }
        error
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        if !self.is_reusable {
            match &mut self.driver {
                Driver::MySql(connection, _) => connection.close_on_drop(),
                Driver::Sqlite(connection) => connection.close_on_drop(),
            }
        }
    }
}

/// Executes texts in one round trip, up to the first that fails. Returns how many rows the first and the last one have
/// found.
async fn texts(
    connection: &mut MySqlConnection,
    begins: bool,
    texts: &[String],
) -> (Option<u64>, Result<u64, sqlx::Error>) {
    let text = if begins {
        format!("BEGIN;{}", texts.join(";"))
    } else {
        texts.join(";")
    };
    let mut found = Vec::with_capacity(1 + texts.len());
    let executed = within(ANSWER_TIMEOUT, async {
        let mut answers = connection.execute_many(AssertSqlSafe(text));
        while let Some(answer) = answers.try_next().await? {
            found.push(answer.rows_affected());
        }
        Ok(())
    });
    let executed = executed.await;
    let found = found.get(usize::from(begins)..).unwrap_or_default();
    (
        found.first().copied(),
        executed.map(|()| found.last().copied().unwrap_or_default()),
    )
}

/// A statement that the connection prepares once.
fn bound<D: Database>(text: &'static str, values: &[Value<'_>]) -> Query<'static, D, D::Arguments>
where
    Option<i64>: for<'t> Encode<'t, D> + Type<D>,
    for<'t> Option<&'t str>: Encode<'t, D> + Type<D>,
{
    values
        .iter()
        .fold(sqlx::query(text), |query, value| match value {
            // All numbers are below 2^63.
            Value::Number(number) => {
                query.bind(number.map(|number| i64::try_from(number).unwrap_or(i64::MAX)))
            }
            Value::Text(text) => query.bind(text.as_deref()),
        })
}
