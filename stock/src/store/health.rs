//! The gauges that say whether the database works, also while no request needs it.

use std::time::Duration;

use metrics::gauge;

use super::db::url::address;
use super::{DatabaseUrl, Store, StoreError};

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// A commit that takes longer counts as hanging.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(2);

impl Store {
    /// Keeps the gauges up to date, until the future is dropped.
    pub(crate) async fn report_health(&self) {
        let single_host = match &self.url {
            // Report no host here if the URL lists several, because each of them has a monitor that sets its gauge.
            DatabaseUrl::MySql(url) if url.has_several_hosts() => None,
            DatabaseUrl::MySql(url) => Some(address(&url.options)),
            DatabaseUrl::Sqlite(_) => Some("sqlite".to_owned()),
        };
        loop {
            let checked = match &self.url {
                DatabaseUrl::MySql(_) => self.try_to_write().await,
                DatabaseUrl::Sqlite(_) => self.agreed_lock_nodes().await.map(drop),
            };
            if let Some(host) = single_host.clone() {
                let is_up = checked.as_ref().err().is_none_or(leaves_reads_working);
                gauge!("stock_database_up", "host" => host).set(f64::from(is_up));
            }
            let is_writable = checked.is_ok() && !self.commits_hang().await;
            gauge!("stock_database_writable").set(f64::from(is_writable));
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    /// Whether a trial commit does not finish, or waits in vain behind an earlier trial. Other errors do not count,
    /// because orders need no right on the table of the trial.
    async fn commits_hang(&self) -> bool {
        match tokio::time::timeout(COMMIT_TIMEOUT, self.try_commit()).await {
            Ok(committed) => committed.is_err_and(|error| error.is_lock_timeout()),
            Err(_) => true,
        }
    }
}

fn leaves_reads_working(error: &StoreError) -> bool {
    matches!(
        error,
        StoreError::ReadOnly(_) | StoreError::Full(_) | StoreError::Conflict(_)
    )
}
