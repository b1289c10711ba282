//! Database errors, classified by what the caller can do about them.

mod connecting;
mod echo;

use std::sync::Arc;

use sqlx::error::{DatabaseError, Error as Driver};
use sqlx::migrate::MigrateError;
use sqlx::mysql::MySqlDatabaseError;
use sqlx::sqlite::SqliteError;

use self::connecting::connection_problem;
use self::echo::{Redacted, without_login_or_database};
use crate::domain::code::Code;

/// Why a call failed. No message contains a user or a password.
///
/// Nothing has changed, except after [`StoreError::Unknown`].
#[derive(Debug, Clone, thiserror::Error)]
pub enum StoreError {
    /// The server does not respond, or cannot work now. Try again later.
    #[error("{}{}", problem(.0).unwrap_or("the database is unavailable"), file_access_advice(.0))]
    Unavailable(#[source] Arc<Driver>),
    /// The disk is full, or the part of it that the database may use.
    #[error("the database is full")]
    Full(#[source] Arc<Driver>),
    /// The database accepts no writes: it is a replica, or a file without write permission.
    #[error("the database is read-only{}", file_access_advice(.0))]
    ReadOnly(#[source] Arc<Driver>),
    /// The transaction conflicted with another one, or a statement took too long. It was rolled
    /// back, so you can try again. The source says which conflict it was.
    #[error("the transaction conflicted with another one")]
    Conflict(#[source] Option<Arc<Driver>>),
    /// Another transaction has applied a request with this id. This transaction was rolled back,
    /// and the log has the other one's result.
    #[error("another transaction has already applied one of the requests")]
    DuplicateRequest(#[source] Arc<Driver>),
    /// The response to COMMIT was lost. The change may have been made. Retry the request: it is
    /// applied only once.
    #[error("the response to the commit was lost, so the outcome is unknown; retry the request")]
    Unknown(#[source] Box<StoreError>),
    /// The server is too old.
    #[error("the database server is too old: it is version {found}; use {needed}")]
    TooOld {
        /// Its version.
        found: String,
        /// The versions that work.
        needed: &'static str,
    },
    /// The server has no database of that name.
    #[error("the database does not exist on its server; create it and migrate it first")]
    MissingDatabase(#[source] Arc<Driver>),
    /// A table or a column is missing: the database was never migrated, or by an older version.
    #[error("a table or a column is missing; migrate the database first, with `stock migrate`")]
    MissingTable(#[source] Arc<Driver>),
    /// The database was migrated by an older version, or a migration is unfinished.
    #[error("migration {missing} of the database is missing or unfinished; run `stock migrate`")]
    OlderSchema {
        /// The first migration that is missing.
        missing: u64,
    },
    /// The database was migrated by a newer version, in a way that this version cannot work with.
    #[error(
        "the database was migrated by a newer version, and its migration `{migration}` needs a newer `stock`"
    )]
    NewerSchema {
        /// The number and the name of the migration.
        migration: String,
    },
    /// The tables could not be brought up to date.
    #[error("the database could not be migrated")]
    Migration(#[source] Arc<MigrateError>),
    /// A row contains values that no version of this program writes.
    #[error("a row is damaged: {reason}")]
    Damaged {
        /// What is wrong with it.
        reason: String,
    },
    /// Any other error. A retry would fail again.
    #[error("{}", problem(.0).unwrap_or("the database rejected the statement"))]
    Other(#[source] Arc<Driver>),
    /// The URL's TLS settings cannot be used, for this reason.
    #[error("{0}")]
    Tls(String),
    /// The server speaks the protocol of MySQL, but is another product.
    #[error("the database server {found} is not supported; use {needed}")]
    Unsupported {
        /// Its version, with the name of the product.
        found: String,
        /// The servers that work.
        needed: &'static str,
    },
}

impl StoreError {
    /// The code of this error.
    #[must_use]
    pub fn code(&self) -> Code {
        match self {
            Self::Unavailable(_) => Code::StoreUnavailable,
            Self::Full(_) => Code::StoreFull,
            Self::ReadOnly(_) => Code::StoreReadOnly,
            Self::Conflict(_) | Self::DuplicateRequest(_) => Code::StoreConflict,
            Self::Unknown(_) => Code::OutcomeUnknown,
            Self::TooOld { .. } | Self::Unsupported { .. } => Code::StoreTooOld,
            Self::MissingDatabase(_)
            | Self::MissingTable(_)
            | Self::OlderSchema { .. }
            | Self::NewerSchema { .. }
            | Self::Migration(_) => Code::StoreSchema,
            Self::Damaged { .. } => Code::StoreDamaged,
            Self::Other(_) | Self::Tls(_) => Code::StoreError,
        }
    }

    /// Whether the database is down or busy, as opposed to a wrong login, certificate or path.
    pub(crate) fn is_outage(&self) -> bool {
        match self {
            Self::Unavailable(error) | Self::ReadOnly(error) => {
                problem(error).is_none() && file_access_advice(error).is_empty()
            }
            _ => self.code().status() == 503,
        }
    }

    /// The error for a server that has `read_only` set, but would let this user write.
    pub(super) fn read_only() -> Self {
        let reason = "the server is running with read_only = ON".to_owned();
        Self::ReadOnly(Arc::new(Driver::InvalidArgument(reason)))
    }

    /// Whether a statement took longer than it was allowed to. Unlike after other conflicts, its
    /// transaction continues.
    pub(super) fn is_statement_timeout(&self) -> bool {
        let Self::Conflict(Some(error)) = self else {
            return false;
        };
        mysql_error_number(error).is_some_and(|number| STATEMENT_TIMEOUT_ERRORS.contains(&number))
    }

    /// Whether a statement on MySQL or MariaDB timed out waiting for another session's lock.
    pub(crate) fn is_lock_timeout(&self) -> bool {
        matches!(self, Self::Conflict(Some(error)) if mysql_error_number(error) == Some(LOCK_TIMEOUT_ERROR))
    }

    /// Whether the database user lacks a privilege on a table or a column.
    pub(crate) fn is_missing_privilege(&self) -> bool {
        let Self::Other(error) = self else {
            return false;
        };
        mysql_error_number(error).is_some_and(|number| ACCESS_DENIED_ERRORS.contains(&number))
    }

    /// Whether the server or a proxy has closed the connection.
    pub(super) fn is_disconnect(&self) -> bool {
        let Self::Unavailable(error) = self else {
            return false;
        };
        match &**error {
            Driver::Io(error) => error.kind() != std::io::ErrorKind::TimedOut,
            // An error that the server has sent is a disconnect too, because a server may send its
            // reason, such as a shutdown, before it closes the connection.
            error => error.as_database_error().is_some(),
        }
    }

    /// Whether the statement failed because of a duplicate key.
    pub(super) fn is_unique_violation(&self) -> bool {
        let Self::Other(error) = self else {
            return false;
        };
        error
            .as_database_error()
            .is_some_and(DatabaseError::is_unique_violation)
    }
}

impl From<Driver> for StoreError {
    fn from(error: Driver) -> Self {
        let construct = match &error {
            Driver::Io(_)
            | Driver::Tls(_)
            | Driver::Protocol(_)
            | Driver::PoolTimedOut
            | Driver::PoolClosed
            | Driver::WorkerCrashed
            | Driver::BeginFailed => Self::Unavailable,
            Driver::Database(reported) => classify(reported.as_ref()),
            _ => Self::Other,
        };
        construct(Arc::new(without_login_or_database(error)))
    }
}

impl From<MigrateError> for StoreError {
    fn from(error: MigrateError) -> Self {
        match error {
            MigrateError::Execute(driver) | MigrateError::ExecuteMigration(driver, _) => {
                match Self::from(driver) {
                    Self::Other(driver) => {
                        Self::Migration(Arc::new(MigrateError::Source(Box::new(driver))))
                    }
                    classified => classified,
                }
            }
            _ => Self::Migration(Arc::new(error)),
        }
    }
}

/// Wraps a driver error in one of the [`StoreError`] variants.
type ErrorConstructor = fn(Arc<Driver>) -> StoreError;

/// The error numbers for an exceeded statement time limit, in MariaDB and MySQL respectively.
const STATEMENT_TIMEOUT_ERRORS: [u16; 2] = [1969, 3024];

/// `ER_LOCK_WAIT_TIMEOUT`, for rows and for tables.
const LOCK_TIMEOUT_ERROR: u16 = 1205;

/// `ER_TABLEACCESS_DENIED_ERROR` and `ER_COLUMNACCESS_DENIED_ERROR`.
const ACCESS_DENIED_ERRORS: [u16; 2] = [1142, 1143];

const SQLITE_READONLY: u32 = 8;
const SQLITE_CANTOPEN: u32 = 14;

/// What an operator has to fix if SQLite cannot write.
pub(crate) const SQLITE_ACCESS_ADVICE: &str =
    "this user must be able to write the SQLite file, its folder, and any -wal and -shm files";

fn problem(error: &Driver) -> Option<&'static str> {
    connection_problem(error, mysql_error_number(error))
}

/// Returns the advice, in parentheses, if SQLite cannot write or open its files.
fn file_access_advice(error: &Driver) -> String {
    let code = error.as_database_error().and_then(sqlite_result_code);
    match code.map(|code| code & 0xff) {
        Some(SQLITE_READONLY | SQLITE_CANTOPEN) => format!(" ({SQLITE_ACCESS_ADVICE})"),
        _ => String::new(),
    }
}

/// The extended result code, if the error comes from SQLite.
fn sqlite_result_code(reported: &(dyn DatabaseError + 'static)) -> Option<u32> {
    let code = reported.try_downcast_ref::<SqliteError>()?.code()?;
    code.parse().ok()
}

/// The server's error number, if the error comes from MySQL or MariaDB.
pub(super) fn mysql_error_number(error: &Driver) -> Option<u16> {
    let response = error.as_database_error()?;
    let original = response.try_downcast_ref().map(MySqlDatabaseError::number);
    original.or_else(|| Some(response.try_downcast_ref::<Redacted>()?.number))
}

fn classify(reported: &(dyn DatabaseError + 'static)) -> ErrorConstructor {
    if let Some(reported) = reported.try_downcast_ref::<MySqlDatabaseError>() {
        return classify_mysql(reported.number(), reported.message());
    }
    let code = sqlite_result_code(reported);
    classify_sqlite(code.unwrap_or(0), reported.message())
}

/// Classifies errors from MySQL, MariaDB, Galera and proxies by their number. Where a number has
/// several meanings, the message decides.
fn classify_mysql(number: u16, message: &str) -> ErrorConstructor {
    let says = |words: &[&str]| words.iter().any(|word| message.contains(word));
    match number {
        // These conflicts mean: record changed since last read, lock wait timeout, locks given up,
        // or deadlock.
        1020 | 1205 | 1206 | 1213 | 1689 | 3058 | 3572 => conflict_error,
        // These conflicts mean: temporary error, table definition changed, statement must be
        // prepared again, or rolled back by the cluster.
        1297 | 1412 | 1615 | 3101 => conflict_error,
        // Treat a missing savepoint as a conflict, because it shows that the server has rolled the
        // transaction back.
        1305 if says(&["SAVEPOINT"]) => conflict_error,
        number if STATEMENT_TIMEOUT_ERRORS.contains(&number) => conflict_error,
        1290 if says(&["read-only", "read_only"]) => StoreError::ReadOnly,
        // The transaction, the server, InnoDB or the schema is read-only.
        1792 | 1836 | 1874 | 3989 => StoreError::ReadOnly,
        // The write gate has failed. The server's message about an overflow would only confuse.
        1690 if says(&["read_only"]) => |_| StoreError::read_only(),
        1062 if says(&["product_stock_logs_request"]) => StoreError::DuplicateRequest,
        // Treat a duplicate primary key as a conflict, because two Galera nodes that both count in
        // steps of 1 can give two rows the same id.
        1062 if message.ends_with("PRIMARY'") => conflict_error,
        1046 | 1049 => StoreError::MissingDatabase,
        1054 | 1146 => StoreError::MissingTable,
        // The server has no space: disk full, error writing a file, table full, or undo log full.
        // Error 28 is "no space left on device".
        3 | 20 | 1021 | 1026 | 1114 | 3019 => StoreError::Full,
        1030 if says(&["error 28"]) => StoreError::Full,
        // The server is overloaded: out of memory or threads, too many connections, statements or
        // transactions, or a limit of the user.
        5 | 1037 | 1038 | 1040 | 1041 | 1135 | 1203 | 1226 | 1461 | 1637 => StoreError::Unavailable,
        // The server has ended the work: it is shutting down or offline, has killed the session or
        // the statement, or the session was idle for too long.
        1053 | 1077 | 1079 | 1080 | 1184 | 1317 | 1927 | 3032 | 3168 | 3169 | 4031 => {
            StoreError::Unavailable
        }
        // The network has failed between the client and the server, or between a proxy and the
        // server.
        1042 | 1043 | 1129 | 1152 | 1156..=1161 | 2002..=2006 | 2012 | 2013 | 2055 => {
            StoreError::Unavailable
        }
        // The cluster cannot work now: a Galera node is not ready or has failed during COMMIT, or
        // group replication rejects the transaction.
        1047 if says(&["WSREP", "wsrep"]) => StoreError::Unavailable,
        1180 | 3100 => StoreError::Unavailable,
        // ProxySQL cannot reach any server.
        9001 | 9002 | 9004 => StoreError::Unavailable,
        _ => StoreError::Other,
    }
}

/// Classifies SQLite errors by their primary result code, which is the low byte of the extended
/// code.
fn classify_sqlite(code: u32, message: &str) -> ErrorConstructor {
    match code & 0xff {
        // SQLITE_BUSY, SQLITE_LOCKED and SQLITE_PROTOCOL mean a conflict with another process.
        5 | 6 | 15 => conflict_error,
        SQLITE_READONLY => StoreError::ReadOnly,
        // SQLITE_NOMEM, SQLITE_IOERR and SQLITE_CANTOPEN mean that memory or the file is not
        // available now.
        7 | 10 | SQLITE_CANTOPEN => StoreError::Unavailable,
        // SQLITE_FULL means that the disk or the database is full.
        13 => StoreError::Full,
        // SQLITE_CONSTRAINT on the log's request id means that another transaction has applied the
        // request.
        19 if message.contains("product_stock_logs.request_id") => StoreError::DuplicateRequest,
        1 if message.starts_with("no such table") => StoreError::MissingTable,
        1 if message.starts_with("no such column") || message.contains("has no column") => {
            StoreError::MissingTable
        }
        _ => StoreError::Other,
    }
}

fn conflict_error(error: Arc<Driver>) -> StoreError {
    StoreError::Conflict(Some(error))
}

#[cfg(test)]
mod tests;
