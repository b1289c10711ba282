//! The JSON that the control room's page reads.

use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use super::nodes::Node;
use crate::domain::record::StockRecord;
use crate::service::record::Record;

/// The instance at one moment.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub(in crate::service) struct Snapshot {
    /// The time, by the instance's clock.
    #[schema(format = DateTime)]
    pub(super) at: String,
    /// How long the instance has run.
    pub(super) uptime_seconds: u64,
    pub(super) process_id: u32,
    /// row-lock, redlock or resident.
    pub(super) repository: String,
    /// The URL of the database, without its password.
    #[schema(example = "mysql://stock@db/stock")]
    pub(super) database: String,
    /// Whether visitors can freeze and kill lock nodes, as in the demo.
    pub(super) nodes_can_be_hurt: bool,
    /// Whether the lock nodes are simulated inside this process, so that no other process shares
    /// its locks.
    pub(super) nodes_are_in_process: bool,
    pub(in crate::service) nodes: Vec<Node>,
    /// How many lock nodes must vote.
    pub(super) quorum: usize,
    /// The leases that end first.
    pub(super) leases: Vec<Lease>,
    /// The number of all leases.
    pub(super) leases_held: usize,
    /// The records whose requests this instance forwards.
    pub(super) writers: Vec<Writer>,
    pub(super) operations: Operations,
    /// The last two minutes, by second: requests applied, rejected, and failed; median and p99 in
    /// milliseconds.
    #[schema(value_type = Vec<Vec<f64>>)]
    pub(super) history: Vec<[f64; 5]>,
    /// The state of the demo. Null in a service.
    pub(in crate::service) demo: Value,
    /// Reads by cache level. Null without a cache.
    pub(super) cache: Option<Vec<Cache>>,
    /// Null if every request has its own transaction.
    pub(super) batches: Option<Batches>,
    /// The busiest records of this instance, with their present levels and their SKUs.
    pub(super) records: Vec<Record>,
    /// The same records as this instance last saw them. `records` is filled from them when a
    /// client asks.
    #[serde(skip)]
    pub(super) busiest: Vec<StockRecord>,
}

/// A lease that the instance holds.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub(in crate::service) struct Lease {
    /// The locked keys.
    pub(super) resource: String,
    /// Its fencing token.
    pub(super) fence: u64,
    pub(super) remaining_ms: u64,
}

/// A busy record, and the other instance that writes it for this one.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub(in crate::service) struct Writer {
    /// The lock key of the record.
    pub(super) resource: String,
    /// Where the instance listens.
    #[schema(example = "10.0.0.7:8080")]
    pub(super) address: String,
}

/// Rates and latencies of the last five seconds.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub(in crate::service) struct Operations {
    /// Requests that were applied.
    pub(super) per_second: f64,
    /// Requests that were rejected with a status below 500, for example because units were
    /// missing.
    pub(super) refused_per_second: f64,
    /// Requests that failed.
    pub(super) failed_per_second: f64,
    /// Reads of single records.
    pub(super) reads_per_second: f64,
    /// The median latency.
    pub(super) p50_ms: f64,
    /// The 99th percentile of the latency.
    pub(super) p99_ms: f64,
}

/// Reads that a level of the cache has served.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub(in crate::service) struct Cache {
    /// local, redis or database.
    pub(super) level: &'static str,
    /// The number of all reads.
    pub(super) reads: f64,
    /// Reads per second, averaged over the last five seconds.
    pub(super) per_second: f64,
    /// Its share of all reads, 0 to 1.
    pub(super) rate: f64,
}

/// How many requests go into one transaction.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub(in crate::service) struct Batches {
    pub(super) transactions_per_second: f64,
    /// The average of the last second.
    pub(super) requests_per_transaction: f64,
}
