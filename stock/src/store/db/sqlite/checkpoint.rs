//! Keeps the write-ahead log short. SQLite restarts it only at a moment without readers, which
//! never comes while reads overlap. So the writer pauses until the current reads have ended.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use sqlx::{AssertSqlSafe, Executor as _, SqliteConnection};

use super::BUSY_TIMEOUT;

pub(super) const MAX_LOG_BYTES: u64 = 16 << 20;

/// How long the writer waits for readers at a time.
const CHECKPOINT_TIMEOUT: Duration = Duration::from_millis(250);

/// While a long read such as a backup blocks the checkpoint, the writer pauses again after this
/// much growth. That slows the log down without stopping orders.
const BYTES_BETWEEN_ATTEMPTS: u64 = 256 << 10;

/// A reader that lets the log grow this far may never end, so orders get their speed back.
const MAX_LOG_BYTES_WITH_FREQUENT_ATTEMPTS: u64 = 2 * MAX_LOG_BYTES;

#[derive(Debug)]
pub(super) struct LogLimiter {
    log: PathBuf,
    /// The size above which the writer pauses next.
    threshold: AtomicU64,
}

impl LogLimiter {
    pub(super) fn new(database: &Path) -> Arc<Self> {
        // SQLite keeps the log next to the target of a symbolic link.
        let mut log = database
            .canonicalize()
            .unwrap_or(database.into())
            .into_os_string();
        log.push("-wal");
        Arc::new(Self {
            log: log.into(),
            threshold: MAX_LOG_BYTES.into(),
        })
    }

    /// Runs between two transactions. Returns `true`, which keeps the connection in its pool.
    pub(super) async fn truncate_if_long(
        self: Arc<Self>,
        writer: &mut SqliteConnection,
    ) -> sqlx::Result<bool> {
        let bytes = self.log.metadata().map_or(0, |log| log.len());
        if bytes <= MAX_LOG_BYTES {
            self.threshold.store(MAX_LOG_BYTES, Ordering::Relaxed);
        } else if bytes > self.threshold.load(Ordering::Relaxed) {
            let step = if bytes < MAX_LOG_BYTES_WITH_FREQUENT_ATTEMPTS {
                BYTES_BETWEEN_ATTEMPTS
            } else {
                MAX_LOG_BYTES
            };
            self.threshold.store(bytes + step, Ordering::Relaxed);
            let checkpoint = format!(
                "PRAGMA busy_timeout = {}; PRAGMA wal_checkpoint(TRUNCATE); PRAGMA busy_timeout = {}",
                CHECKPOINT_TIMEOUT.as_millis(),
                BUSY_TIMEOUT.as_millis()
            );
            writer.execute(AssertSqlSafe(checkpoint)).await?;
        }
        Ok(true)
    }
}
