//! Keeps background work on SQLite from shutting out other processes.
//!
//! A process that waits for SQLite's write lock does not queue for it. It looks again after a
//! pause, so it could miss every gap between transactions that follow each other closely.

use std::time::{Duration, Instant};

use super::{DatabaseUrl, Store};

/// A little longer than SQLite's longest pause between two looks at the lock.
const PAUSE: Duration = Duration::from_millis(110);

/// How long transactions may follow each other without a pause.
const MAX_TIME_BETWEEN_PAUSES: Duration = Duration::from_millis(200);

/// Tells a series of transactions when to pause. On a server, it never does.
#[derive(Debug)]
pub(crate) struct WritePace {
    last_pause: Option<Instant>,
}

impl WritePace {
    pub(crate) fn new(store: &Store) -> Self {
        let is_file = matches!(store.url, DatabaseUrl::Sqlite(_));
        Self {
            last_pause: is_file.then(Instant::now),
        }
    }

    /// Call this between two transactions.
    pub(crate) async fn pause_if_due(&mut self) {
        if let Some(last_pause) = &mut self.last_pause
            && last_pause.elapsed() >= MAX_TIME_BETWEEN_PAUSES
        {
            tokio::time::sleep(PAUSE).await;
            *last_pause = Instant::now();
        }
    }
}
