//! The orders to an instance, and its result: lines of JSON.

use std::ops::Range;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::baskets::History;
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
    /// Only for the buyers of a shop, which run in the bench's own process.
    #[serde(skip)]
    pub(super) history: History,
    /// `STOCK_DATABASE_CONNECTIONS`, unless the instances use the default.
    pub(super) connections: Option<u32>,
    pub(super) clients: usize,
    pub(super) warm_up_ms: u64,
    pub(super) measured_ms: u64,
}

impl Orders {
    /// The beginning and the end of a measurement whose warm-up begins now.
    pub(super) fn period(&self) -> Range<Instant> {
        let from = Instant::now() + Duration::from_millis(self.warm_up_ms);
        from..from + Duration::from_millis(self.measured_ms)
    }
}

/// The last line that an instance writes.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Record {
    /// The latencies of the requests that were answered during the measurement. In a shop, each is that of an order and
    /// its payment together.
    pub(super) times: Times,
    /// The latencies of the payments alone.
    pub(super) payments: Times,
    /// The log entries that the responses stand for, including those before and after the measurement.
    pub(super) done: u64,
    /// The log entries of requests with an unknown outcome.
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
        self.times.count()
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
