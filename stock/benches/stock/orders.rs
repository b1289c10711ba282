//! The orders to an instance, and its result: lines of JSON.

use std::ops::Range;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use rand::seq::IndexedRandom as _;
use serde::{Deserialize, Serialize};

use super::contender::Contender;
use super::scene::Scene;
use super::times::Times;
use super::usage::Usage;

/// The first line that an instance reads.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Orders {
    pub(super) database: String,
    pub(super) nodes: Vec<String>,
    /// The Redis for resident records, or for the cache of a shop.
    pub(super) redis: String,
    pub(super) contender: Contender,
    /// The program `stock` of the contender, in scenes over HTTP.
    pub(super) program: PathBuf,
    pub(super) scene: Scene,
    /// How far the database may lag behind with resident records.
    pub(super) lag_ms: u64,
    /// The variants, all in warehouse 0.
    pub(super) variants: Vec<u64>,
    /// The number of requests a second. 0 if clients wait for answers.
    pub(super) arrivals: u64,
    pub(super) clients: usize,
    pub(super) warm_up_ms: u64,
    pub(super) measured_ms: u64,
}

impl Orders {
    /// Chooses the variants of a request.
    pub(super) fn choose(&self) -> impl Iterator<Item = u64> {
        let (hot, others) = self.variants.split_at(usize::from(self.scene.has_hot));
        let others = others.sample(&mut rand::rng(), self.scene.lines - hot.len());
        hot.iter().chain(others).copied()
    }

    /// The beginning and the end of a measurement whose warm-up begins now.
    pub(super) fn period(&self) -> Range<Instant> {
        let from = Instant::now() + Duration::from_millis(self.warm_up_ms);
        from..from + Duration::from_millis(self.measured_ms)
    }
}

/// The last line that an instance writes.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Record {
    /// The latencies of the requests that were answered during the measurement, except payments.
    pub(super) times: Times,
    /// The latencies of the payments.
    pub(super) payments: Times,
    /// Requests that were carried out, including those before and after the measurement.
    pub(super) done: u64,
    /// Requests with an unknown outcome.
    pub(super) unknown: u64,
    /// Failed requests, and the error of the first one.
    pub(super) failed: u64,
    /// How long the database then needed to get all orders.
    pub(super) drained_ms: u64,
    pub(super) error: Option<String>,
    /// What the service has used, in scenes over HTTP.
    pub(super) usage: Option<Usage>,
}

impl Record {
    pub(super) fn new() -> Self {
        Self {
            times: Times::new(),
            payments: Times::new(),
            done: 0,
            unknown: 0,
            failed: 0,
            drained_ms: 0,
            error: None,
            usage: None,
        }
    }

    /// The number of requests that were answered during the measurement.
    pub(super) fn measured(&self) -> u64 {
        self.times.count() + self.payments.count()
    }

    /// Adds the figures of another client.
    pub(super) fn add(&mut self, other: Self) {
        self.times.add(&other.times);
        self.payments.add(&other.payments);
        self.done += other.done;
        self.unknown += other.unknown;
        self.failed += other.failed;
        self.error = self.error.take().or(other.error);
    }
}
