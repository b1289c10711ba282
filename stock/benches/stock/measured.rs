//! The figures of a turn.

use std::fmt;
use std::time::Duration;

use super::orders::Record;
use super::plan::warm_up;
use super::scene::Scene;
use super::times::Times;

/// The result of a turn.
#[derive(Debug, Clone, serde::Serialize)]
pub(super) struct Measured {
    /// Answered requests a second, over all instances. A shop counts an order and its payment as one.
    pub(super) rate: f64,
    /// Half of the requests took no longer, in milliseconds.
    pub(super) p50: f64,
    /// 99 of 100 requests took no longer, in milliseconds.
    pub(super) p99: f64,
    /// The smallest share of an instance, relative to an equal share.
    pub(super) least_share: f64,
    /// How long the database needed afterwards to get all orders, in seconds.
    pub(super) drained: f64,
    /// Log entries a second, from the beginning until the database had all of them.
    pub(super) sustained: f64,
    /// The processor time of all instances for a request, in microseconds. Only over HTTP.
    pub(super) processor: Option<f64>,
    /// The most memory of the largest instance, in megabytes. Only over HTTP.
    pub(super) memory: Option<f64>,
    /// Only for the lone buyer of a shop.
    pub(super) round_trips: Option<RoundTrips>,
    /// Failed requests.
    pub(super) failed: u64,
    /// The error of the first one.
    pub(super) error: Option<String>,
}

/// The median latencies of a lone buyer, divided by the time of a round trip.
#[derive(Debug, Clone, Copy, serde::Serialize)]
pub(super) struct RoundTrips {
    pub(super) order: f64,
    pub(super) payment: f64,
}

impl RoundTrips {
    fn new(records: &[Record], scene: Scene) -> Option<Self> {
        let distance = scene.distance.filter(|_| scene.clients == 1)?;
        let round_trip_ms = distance.as_secs_f64() * 1e3;
        let record = records.first()?;
        let both = record.times.percentile(50.0) / round_trip_ms;
        let payment = record.payments.percentile(50.0) / round_trip_ms;
        Some(Self {
            order: both - payment,
            payment,
        })
    }
}

impl Measured {
    pub(super) fn new(records: &[Record], scene: Scene, measured: Duration) -> Self {
        let mut times = Times::new();
        for record in records {
            times.add(&record.times);
        }
        let least = records
            .iter()
            .map(Record::measured)
            .min()
            .unwrap_or_default();
        let even = number(times.count()) / number(records.len() as u64);
        let drained = records
            .iter()
            .map(|record| Duration::from_millis(record.drained_ms))
            .max()
            .unwrap_or_default();
        let done = records.iter().map(|record| record.done).sum();
        let usages = records.iter().map(|record| record.usage);
        let processor: Option<Duration> = usages.clone().map(|it| Some(it?.processor)).sum();
        let memory = usages.flatten().map(|it| it.peak_memory).max();
        Self {
            rate: number(times.count()) / measured.as_secs_f64(),
            p50: times.percentile(50.0),
            p99: times.percentile(99.0),
            least_share: if even > 0.0 {
                number(least) / even
            } else {
                0.0
            },
            drained: drained.as_secs_f64(),
            sustained: number(done) / (warm_up(scene) + measured + drained).as_secs_f64(),
            processor: processor.map(|time| time.as_secs_f64() * 1e6 / number(times.count())),
            memory: memory.map(|bytes| number(bytes) / 1e6),
            round_trips: RoundTrips::new(records, scene),
            failed: records.iter().map(|record| record.failed).sum(),
            error: records.iter().find_map(|record| record.error.clone()),
        }
    }
}

impl fmt::Display for Measured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:.0}/s, p50 {:.1} ms, p99 {:.1} ms",
            self.rate, self.p50, self.p99
        )?;
        if let Some(processor) = self.processor {
            write!(f, ", {processor:.1} µs in the service")?;
        }
        match &self.error {
            Some(error) => write!(f, ", {} failed, the first with: {error}", self.failed),
            None => Ok(()),
        }
    }
}

#[allow(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn number(count: u64) -> f64 {
    count as f64
}
