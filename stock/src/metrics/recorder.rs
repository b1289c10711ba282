//! The service's recorder, which renders all metrics for Prometheus.

use std::sync::OnceLock;
use std::time::Duration;

use metrics::gauge;
use metrics_exporter_prometheus::{Matcher, PrometheusBuilder, PrometheusHandle};

use super::descriptions;

/// The upper bounds of the buckets for duration histograms, in seconds.
const DURATION_BUCKETS: [f64; 14] = [
    0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 10.0,
];

/// The upper bounds of the buckets for histograms that count requests.
const REQUEST_COUNT_BUCKETS: [f64; 11] = [
    1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0, 1024.0,
];

static RECORDER: OnceLock<Option<PrometheusHandle>> = OnceLock::new();

/// Installs the recorder. The process can have only one: if there is one already, this does
/// nothing.
pub fn install() {
    RECORDER.get_or_init(|| {
        let builder = PrometheusBuilder::new();
        let builder = builder
            .set_buckets_for_metric(Matcher::Suffix("_seconds".into()), &DURATION_BUCKETS)
            .ok()?;
        let builder = builder
            .set_buckets_for_metric(Matcher::Suffix("_requests".into()), &REQUEST_COUNT_BUCKETS)
            .ok()?;
        builder
            .install_recorder()
            .ok()
            .inspect(|_| descriptions::register_help_texts())
    });
}

/// Returns all metrics in Prometheus' text format. The text is empty if no recorder is installed.
#[must_use]
pub fn rendered() -> String {
    RECORDER
        .get()
        .and_then(Option::as_ref)
        .map(PrometheusHandle::render)
        .unwrap_or_default()
}

/// Aggregates new values. Must be called regularly, or memory grows with each value.
pub(crate) fn upkeep() {
    if let Some(Some(handle)) = RECORDER.get() {
        handle.run_upkeep();
    }
}

/// Calls [`upkeep`] once a second, until the future is dropped.
pub(crate) async fn run_upkeep() {
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        upkeep();
    }
}

/// Publishes the service's version, and registers `stock_is_writer` so that it is exported before
/// any election.
pub(crate) fn init_service_gauges() {
    gauge!("stock_build_info", "version" => env!("CARGO_PKG_VERSION")).set(1.0);
    // Register the gauge by adding 0 instead of setting it to 0. In the demo, several instances run
    // in one process and share this gauge, and another instance may already have raised it.
    gauge!("stock_is_writer").increment(0.0);
}
