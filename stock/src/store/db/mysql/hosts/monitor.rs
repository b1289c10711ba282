//! Checks one host of a list, and reports whether it is up.

use std::time::{Duration, Instant};

use metrics::gauge;
use sqlx::mysql::{MySqlConnectOptions, MySqlConnection};
use tokio::time::timeout;

use super::host::CheckResult;
use super::report::HostReport;
use crate::error_chain::chain;
use crate::store::StoreError;
use crate::store::db::commits::EntryId;
use crate::store::db::mysql::backoff::{HostCheckBackoff, is_permanent_rejection};
use crate::store::db::mysql::check_server;
use crate::store::db::mysql::connect::connect_outside_pools;
use crate::store::db::mysql::status::Role;
use crate::store::db::url::host_label;
use crate::store::db::with_timeout;

/// The usual pause between two checks.
const HOST_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// A host that takes longer than this to respond to a check counts as silent.
const HOST_CHECK_TIMEOUT: Duration = Duration::from_millis(1_500);

/// A host that is silent for this long counts as stopped. Until then, other instances may still use
/// it.
const SILENCE_UNTIL_ASSUMED_STOPPED: Duration = Duration::from_secs(5);

/// Checks one host over a dedicated connection. A server restart breaks that connection, so
/// restarts are always noticed.
pub(super) struct HostMonitor {
    pub(super) host: usize,
    /// When the host stopped responding altogether. An error counts as a response, because a host
    /// that rejects this instance may still serve others.
    silent_since: Option<Instant>,
    options: MySqlConnectOptions,
    connection: Option<MySqlConnection>,
    is_failing: bool,
    backoff: HostCheckBackoff,
}

impl HostMonitor {
    pub(super) fn new(host: usize, options: MySqlConnectOptions) -> Self {
        Self {
            host,
            silent_since: None,
            options,
            connection: None,
            is_failing: false,
            backoff: HostCheckBackoff::new(HOST_CHECK_INTERVAL),
        }
    }

    /// Checks the host after a pause, and looks for these entries in its log.
    pub(super) async fn check_after_pause(mut self, wanted: Vec<EntryId>) -> (Self, CheckResult) {
        tokio::time::sleep(self.backoff.pause()).await;
        let report = self.check(&wanted).await;
        let mut silent_since = self.silent_since.iter();
        let check = match report {
            Ok(report) => CheckResult::Responded(report),
            Err(_)
                if silent_since.any(|since| since.elapsed() >= SILENCE_UNTIL_ASSUMED_STOPPED) =>
            {
                CheckResult::Stopped
            }
            Err(_) => CheckResult::Failed,
        };
        (self, check)
    }

    pub(super) async fn check(&mut self, wanted: &[EntryId]) -> Result<HostReport, StoreError> {
        let began = Instant::now();
        let report = self.fetch_report(wanted).await;
        let is_silent = report
            .as_ref()
            .is_err_and(|error| !is_server_response(error));
        self.silent_since = is_silent.then(|| self.silent_since.unwrap_or(began));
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

    async fn fetch_report(&mut self, wanted: &[EntryId]) -> Result<HostReport, StoreError> {
        let mut connection = if let Some(connection) = self.connection.take() {
            connection
        } else {
            let mut connection = connect_outside_pools(&self.options).await?;
            check_server(&mut connection).await?;
            connection
        };
        let mut report = with_timeout(
            HOST_CHECK_TIMEOUT,
            HostReport::read_without_log(&mut connection),
        )
        .await?;
        let read = timeout(HOST_CHECK_TIMEOUT, report.read_log(&mut connection, wanted));
        let Ok(read) = read.await else {
            // The host has either just frozen, or only its log is slow, as on a group's new
            // primary. Ask again to tell which.
            return self.fetch_report_without_log().await;
        };
        read?;
        self.connection = Some(connection);
        Ok(report)
    }

    async fn fetch_report_without_log(&mut self) -> Result<HostReport, StoreError> {
        let connected = with_timeout(HOST_CHECK_TIMEOUT, async {
            Ok(connect_outside_pools(&self.options).await)
        });
        let mut connection = connected.await??;
        let report = with_timeout(
            HOST_CHECK_TIMEOUT,
            HostReport::read_without_log(&mut connection),
        )
        .await?;
        self.connection = Some(connection);
        Ok(report)
    }
}

/// Whether `error` was sent by a running server, such as "too many connections".
fn is_server_response(error: &StoreError) -> bool {
    match error {
        StoreError::Unavailable(driver) if driver.as_database_error().is_some() => true,
        error => is_permanent_rejection(error),
    }
}
