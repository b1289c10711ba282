//! Checks one host of a list, and reports whether it is up.

use std::time::{Duration, Instant};

use metrics::gauge;
use sqlx::mysql::{MySqlConnectOptions, MySqlConnection};

use super::choice::Check;
use super::report::HostReport;
use crate::error_chain::chain;
use crate::store::StoreError;
use crate::store::db::mysql::backoff::HostCheckBackoff;
use crate::store::db::mysql::check_server;
use crate::store::db::mysql::connect::connect_outside_pools;
use crate::store::db::mysql::status::Role;
use crate::store::db::url::host_label;
use crate::store::db::with_timeout;

/// The usual pause between two checks.
const HOST_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// A host that takes longer than this to respond to a check counts as silent.
const HOST_CHECK_TIMEOUT: Duration = Duration::from_millis(1_500);

/// Checks one host over a dedicated connection. A server restart breaks that connection, so
/// restarts are always noticed.
pub(super) struct HostMonitor {
    pub(super) host: usize,
    options: MySqlConnectOptions,
    connection: Option<MySqlConnection>,
    is_failing: bool,
    backoff: HostCheckBackoff,
}

impl HostMonitor {
    pub(super) fn new(host: usize, options: MySqlConnectOptions) -> Self {
        Self {
            host,
            options,
            connection: None,
            is_failing: false,
            backoff: HostCheckBackoff::new(HOST_CHECK_INTERVAL),
        }
    }

    pub(super) async fn check_after_pause(mut self) -> (Self, Check) {
        tokio::time::sleep(self.backoff.pause()).await;
        let began = Instant::now();
        let report = self.check().await.ok();
        let check = Check {
            began,
            ended: Instant::now(),
            report,
        };
        (self, check)
    }

    pub(super) async fn check(&mut self) -> Result<HostReport, StoreError> {
        let report = self.fetch_report().await;
        let host = host_label(&self.options);
        self.backoff.note_result(report.as_ref().err());
        // Log the first failure. Log later ones only if the host rejects us, as in a failed TLS
        // handshake, because a host that was down can come back with a wrong certificate. Only such
        // a rejection lengthens the backoff's pause.
        if let Err(error) = &report
            && (!self.is_failing || self.backoff.pause() > HOST_CHECK_INTERVAL)
        {
            tracing::warn!(host, error = %chain(error), "a database host cannot be used");
        }
        self.is_failing = report.is_err();
        let is_up = report
            .as_ref()
            .is_ok_and(|report| report.status.role != Role::NotSynced);
        gauge!("stock_database_up", "host" => host).set(f64::from(is_up));
        report
    }

    async fn fetch_report(&mut self) -> Result<HostReport, StoreError> {
        let mut connection = if let Some(connection) = self.connection.take() {
            connection
        } else {
            let mut connection = connect_outside_pools(&self.options).await?;
            check_server(&mut connection).await?;
            connection
        };
        let report = with_timeout(HOST_CHECK_TIMEOUT, HostReport::read(&mut connection)).await?;
        self.connection = Some(connection);
        Ok(report)
    }
}
