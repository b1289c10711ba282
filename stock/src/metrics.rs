//! The metrics of the service. Prometheus reads them at `/metrics`. The page docs/monitoring.md of
//! this package lists them.
//!
//! A program that uses the library installs a recorder of its own before it opens an inventory.

#[cfg(feature = "service")]
mod descriptions;
#[cfg(feature = "service")]
mod figures;
#[cfg(feature = "service")]
mod recorder;

use metrics::{Counter, Gauge, Histogram, counter, histogram};

#[cfg(feature = "service")]
pub use self::recorder::{install, rendered};
#[cfg(feature = "service")]
pub(crate) use self::{
    figures::Figures,
    recorder::{init_service_gauges, run_upkeep},
};

/// Increments a gauge when created, and decrements it when dropped.
pub(crate) struct GaugeIncrement(Gauge);

impl GaugeIncrement {
    pub(crate) fn new(gauge: Gauge) -> Self {
        gauge.increment(1.0);
        Self(gauge)
    }
}

impl Drop for GaugeIncrement {
    fn drop(&mut self) {
        self.0.decrement(1.0);
    }
}

/// A repository's metric handles, labelled with its kind. See `descriptions` for what each one
/// measures. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct RepositoryMetrics {
    pub(crate) wait_seconds: Histogram,
    pub(crate) batch_sizes: Histogram,
    pub(crate) commit_seconds: Histogram,
    pub(crate) conflicts: Counter,
    pub(crate) handovers: Counter,
    pub(crate) yielded_leases: Counter,
    pub(crate) stale_leases: Counter,
    pub(crate) lost_leases: Counter,
    pub(crate) isolated_rows: Counter,
    pub(crate) settled_commits: Counter,
    pub(crate) diverged: Counter,
    pub(crate) overloaded: Counter,
}

impl RepositoryMetrics {
    /// Registers the metrics for this kind of repository with the currently installed recorder.
    pub(crate) fn new(repository: &'static str) -> Self {
        let ended = |end: &'static str| counter!("stock_leases_total", "repository" => repository, "end" => end);
        Self {
            wait_seconds: histogram!("stock_wait_seconds", "repository" => repository),
            batch_sizes: histogram!("stock_batch_requests", "repository" => repository),
            commit_seconds: histogram!("stock_commit_seconds", "repository" => repository),
            conflicts: counter!("stock_conflicts_total", "repository" => repository),
            handovers: counter!("stock_handovers_total", "repository" => repository),
            yielded_leases: ended("yielded"),
            stale_leases: ended("stale"),
            lost_leases: ended("lost"),
            isolated_rows: counter!("stock_alone_total", "repository" => repository),
            settled_commits: counter!("stock_settled_total", "repository" => repository),
            diverged: counter!("stock_diverged_total", "repository" => repository),
            overloaded: counter!("stock_overloaded_total", "repository" => repository),
        }
    }
}
