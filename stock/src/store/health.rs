//! The gauges that say whether the database works, also while no request needs it.

use std::time::Duration;

use metrics::gauge;

use super::db::url::address;
use super::{DatabaseUrl, Store, StoreError};

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

impl Store {
    /// Keeps the gauges up to date, until the future is dropped.
    pub(crate) async fn report_health(&self) {
        let single_host = match &self.url {
            // Each host of a list has a monitor, which sets its gauge.
            DatabaseUrl::MySql(url) if url.has_several_hosts() => None,
            DatabaseUrl::MySql(url) => Some(address(&url.options)),
            DatabaseUrl::Sqlite(_) => Some("sqlite".to_owned()),
        };
        loop {
            let checked = match &self.url {
                DatabaseUrl::MySql(_) => self.try_to_write().await,
                DatabaseUrl::Sqlite(_) => self.agreed_lock_nodes().await.map(drop),
            };
            gauge!("stock_database_writable").set(f64::from(checked.is_ok()));
            if let Some(host) = single_host.clone() {
                let is_up = checked.as_ref().err().is_none_or(leaves_reads_working);
                gauge!("stock_database_up", "host" => host).set(f64::from(is_up));
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }
}

fn leaves_reads_working(error: &StoreError) -> bool {
    matches!(
        error,
        StoreError::ReadOnly(_) | StoreError::Full(_) | StoreError::Conflict(_)
    )
}
