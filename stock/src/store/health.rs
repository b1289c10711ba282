//! The gauges that say whether the database works, even while no request is using it.

use std::time::Duration;

use metrics::gauge;
use tokio::time::{sleep, timeout};

use super::db::statement::Statement;
use super::db::url::host_label;
use super::schema::NO_OP_WRITE_PROBE;
use super::{DatabaseUrl, Store, StoreError};

/// The usual pause between two checks.
const HEALTH_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// A slow transaction shortens the pause to this.
const CHECK_INTERVAL_AFTER_SLOW_TRANSACTION: Duration = Duration::from_millis(500);

/// A trial commit that takes longer counts as hanging.
const TRIAL_COMMIT_TIMEOUT: Duration = Duration::from_secs(2);

impl Store {
    /// Keeps the gauges and [`commits_hang`](Self::commits_hang) up to date, until the future is
    /// dropped.
    pub(crate) async fn monitor_health(&self) {
        let single_host = match &self.url {
            // Report no host here if the URL lists several, because their monitors set the gauges
            // of hosts.
            DatabaseUrl::MySql(url) if url.has_several_hosts() => None,
            DatabaseUrl::MySql(url) => Some(host_label(&url.options)),
            DatabaseUrl::Sqlite(_) => Some("sqlite".to_owned()),
        };
        loop {
            let checked = self.run_health_check().await;
            if let Some(host) = single_host.clone() {
                let is_up = checked.as_ref().err().is_none_or(leaves_reads_working);
                gauge!("stock_database_up", "host" => host).set(f64::from(is_up));
                gauge!("stock_database_primaries").set(f64::from(checked.is_ok()));
            }
            let is_writable = checked.is_ok() && !self.commits_hang() && !self.is_disk_full();
            gauge!("stock_database_writable").set(f64::from(is_writable));
            self.wait_for_next_check().await;
        }
    }

    /// Whether the server accepts statements but never finishes a commit.
    pub(crate) fn commits_hang(&self) -> bool {
        self.transactions.commit_tracker().are_hanging()
    }

    /// Whether the latest write ran out of space.
    pub(crate) fn is_disk_full(&self) -> bool {
        self.transactions.commit_tracker().is_disk_full()
    }

    /// Notes that the writer has committed a forwarded change, so the database has space.
    pub(crate) fn note_that_disk_has_space(&self) {
        self.transactions
            .commit_tracker()
            .note_that_disk_has_space();
    }

    /// Fails if the database rejects writes. Changes nothing.
    pub(crate) async fn check_writable(&self) -> Result<(), StoreError> {
        if !matches!(self.url, DatabaseUrl::Sqlite(_)) {
            return self.probe_mysql_with_no_op_write().await;
        }
        // SQLite opens a file that it may not write as read-only, without an error. So try the
        // connection that writes, but only while in doubt, because the trial queues behind the real
        // writes. A failure closes that connection, so the next trial opens the file again.
        let commits = self.transactions.commit_tracker();
        if !commits.is_known_writable() {
            let probe = Statement::new(&NO_OP_WRITE_PROBE, []);
            match self.execute_in_transaction(probe).await {
                // Only a connection that can write has to wait for another process.
                Ok(_) | Err(StoreError::Conflict(_)) => commits.note_writable(),
                Err(error) => {
                    // All connections of a process share the `-shm` file, which stays read-only
                    // until the last of them has closed.
                    self.reads.close_idle_sqlite_connections().await;
                    return Err(error);
                }
            }
        }
        Ok(())
    }

    /// Fails if the database rejects writes. Makes a trial commit if no recent commit shows that
    /// commits finish.
    async fn run_health_check(&self) -> Result<(), StoreError> {
        self.check_writable().await?;
        if matches!(self.url, DatabaseUrl::Sqlite(_)) {
            // While SQLite is healthy, only read, because a trial write would queue behind the real
            // writes.
            self.agreed_lock_nodes().await?;
            if !self.is_disk_full() && !self.commits_hang() {
                return Ok(());
            }
        }
        if self.transactions.commit_tracker().needs_trial_commit() {
            self.run_trial_commit().await;
        }
        Ok(())
    }

    /// A trial counts as hanging if it does not finish, or if it times out waiting behind an
    /// earlier trial. Most other errors are ignored, because orders need no privileges on the table
    /// that the trial writes to.
    async fn run_trial_commit(&self) {
        let commits = self.transactions.commit_tracker();
        match timeout(TRIAL_COMMIT_TIMEOUT, self.trial_commit()).await {
            Err(_) => commits.note_hanging_trial(),
            Ok(Err(error)) if error.is_lock_timeout() => commits.note_hanging_trial(),
            Ok(Err(StoreError::Full(_))) => commits.note_disk_full(),
            Ok(_) => commits.note_finished_trial(),
        }
    }

    async fn wait_for_next_check(&self) {
        let slow = timeout(
            HEALTH_CHECK_INTERVAL,
            self.transactions
                .commit_tracker()
                .wait_for_slow_transaction(),
        );
        let _ = tokio::join!(slow, sleep(CHECK_INTERVAL_AFTER_SLOW_TRANSACTION));
    }
}

fn leaves_reads_working(error: &StoreError) -> bool {
    matches!(
        error,
        StoreError::ReadOnly(_) | StoreError::Full(_) | StoreError::Conflict(_)
    )
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::sync::Arc;

    use tempfile::TempDir;

    use super::*;
    use crate::store::db::pool::Pool;

    async fn open(folder: &TempDir) -> Arc<Store> {
        let url = format!("sqlite:{}", folder.path().join("stock.db").display());
        let store = crate::store::open(&url.parse().unwrap()).await.unwrap();
        store.migrate().await.unwrap();
        store
    }

    /// Changes a setting of the write connection, until that connection is closed.
    async fn set_on_writer(store: &Store, pragma: &'static str) {
        let Pool::Sqlite(writer, _) = &store.transactions else {
            unreachable!("the store is a file");
        };
        sqlx::query(pragma).execute(writer).await.unwrap();
    }

    #[tokio::test]
    async fn a_sqlite_file_is_checked_again_after_a_rejected_write() {
        let folder = TempDir::new().unwrap();
        let store = open(&folder).await;
        store.check_writable().await.unwrap();
        set_on_writer(&store, "PRAGMA query_only = ON").await;
        store.begin().await.map(drop).unwrap_err();
        set_on_writer(&store, "PRAGMA query_only = ON").await;
        let checked = store.check_writable().await;
        assert_matches!(checked, Err(StoreError::ReadOnly(_)));
        store.check_writable().await.unwrap();
    }

    #[tokio::test]
    async fn a_sqlite_file_that_another_process_is_writing_counts_as_writable() {
        let folder = TempDir::new().unwrap();
        let (store, other) = (open(&folder).await, open(&folder).await);
        let _writing = other.begin().await.unwrap();
        set_on_writer(&store, "PRAGMA busy_timeout = 0").await;
        store.check_writable().await.unwrap();

        // No commit has finished, but a healthy file still gets no trial commit.
        store.run_health_check().await.unwrap();
        assert!(
            !store.commits_hang(),
            "a trial waited for the other process"
        );
        assert!(store.transactions.commit_tracker().needs_trial_commit());
    }
}
