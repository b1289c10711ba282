//! The time limits of the write path that depend on each other. The assertions at the end spell out
//! those dependencies.

use std::time::Duration;

/// The default TTL of a lease. The database server closes a session that has been idle for one
/// second longer than this, which frees the rows of a frozen instance. `STOCK_LOCK_TTL` does not
/// change that timeout, because other instances wait only for a frozen instance's rows, never for
/// its leases.
pub const DEFAULT_LEASE_TTL: Duration = Duration::from_secs(10);

/// The short and the medium wait for row locks, in milliseconds. They are literals so that
/// `concat!` can put them into SQL text.
macro_rules! row_wait_millis {
    (short) => {
        300
    };
    (medium) => {
        900
    };
}

/// Expands to the start of a `SELECT` that has one of these waits as its time limit. MariaDB reads
/// the first comment, and MySQL the second.
macro_rules! select_within {
    ($wait:ident) => {
        concat!(
            "/*M! SET STATEMENT max_statement_time = ",
            $crate::timing::row_wait_millis!($wait),
            "e-3 FOR */ ",
            "SELECT /*+ MAX_EXECUTION_TIME(",
            $crate::timing::row_wait_millis!($wait),
            ") */ "
        )
    };
}

pub(crate) use {row_wait_millis, select_within};

/// How long a shared transaction waits for locked rows before it continues with just the free ones.
const SHORT_ROW_LOCK_WAIT: Duration = Duration::from_millis(row_wait_millis!(short));

/// How long a transaction waits for rows that were locked at the first attempt, by transactions
/// that still make progress.
const MEDIUM_ROW_LOCK_WAIT: Duration = Duration::from_millis(row_wait_millis!(medium));

/// `innodb_lock_wait_timeout` for shared transactions. MySQL accepts no shorter time.
pub(crate) const SHARED_TRANSACTION_ROW_LOCK_TIMEOUT: Duration = Duration::from_secs(1);

/// `innodb_lock_wait_timeout` if each request has its own transaction, so that many transactions
/// queue for a row. All sessions also use it as `lock_wait_timeout`, which limits the wait for a
/// backup or an `ALTER TABLE`.
pub(crate) const OWN_TRANSACTION_ROW_LOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the store waits for the database to respond before it closes the connection.
pub(crate) const DATABASE_RESPONSE_TIMEOUT: Duration = Duration::from_secs(8);

/// How long a forwarded request waits for a record's lease. All requests of a message share one
/// response, so a longer wait would delay requests for other records. The sender gets the request
/// back, and waits for the lease itself.
pub(crate) const FORWARDED_LEASE_WAIT_TIMEOUT: Duration = Duration::from_millis(100);

/// How long a forwarded request may wait for its transaction before it is returned to the sender.
pub(crate) const FORWARDED_QUEUE_TIMEOUT: Duration = Duration::from_millis(600);

/// How long a sender waits for the writer before it raises the forwarding fence and commits its own
/// requests.
pub(crate) const WRITER_RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// How often an instance with busy records asks the lock nodes who the writer is.
pub(crate) const WRITER_ELECTION_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// How long a writer that could not commit stays out of the election.
pub(crate) const ELECTION_PAUSE_AFTER_FAILED_COMMIT: Duration = Duration::from_secs(2);

const fn is_shorter(shorter: Duration, longer: Duration) -> bool {
    shorter.as_millis() < longer.as_millis()
}

const _: () = {
    // A wait for rows must end by the statement's own timeout before the server's lock timeout, so
    // that the transaction can continue.
    assert!(is_shorter(SHORT_ROW_LOCK_WAIT, MEDIUM_ROW_LOCK_WAIT));
    assert!(is_shorter(
        MEDIUM_ROW_LOCK_WAIT,
        SHARED_TRANSACTION_ROW_LOCK_TIMEOUT
    ));
    // The server must report a lock timeout before the store decides that the server is dead.
    assert!(is_shorter(
        SHARED_TRANSACTION_ROW_LOCK_TIMEOUT,
        OWN_TRANSACTION_ROW_LOCK_TIMEOUT
    ));
    assert!(is_shorter(
        OWN_TRANSACTION_ROW_LOCK_TIMEOUT,
        DATABASE_RESPONSE_TIMEOUT
    ));
    // When the database stops responding, the client must close the connection first. Only later,
    // after `DEFAULT_LEASE_TTL`, may the server end the session and release the row locks of its
    // transaction.
    assert!(is_shorter(DATABASE_RESPONSE_TIMEOUT, DEFAULT_LEASE_TTL));
    // Instances forward requests to one elected instance, the writer. A writer that is only
    // overloaded, or waits for a locked row, must respond before the forwarding instance times out.
    // A retry with `MEDIUM_ROW_LOCK_WAIT` can take longer. The forwarding instance then runs the
    // request itself, which costs only time.
    assert!(is_shorter(
        FORWARDED_LEASE_WAIT_TIMEOUT,
        FORWARDED_QUEUE_TIMEOUT
    ));
    let longest_wait = FORWARDED_QUEUE_TIMEOUT.saturating_add(SHORT_ROW_LOCK_WAIT);
    assert!(is_shorter(longest_wait, WRITER_RESPONSE_TIMEOUT));
    // A writer that cannot commit releases its lease, and stays out of the election for
    // `ELECTION_PAUSE_AFTER_FAILED_COMMIT`. The other instances must check the lease within that
    // time, so that one of them can take over.
    assert!(is_shorter(
        WRITER_ELECTION_POLL_INTERVAL,
        ELECTION_PAUSE_AFTER_FAILED_COMMIT
    ));
};
