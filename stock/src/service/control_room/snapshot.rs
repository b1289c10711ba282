//! The JSON that the control room's page reads.

use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use super::nodes::Node;
use crate::domain::record::StockRecord;
use crate::service::record::Record;

/// A snapshot of the instance's state.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub(in crate::service) struct Snapshot {
    /// When the snapshot was taken, by the instance's clock.
    #[schema(format = DateTime)]
    pub(super) at: String,
    /// How long the instance has been running.
    pub(super) uptime_seconds: u64,
    pub(super) process_id: u32,
    /// `row-lock`, `redlock` or `resident`.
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
    /// The number of lock nodes needed for a quorum.
    pub(super) quorum: usize,
    /// The leases that are closest to expiry.
    pub(super) leases: Vec<Lease>,
    /// The total number of leases that this instance holds.
    pub(super) leases_held: usize,
    /// The records whose requests this instance forwards.
    pub(super) writers: Vec<Writer>,
    pub(super) operations: Operations,
    /// One row per second for the last two minutes. Each has the rates of applied, rejected and
    /// failed requests, followed by the median and p99 latency in milliseconds.
    #[schema(value_type = Vec<Vec<f64>>)]
    pub(super) history: Vec<[f64; 5]>,
    /// The state of the demo, or null outside `stock demo`.
    pub(in crate::service) demo: Value,
    /// Reads by cache level, or null if there is no cache.
    pub(super) cache: Option<Vec<Cache>>,
    /// Null if every request has its own transaction.
    pub(super) batches: Option<Batches>,
    /// This instance's busiest records, with their current levels and SKUs.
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
    /// The lease's fencing token.
    pub(super) fence: u64,
    pub(super) remaining_ms: u64,
}

/// A busy record whose requests this instance forwards to the writer.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub(in crate::service) struct Writer {
    /// The lock key of the record.
    pub(super) resource: String,
    /// The writer's address.
    #[schema(example = "10.0.0.7:8080")]
    pub(super) address: String,
}

/// Rates per second and latencies, over the last five seconds.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub(in crate::service) struct Operations {
    /// Requests that were applied.
    pub(super) per_second: f64,
    /// Requests that were rejected with a status below 500, for example because of insufficient
    /// stock.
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
    /// The total number of reads that this level has served.
    pub(super) reads: f64,
    /// Reads per second, averaged over the last five seconds.
    pub(super) per_second: f64,
    /// This level's share of all reads, from 0 to 1.
    pub(super) rate: f64,
}

/// How many requests go into one transaction.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub(in crate::service) struct Batches {
    pub(super) transactions_per_second: f64,
    /// The average over the last five seconds.
    pub(super) requests_per_transaction: f64,
}
