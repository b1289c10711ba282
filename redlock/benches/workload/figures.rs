//! The figures of a turn with free locks, as a worker process reports them.

use serde::{Deserialize, Serialize};
use testkit::measure::Turn;

use super::measures::{ACQUIRE_P50, ACQUIRE_P99, CLIENT, RATE, RELEASE_P50, RELEASE_P99};

/// What a turn has measured. Times are seconds.
#[derive(Serialize, Deserialize)]
pub(crate) struct Figures {
    pub(crate) locks: u32,
    pub(crate) elapsed: f64,
    /// The processor time of the process for each lock.
    pub(crate) processor: f64,
    /// Only for a lone task.
    pub(crate) latencies: Option<Latencies>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Latencies {
    pub(crate) acquire_p50: f64,
    pub(crate) acquire_p99: f64,
    pub(crate) release_p50: f64,
    pub(crate) release_p99: f64,
}

impl Figures {
    pub(super) fn turn(&self) -> Turn {
        let rate = f64::from(self.locks) / self.elapsed;
        let mut turn = vec![(RATE, rate), (CLIENT, self.processor)];
        if let Some(latencies) = &self.latencies {
            turn.extend([
                (ACQUIRE_P50, latencies.acquire_p50),
                (ACQUIRE_P99, latencies.acquire_p99),
                (RELEASE_P50, latencies.release_p50),
                (RELEASE_P99, latencies.release_p99),
            ]);
        }
        turn
    }
}
