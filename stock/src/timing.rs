//! The time limits of the write path that depend on each other. The assertions at the end say how.

use std::time::Duration;

/// The longest lease of any instance. The server ends a silent session one second later, so a frozen instance keeps its
/// rows hardly longer than its leases.
pub(crate) const LEASE: Duration = Duration::from_secs(10);

/// The two row waits in milliseconds, as literals for the text of a statement.
macro_rules! row_wait_millis {
    (short) => {
        300
    };
    (medium) => {
        900
    };
}

pub(crate) use row_wait_millis;

/// How long a shared transaction waits for locked rows. Then it goes on with the free ones.
const SHORT_ROW_WAIT: Duration = Duration::from_millis(row_wait_millis!(short));

/// How long a transaction waits for rows that were locked at the first attempt, by transactions that still make progress.
const MEDIUM_ROW_WAIT: Duration = Duration::from_millis(row_wait_millis!(medium));

/// `innodb_lock_wait_timeout` for shared transactions. MySQL accepts no shorter time.
pub(crate) const SHARED_LOCK_TIMEOUT: Duration = Duration::from_secs(1);

/// `innodb_lock_wait_timeout` if each request has its own transaction, so that many transactions queue for a row. All
/// sessions also use it as `lock_wait_timeout`, which limits the wait for a backup or an `ALTER TABLE`.
pub(crate) const QUEUED_LOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the store waits for a response of the database. Then it closes the connection.
pub(crate) const DATABASE_TIMEOUT: Duration = Duration::from_secs(8);

/// How long a forwarded request waits for a record's lease. All requests of a message share one response, so a longer
/// wait would delay requests for other records. The sender gets the request back, and waits for the lease itself.
pub(crate) const FORWARDED_LEASE_WAIT: Duration = Duration::from_millis(100);

/// How long a forwarded request may wait for its transaction. Then the sender gets it back.
pub(crate) const FORWARDED_QUEUE_WAIT: Duration = Duration::from_millis(600);

/// How long a sender waits for the writer. Then the sender raises the fence, and commits its requests itself.
pub(crate) const WRITER_TIMEOUT: Duration = Duration::from_secs(1);

/// How often an instance with busy records asks the lock nodes who the writer is.
pub(crate) const ELECTION_INTERVAL: Duration = Duration::from_millis(250);

/// How long a writer that could not commit stays out of the election.
pub(crate) const RESIGNATION: Duration = Duration::from_secs(2);

const fn is_shorter(shorter: Duration, longer: Duration) -> bool {
    shorter.as_millis() < longer.as_millis()
}

const _: () = {
    // A row wait must end as a timeout of its statement, after which the transaction can go on.
    assert!(is_shorter(SHORT_ROW_WAIT, MEDIUM_ROW_WAIT));
    assert!(is_shorter(MEDIUM_ROW_WAIT, SHARED_LOCK_TIMEOUT));
    // The server must report a lock timeout before the store takes the server for dead.
    assert!(is_shorter(SHARED_LOCK_TIMEOUT, QUEUED_LOCK_TIMEOUT));
    assert!(is_shorter(QUEUED_LOCK_TIMEOUT, DATABASE_TIMEOUT));
    // The store must give up a silent connection before the server frees the rows of its transaction.
    assert!(is_shorter(DATABASE_TIMEOUT, LEASE));
    // A writer that is only overloaded, or meets a stuck row, must respond before its senders time out. A retry
    // with `MEDIUM_ROW_WAIT` can take longer. The senders then pass the writer over, which costs only time.
    assert!(is_shorter(FORWARDED_LEASE_WAIT, FORWARDED_QUEUE_WAIT));
    let longest_wait = FORWARDED_QUEUE_WAIT.saturating_add(SHORT_ROW_WAIT);
    assert!(is_shorter(longest_wait, WRITER_TIMEOUT));
    // Other instances must find the writer's lease free before the instance that has resigned takes it again.
    assert!(is_shorter(ELECTION_INTERVAL, RESIGNATION));
};
