//! The data of the control room: the state of the instance and its lock nodes, updated every
//! second.
//!
//! One task checks the nodes for all open pages, and keeps only the latest results.

mod current_records;
pub(super) mod nodes;
mod requests;
mod snapshot;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use metrics::gauge;
use serde_json::Value;
use tokio::sync::{broadcast, watch};
use tokio_util::sync::CancellationToken;

use self::current_records::CurrentRecordsCache;
use self::nodes::NodeChecks;
pub(crate) use self::requests::Requests;
pub(super) use self::snapshot::Snapshot;
use self::snapshot::{Batches, Cache, Lease, Operations, Writer};
use crate::forwarding::Forwarding;
use crate::instance::{Instance, LocalNode, Mode};
use crate::inventory::Inventory;
use crate::metrics::Figures;
use crate::repository::Level;
use crate::settings::RepositoryKind;

/// How often the snapshot is updated.
const SNAPSHOT_UPDATE_INTERVAL: Duration = Duration::from_secs(1);

/// The number of updates over which rates are calculated.
const RATE_WINDOW_SAMPLES: usize = 5;

/// How many samples the charts keep.
const MAX_CHART_SAMPLES: usize = 120;

/// The Prometheus series that counts reads of single records.
const RECORD_READS_METRIC: &str = "stock_http_request_seconds_count{method=\"GET\",route=\"/v1/stocks/{variant_id}/{warehouse_id}\"}";

/// The maximum number of leases, and of records, in a snapshot.
const MAX_ROWS_SHOWN: usize = 50;

/// The count of held leases stops at this number.
const MAX_LEASES_COUNTED: usize = 100_000;

/// How many commands from the demo's visitors can be queued.
const MAX_QUEUED_COMMANDS: usize = 16;

/// A visitor's command to the demo instance with the given index.
#[derive(Debug, Clone, Copy)]
pub(crate) enum InstanceCommand {
    Kill(usize),
    Restart(usize),
}

/// A handle to the control room's data, which a background task keeps up to date.
#[derive(Debug, Clone)]
pub(super) struct ControlRoom {
    pub(super) snapshots: watch::Receiver<Arc<Snapshot>>,
    /// The state of the demo. Sending a new value triggers an immediate update.
    pub(super) demo: watch::Sender<Value>,
    pub(super) instance_commands: broadcast::Sender<InstanceCommand>,
    /// Collects the outcomes of requests.
    pub(super) requests: Arc<Requests>,
    records: Arc<CurrentRecordsCache>,
    instance: Arc<Instance>,
}

impl ControlRoom {
    /// Spawns the task that updates the snapshot until `closing` is cancelled.
    pub(super) fn open(
        instance: Arc<Instance>,
        forwarding: Option<Arc<Forwarding>>,
        mode: Mode,
        closing: CancellationToken,
    ) -> Self {
        let requests = Arc::new(Requests::new());
        let mut sampler =
            SnapshotSampler::new(instance.clone(), forwarding, requests.clone(), mode);
        let (sender, snapshots) = watch::channel(Arc::new(sampler.snapshot(Value::Null)));
        let (demo, mut demo_changes) = watch::channel(Value::Null);
        let watching = async move {
            let mut ticks = tokio::time::interval(SNAPSHOT_UPDATE_INTERVAL);
            ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
            loop {
                tokio::select! {
                    _ = ticks.tick() => sampler.sample(),
                    Ok(()) = demo_changes.changed() => {}
                }
                sampler.nodes.check(&sampler.instance.locks().local).await;
                sender.send_replace(Arc::new(
                    sampler.snapshot(demo_changes.borrow_and_update().clone()),
                ));
            }
        };
        tokio::spawn(async move {
            let _: Option<()> = closing.run_until_cancelled(watching).await;
        });
        Self {
            snapshots,
            demo,
            instance_commands: broadcast::Sender::new(MAX_QUEUED_COMMANDS),
            requests,
            records: Arc::default(),
            instance,
        }
    }

    /// Returns a copy of the snapshot with the current records filled in, ready to send to a
    /// client.
    pub(super) async fn snapshot_with_current_records(
        &self,
        snapshot: &Snapshot,
        inventory: &Inventory,
    ) -> Snapshot {
        Snapshot {
            records: self
                .records
                .current_or_last_known(&snapshot.busiest, inventory)
                .await,
            ..snapshot.clone()
        }
    }

    /// How many instances the demo shows.
    pub(super) fn demo_instance_count(&self) -> usize {
        let demo = self.demo.borrow();
        demo["instances"].as_array().map_or(0, Vec::len)
    }

    /// Returns the in-process lock node with this number, counting from 1.
    pub(super) fn local_node(&self, number: usize) -> Option<&LocalNode> {
        self.instance.locks().local.get(number.checked_sub(1)?)
    }
}

/// Builds snapshots of the instance, and keeps recent metric samples for the rates and charts.
struct SnapshotSampler {
    instance: Arc<Instance>,
    forwarding: Option<Arc<Forwarding>>,
    requests: Arc<Requests>,
    mode: Mode,
    started: Instant,
    nodes: NodeChecks,
    /// Oldest first.
    history: VecDeque<(Instant, Figures)>,
    charts: VecDeque<[f64; 5]>,
}

impl SnapshotSampler {
    fn new(
        instance: Arc<Instance>,
        forwarding: Option<Arc<Forwarding>>,
        requests: Arc<Requests>,
        mode: Mode,
    ) -> Self {
        let nodes = NodeChecks::new(instance.locks());
        Self {
            instance,
            forwarding,
            requests,
            mode,
            started: Instant::now(),
            nodes,
            history: [(Instant::now(), Figures::now())].into(),
            charts: [[0.0; 5]].into(),
        }
    }

    /// Samples the metrics, and appends a point to the charts.
    fn sample(&mut self) {
        self.history.push_back((Instant::now(), Figures::now()));
        self.history
            .drain(..self.history.len().saturating_sub(RATE_WINDOW_SAMPLES + 1));
        let now = self.request_rates_and_latencies();
        let charted = [
            now.per_second,
            now.refused_per_second,
            now.failed_per_second,
            now.p50_ms,
            now.p99_ms,
        ];
        self.charts
            .push_back(charted.map(|figure| (figure * 100.0).round() / 100.0));
        self.charts
            .drain(..self.charts.len().saturating_sub(MAX_CHART_SAMPLES));
    }

    fn snapshot(&self, demo: Value) -> Snapshot {
        let (leases, held) = self.soonest_expiring_leases_and_count();
        gauge!("redlock_leases").set(f64::from(u32::try_from(held).unwrap_or(u32::MAX)));
        Snapshot {
            at: format!("{:.3}", jiff::Timestamp::now()),
            uptime_seconds: self.started.elapsed().as_secs(),
            process_id: std::process::id(),
            repository: self.instance.kind().to_string(),
            database: self.instance.store().url().to_string(),
            nodes_can_be_hurt: self.mode == Mode::Demo,
            nodes_are_in_process: !self.instance.locks().local.is_empty(),
            nodes: self.nodes.states(),
            quorum: self.instance.locks().redlock.votes().quorum(),
            leases,
            leases_held: held,
            writers: self.forwarded_records(),
            operations: self.request_rates_and_latencies(),
            history: self.charts.iter().copied().collect(),
            demo,
            cache: self.cache_read_stats(),
            batches: self.batching_stats(),
            records: Vec::new(),
            busiest: self.requests.busiest_and_halve_counts(MAX_ROWS_SHOWN),
        }
    }

    /// Returns the latest figures, those from `ticks` ticks earlier, and the seconds between them.
    fn figures_now_and_ticks_ago(&self, ticks: usize) -> (&Figures, &Figures, f64) {
        let newest = self.history.len() - 1;
        let (now_at, now) = &self.history[newest];
        let (then_at, then) = &self.history[newest.saturating_sub(ticks)];
        (now, then, (*now_at - *then_at).as_secs_f64().max(1e-3))
    }

    fn request_rates_and_latencies(&self) -> Operations {
        let (now, then, seconds) = self.figures_now_and_ticks_ago(RATE_WINDOW_SAMPLES);
        let outcome = |outcome| {
            now.since(
                then,
                &format!("stock_requests_total{{outcome=\"{outcome}\"}}"),
            ) / seconds
        };
        Operations {
            per_second: outcome("done"),
            refused_per_second: outcome("refused"),
            failed_per_second: outcome("failed"),
            reads_per_second: now.since(then, RECORD_READS_METRIC) / seconds,
            p50_ms: now.quantile(then, "stock_request_seconds", 0.5) * 1_000.0,
            p99_ms: now.quantile(then, "stock_request_seconds", 0.99) * 1_000.0,
        }
    }

    /// The busiest records whose requests this instance forwards, each with the address of the
    /// writer.
    fn forwarded_records(&self) -> Vec<Writer> {
        let forwarding = self.forwarding.as_ref();
        let Some((forwarding, address)) = forwarding
            .and_then(|forwarding| Some((forwarding, forwarding.other_writer_address()?)))
        else {
            return Vec::new();
        };
        let mut records = forwarding.busy_records();
        records.truncate(MAX_ROWS_SHOWN);
        records.sort_unstable();
        let shown = records.into_iter().map(|key| Writer {
            resource: key.lock_key(),
            address: address.clone(),
        });
        shown.collect()
    }

    /// Returns the leases that are closest to expiry, and the total number held.
    fn soonest_expiring_leases_and_count(&self) -> (Vec<Lease>, usize) {
        let mut held = self.instance.locks().redlock.leases(MAX_LEASES_COUNTED);
        held.sort_unstable_by_key(|lease| lease.remaining);
        let count = held.len();
        let shown = held.into_iter().take(MAX_ROWS_SHOWN).map(|lease| Lease {
            resource: lease.keys.join(" "),
            fence: lease.fence.get(),
            remaining_ms: whole_millis(lease.remaining),
        });
        (shown.collect(), count)
    }

    fn cache_read_stats(&self) -> Option<Vec<Cache>> {
        self.instance.cache()?;
        let (now, then, seconds) = self.figures_now_and_ticks_ago(RATE_WINDOW_SAMPLES);
        let name = |level: Level| format!("stock_cache_reads_total{{level=\"{}\"}}", level.name());
        let all: f64 = Level::ALL.iter().map(|level| now.get(&name(*level))).sum();
        let level = |level: Level| {
            let reads = now.get(&name(level));
            let rate = if all > 0.0 { reads / all } else { 0.0 };
            Cache {
                level: level.name(),
                reads,
                per_second: now.since(then, &name(level)) / seconds,
                rate,
            }
        };
        Some(Level::ALL.map(level).into())
    }

    fn batching_stats(&self) -> Option<Batches> {
        const REDLOCK_LABEL: &str = "repository=\"redlock\"";
        if self.instance.kind() != RepositoryKind::Redlock {
            return None;
        }
        let (now, then, seconds) = self.figures_now_and_ticks_ago(RATE_WINDOW_SAMPLES);
        let grown = |part: &str| {
            now.since(
                then,
                &format!("stock_batch_requests_{part}{{{REDLOCK_LABEL}}}"),
            )
        };
        let transactions = grown("count");
        let requests = grown("sum");
        Some(Batches {
            transactions_per_second: transactions / seconds,
            requests_per_transaction: if transactions > 0.0 {
                requests / transactions
            } else {
                0.0
            },
        })
    }
}

fn whole_millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
