//! A connection to a database of either kind.
//!
//! Every response has a timeout. A connection that is dropped in the middle of a statement or a
//! transaction is closed, which makes the database roll back. If it went back to the pool, the pool
//! would wait for it to become usable again, which may never happen.
//!
//! On MySQL and MariaDB, every write is part of a transaction. The transaction passes
//! [`FAIL_IF_READ_ONLY`] when it begins and again when it commits, in round trips that it needs
//! anyway. If the caller has begun none, any statement but a `SELECT` gets a transaction of its
//! own. Changes to the schema commit by themselves, so they pass the gate only before they run.

mod exchange;

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures_util::future::OptionFuture;
use sqlx::Executor as _;
use sqlx::mysql::{MySql, MySqlConnection};
use sqlx::pool::PoolConnection;
use sqlx::sqlite::Sqlite;

pub(in crate::store) use self::exchange::Response;
use super::commits::CommitTracker;
use super::mysql::{Connections, FAIL_IF_READ_ONLY};
use super::row::Row;
use super::statement::{Sql, Statement, micros};
use super::{DATABASE_RESPONSE_TIMEOUT, PING_TIMEOUT, literals, sqlite, with_timeout};
use crate::store::StoreError;

/// Begins a transaction on MySQL and MariaDB. The savepoint reveals a rollback by the server, which
/// deletes it.
const BEGIN_WITH_SAVEPOINT: &str = "BEGIN;SAVEPOINT begun";

/// The database's clock.
const SELECT_NOW: Sql = Sql {
    mysql: concat!("SELECT ", micros!(mysql, "UTC_TIMESTAMP(6)"), " AS micros"),
    sqlite: concat!("SELECT ", micros!(sqlite, "'now'"), " AS micros"),
};

/// Commits only the transaction that [`BEGIN_WITH_SAVEPOINT`] began. A server can roll one back
/// without an error, as MariaDB does in a Galera cluster. The later statements then belong to a new
/// transaction, which must not commit.
const COMMIT_IF_SAVEPOINT_EXISTS: &str = "RELEASE SAVEPOINT begun;COMMIT";

/// How long to wait for a rollback. After that the connection is closed, which also rolls back.
const ROLLBACK_TIMEOUT: Duration = Duration::from_secs(1);

/// A transaction that waits this long for a response may be stuck behind a hanging commit.
const SLOW_RESPONSE_THRESHOLD: Duration = Duration::from_millis(500);

/// A statement that reads the database's clock.
pub(in crate::store) fn select_database_time() -> Statement<'static> {
    Statement::new(&SELECT_NOW, [])
}

/// Reads the result of [`select_database_time`].
pub(in crate::store) fn parse_database_time(row: &Row) -> Result<SystemTime, StoreError> {
    Ok(UNIX_EPOCH + Duration::from_micros(row.unsigned("micros")?))
}

#[derive(Debug)]
enum PooledConnection {
    MySql(PoolConnection<MySql>, Connections),
    Sqlite(PoolConnection<Sqlite>),
}

/// A pooled connection. Dropping it closes the connection, unless
/// [`return_to_pool`](Self::return_to_pool) was called.
#[derive(Debug)]
pub(in crate::store) struct Session {
    driver: PooledConnection,
    is_transaction: bool,
    /// Whether the transaction fails on a read-only server.
    needs_writable_server: bool,
    /// Whether the server has received a statement yet. On MySQL and MariaDB, BEGIN is sent
    /// together with the first one.
    has_sent_statement: bool,
    is_reusable: bool,
    commits: CommitTracker,
    writes_log_entry: bool,
}

impl Session {
    pub(super) fn mysql(
        connection: PoolConnection<MySql>,
        server: Connections,
        commits: CommitTracker,
    ) -> Self {
        Self::new(PooledConnection::MySql(connection, server), commits)
    }

    pub(super) fn sqlite(connection: PoolConnection<Sqlite>, commits: CommitTracker) -> Self {
        Self::new(PooledConnection::Sqlite(connection), commits)
    }

    fn new(driver: PooledConnection, commits: CommitTracker) -> Self {
        Self {
            driver,
            is_transaction: false,
            needs_writable_server: true,
            has_sent_statement: false,
            is_reusable: false,
            commits,
            writes_log_entry: false,
        }
    }

    /// Begins a transaction that is going to write.
    ///
    /// SQLite may end a transaction by itself, for example when the disk is full. The driver counts
    /// the transactions that it begins, so it would then reject all later ones. To avoid that,
    /// BEGIN and COMMIT are sent as plain statements.
    pub(in crate::store) async fn begin(mut self) -> Result<Self, StoreError> {
        self.is_transaction = true;
        if let PooledConnection::Sqlite(connection) = &mut self.driver {
            let begin = connection.execute(sqlite::BEGIN_IMMEDIATE);
            let begun = with_timeout(DATABASE_RESPONSE_TIMEOUT, begin).await;
            begun
                .map_err(StoreError::from)
                .inspect_err(|error| self.note_error(error))?;
        }
        Ok(self)
    }

    /// Lets the transaction run on a read-only server. This is for transactions that lock rows only
    /// to read them, which an administrator may do there.
    pub(in crate::store) fn allow_read_only_server(mut self) -> Self {
        self.needs_writable_server = false;
        self
    }

    /// Runs statements in order, stopping at the first that fails. In a transaction, they share a
    /// round trip.
    ///
    /// The first statement of a session must be safe to retry: it is sent again if the server has
    /// closed the connection.
    pub(in crate::store) async fn run(
        &mut self,
        statements: &[Statement<'_>],
    ) -> Result<Vec<Response>, StoreError> {
        if statements.is_empty() {
            return Ok(Vec::new());
        }
        let watch = self.round_trip_watch();
        let responses = watch.await_response(self.send_with_retry(statements)).await;
        responses.inspect_err(|error| self.note_error(error))
    }

    async fn send_with_retry(
        &mut self,
        statements: &[Statement<'_>],
    ) -> Result<Vec<Response>, StoreError> {
        let is_first = !std::mem::replace(&mut self.has_sent_statement, true);
        let mut responses = self.send(statements, is_first).await;
        if let PooledConnection::MySql(connection, server) = &mut self.driver
            && is_first
            && responses.as_ref().is_err_and(StoreError::is_disconnect)
        {
            **connection = Box::pin(server.open_replacement()).await?;
            responses = self.send(statements, is_first).await;
        }
        responses
    }

    async fn send(
        &mut self,
        statements: &[Statement<'_>],
        is_first: bool,
    ) -> Result<Vec<Response>, StoreError> {
        match &mut self.driver {
            PooledConnection::MySql(connection, _) if self.is_transaction => {
                let prelude = is_first.then(|| {
                    if self.needs_writable_server {
                        format!("{BEGIN_WITH_SAVEPOINT};{FAIL_IF_READ_ONLY}")
                    } else {
                        BEGIN_WITH_SAVEPOINT.to_owned()
                    }
                });
                exchange::send_inlined(connection, prelude.as_deref(), statements, None).await
            }
            PooledConnection::MySql(connection, _)
                if !statements.iter().all(Statement::is_select) =>
            {
                write_and_commit(connection, statements).await
            }
            PooledConnection::MySql(connection, _) => {
                exchange::send_prepared_mysql(connection, statements).await
            }
            PooledConnection::Sqlite(connection) => {
                exchange::send_prepared_sqlite(connection, statements).await
            }
        }
    }

    /// Runs a query, and returns all its rows.
    pub(in crate::store) async fn fetch_all(
        &mut self,
        statement: Statement<'_>,
    ) -> Result<Vec<Row>, StoreError> {
        Ok(self.run(&[statement]).await?.pop().unwrap_or_default().rows)
    }

    /// Runs a query that always returns a row, and returns that row.
    pub(in crate::store) async fn fetch_one(
        &mut self,
        statement: Statement<'_>,
    ) -> Result<Row, StoreError> {
        let row = self.fetch_all(statement).await?.pop();
        Ok(row.ok_or(sqlx::Error::RowNotFound)?)
    }

    /// Executes a statement. Returns the number of rows it matched.
    pub(in crate::store) async fn execute(
        &mut self,
        statement: Statement<'_>,
    ) -> Result<u64, StoreError> {
        Ok(self
            .run(&[statement])
            .await?
            .pop()
            .unwrap_or_default()
            .written)
    }

    /// The current time on the database's clock.
    pub(in crate::store) async fn database_time(&mut self) -> Result<SystemTime, StoreError> {
        parse_database_time(&self.fetch_one(select_database_time()).await?)
    }

    /// Runs raw SQL outside a transaction, and returns all its rows. The SQL is not prepared, so it
    /// must not contain user input.
    ///
    /// NOTE: SQL that writes must start with [`FAIL_IF_READ_ONLY`].
    pub(in crate::store) async fn fetch_raw(
        &mut self,
        text: String,
    ) -> Result<Vec<Row>, StoreError> {
        self.has_sent_statement = true;
        let text = sqlx::AssertSqlSafe(text);
        let watch = self.round_trip_watch();
        let found = async {
            Ok(match &mut self.driver {
                PooledConnection::MySql(connection, _) => {
                    let rows =
                        with_timeout(DATABASE_RESPONSE_TIMEOUT, connection.fetch_all(text)).await?;
                    rows.into_iter().map(Row::MySql).collect()
                }
                PooledConnection::Sqlite(connection) => {
                    let rows =
                        with_timeout(DATABASE_RESPONSE_TIMEOUT, connection.fetch_all(text)).await?;
                    rows.into_iter().map(Row::Sqlite).collect()
                }
            })
        };
        let found = watch.await_response(found).await;
        found.inspect_err(|error| self.note_error(error))
    }

    /// Runs a query on MySQL or MariaDB that also sees uncommitted rows. Use this only outside a
    /// transaction.
    pub(in crate::store) async fn fetch_including_uncommitted(
        &mut self,
        statement: &Statement<'_>,
    ) -> Result<Vec<Row>, StoreError> {
        // Lower the isolation level without restoring it, because it applies only to the next
        // statement.
        let level = "SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED";
        self.fetch_raw(format!("{level};{}", literals::inline_values(statement)))
            .await
    }

    /// Notes that this transaction writes a log entry. Only then does its commit show that commits
    /// finish, and that the disk has space.
    pub(in crate::store) fn note_log_entry(&mut self) {
        self.writes_log_entry = true;
    }

    /// Ends the transaction that [`begin`](Self::begin) began.
    pub(in crate::store) async fn commit(self) -> Result<(), StoreError> {
        self.run_and_commit(&[]).await
    }

    /// Runs statements, and commits unless one of them fails. On MySQL and MariaDB that is one
    /// round trip.
    pub(in crate::store) async fn run_and_commit(
        mut self,
        statements: &[Statement<'_>],
    ) -> Result<(), StoreError> {
        let text = if matches!(self.driver, PooledConnection::MySql(..)) {
            let texts = statements.iter().map(literals::inline_values);
            Vec::from_iter(
                texts.chain([FAIL_IF_READ_ONLY, COMMIT_IF_SAVEPOINT_EXISTS].map(str::to_owned)),
            )
            .join(";")
        } else {
            self.run(statements).await?;
            "COMMIT".to_owned()
        };
        let commits = self.commits.clone();
        let writes_log_entry = self.writes_log_entry;
        self.end_transaction(text, DATABASE_RESPONSE_TIMEOUT)
            .await?;
        if writes_log_entry {
            commits.note_commit();
        }
        Ok(())
    }

    /// Undoes the transaction that [`begin`](Self::begin) began.
    pub(in crate::store) async fn rollback(self) -> Result<(), StoreError> {
        self.end_transaction("ROLLBACK".to_owned(), ROLLBACK_TIMEOUT)
            .await
    }

    async fn end_transaction(mut self, text: String, limit: Duration) -> Result<(), StoreError> {
        let text = sqlx::AssertSqlSafe(text);
        let watch = self.round_trip_watch();
        let ended = async {
            match &mut self.driver {
                // Send nothing if the transaction has run no statement, because the server does not
                // know of it yet.
                PooledConnection::MySql(..) if !self.has_sent_statement => {}
                PooledConnection::MySql(connection, _) => {
                    with_timeout(limit, connection.execute(text)).await?;
                }
                PooledConnection::Sqlite(connection) => {
                    with_timeout(limit, connection.execute(text)).await?;
                }
            }
            Ok(())
        };
        let ended = watch.await_response(ended).await;
        ended.inspect_err(|error| self.note_error(error))?;
        self.return_to_pool();
        Ok(())
    }

    /// Returns the connection to its pool. No transaction may be open, and no statement in flight.
    pub(in crate::store) fn return_to_pool(mut self) {
        self.is_reusable = true;
        if let PooledConnection::MySql(connection, _) = &mut self.driver {
            // sqlx pings a connection when it goes back to the pool, and that ping has no timeout.
            // Add one, because a connection that does not respond would otherwise occupy its place
            // in the pool forever.
            tokio::spawn(tokio::time::timeout(
                PING_TIMEOUT,
                connection.return_to_pool(),
            ));
        }
    }

    fn round_trip_watch(&self) -> RoundTripWatch<impl Future<Output = StoreError> + use<>> {
        match &self.driver {
            PooledConnection::MySql(_, server) => RoundTripWatch {
                abandoned: Some(server.wait_until_abandoned()),
                commits: self.is_transaction.then(|| self.commits.clone()),
            },
            PooledConnection::Sqlite(_) => RoundTripWatch {
                abandoned: None,
                commits: None,
            },
        }
    }

    fn note_error(&self, error: &StoreError) {
        if let PooledConnection::MySql(_, server) = &self.driver {
            server.last_rejection.note_if_rejection(error);
        }
        if self.is_transaction && matches!(error, StoreError::Full(_)) {
            self.commits.note_disk_full();
        }
        if matches!(error, StoreError::ReadOnly(_)) {
            self.commits.note_read_only();
        }
    }
}

/// Monitors one round trip for a slow response or an abandoned host. On SQLite, both fields are
/// `None`.
struct RoundTripWatch<A> {
    /// Resolves when the instance gives up the host of the connection.
    abandoned: Option<A>,
    /// The tracker to notify if the response is slow. `None` outside a transaction.
    commits: Option<CommitTracker>,
}

impl<A: Future<Output = StoreError>> RoundTripWatch<A> {
    /// Awaits a response, unless the host is abandoned first. Nothing is sent to an abandoned host.
    async fn await_response<T>(
        self,
        response: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let report_delay = async {
            if let Some(commits) = self.commits {
                tokio::time::sleep(SLOW_RESPONSE_THRESHOLD).await;
                commits.note_slow_transaction();
            }
            std::future::pending().await
        };
        tokio::select! {
            biased;
            Some(error) = OptionFuture::from(self.abandoned) => Err(error),
            response = response => response,
            never = report_delay => never,
        }
    }
}

/// Runs a whole transaction in one round trip. A statement that commits by itself would not be
/// safe: it can pass the gate, and then wait for a lock while the server turns read-only.
async fn write_and_commit(
    connection: &mut MySqlConnection,
    statements: &[Statement<'_>],
) -> Result<Vec<Response>, StoreError> {
    let begin = format!("{BEGIN_WITH_SAVEPOINT};{FAIL_IF_READ_ONLY}");
    let commit = format!("{FAIL_IF_READ_ONLY};{COMMIT_IF_SAVEPOINT_EXISTS}");
    let responses =
        exchange::send_inlined(connection, Some(&begin), statements, Some(commit)).await;
    // The caller may keep using a connection that still responds.
    if !matches!(responses, Ok(_) | Err(StoreError::Unavailable(_))) {
        with_timeout(ROLLBACK_TIMEOUT, connection.execute("ROLLBACK")).await?;
    }
    responses
}

impl Drop for Session {
    fn drop(&mut self) {
        if !self.is_reusable {
            match &mut self.driver {
                PooledConnection::MySql(connection, _) => connection.close_on_drop(),
                PooledConnection::Sqlite(connection) => connection.close_on_drop(),
            }
        }
    }
}
