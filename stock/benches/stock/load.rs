//! The clients of a turn. They share one thread, so that they take little of the processors from
//! the service.

use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use stock::RequestId;
use testkit::measure::Usage;
use tokio::task::JoinSet;
use tokio::time::sleep_until;

use crate::connection::Connection;
use crate::feed::{self, Consumers};
use crate::plan::Plan;
use crate::request::{self, Checkout};
use crate::scene::Asks;
use crate::tally::Tally;

/// An instance.
#[derive(Clone, Copy)]
pub(crate) struct Target {
    pub(crate) address: SocketAddr,
    pub(crate) process: u32,
}

/// Runs the clients. Returns a tally for each instance.
pub(crate) async fn run(targets: Vec<Target>, plan: Plan) -> anyhow::Result<Vec<Tally>> {
    let on_own_thread = move || {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        builder.enable_all().build()?.block_on(rush(&targets, plan))
    };
    tokio::task::spawn_blocking(on_own_thread).await?
}

/// Connects all clients before the warm-up begins. A late first request would count as a measured
/// one.
async fn rush(targets: &[Target], plan: Plan) -> anyhow::Result<Vec<Tally>> {
    let clients_of_each = (plan.scene.clients / targets.len()).max(1);
    let mut groups = Vec::new();
    for target in targets {
        let connections = (0..clients_of_each).map(|_| Connection::open(target.address));
        groups.push(try_join_all(connections).await?);
    }
    let began = Instant::now();
    let start = began + plan.scene.warm_up();
    let load = Arc::new(Load {
        began,
        period: start..start + plan.length,
        arrivals: AtomicU32::new(0),
        plan,
    });
    let groups = targets.iter().zip(groups);
    try_join_all(groups.map(|(target, connections)| run_clients(*target, connections, &load))).await
}

/// Runs the clients of one instance.
async fn run_clients(
    target: Target,
    connections: Vec<Connection>,
    load: &Arc<Load>,
) -> anyhow::Result<Tally> {
    let consumers = match load.plan.scene.asks {
        Asks::FollowedUnits => Some(Consumers::start(target.address, load.period.start).await?),
        _ => None,
    };
    let client = |connection| Client {
        connection,
        load: load.clone(),
        tally: Tally::default(),
    };
    let clients = JoinSet::from_iter(connections.into_iter().map(client).map(Client::run));
    sleep_until(load.period.start.into()).await;
    let before = Usage::of(target.process);
    sleep_until(load.period.end.into()).await;
    let mut all = Tally::default();
    if let Some((before, after)) = before.zip(Usage::of(target.process)) {
        all.processor = after.processor.saturating_sub(before.processor);
        all.peak_memory = Some(after.peak_memory);
    }
    for one in clients.join_all().await {
        all.add(one?);
    }
    if let Some(consumers) = consumers {
        all.add(consumers.finish(load.plan.variants[0]).await?);
    }
    Ok(all)
}

/// What all clients share.
struct Load {
    plan: Plan,
    /// The beginning of the warm-up.
    began: Instant,
    /// The measurement.
    period: Range<Instant>,
    /// How many arrivals of a steady rate were given to clients.
    arrivals: AtomicU32,
}

impl Load {
    /// When the next order is due. At a steady rate that may be in the past, and the delay counts
    /// as latency.
    fn next_arrival(&self) -> Instant {
        let Some(rate) = self.plan.scene.arrivals else {
            return Instant::now();
        };
        let number = self.arrivals.fetch_add(1, Ordering::Relaxed);
        self.began + Duration::from_secs(1) * number / rate
    }

    /// The time at which a response that arrives now is counted. At a steady rate, every order that
    /// was due during the measurement counts, however late it ends.
    fn counted_at(&self, due: Instant) -> Instant {
        self.plan.scene.arrivals.map_or_else(Instant::now, |_| due)
    }
}

struct Client {
    connection: Connection,
    load: Arc<Load>,
    tally: Tally,
}

impl Client {
    async fn run(mut self) -> anyhow::Result<Tally> {
        loop {
            let due = self.load.next_arrival();
            if due >= self.load.period.end {
                return Ok(self.tally);
            }
            if self.load.plan.scene.arrivals.is_some() {
                sleep_until(due.into()).await;
            }
            self.ask(due).await?;
        }
    }

    async fn ask(&mut self, due: Instant) -> anyhow::Result<()> {
        let variant = self.load.plan.variants[0];
        let (request, entries) = match self.load.plan.scene.asks {
            Asks::PaidOrders | Asks::ReplacedOrders => return self.buy(due).await,
            Asks::GrowingCarts => anyhow::bail!("growing carts have clients of their own"),
            Asks::Units => (request::lock(variant, RequestId::generate()), 1),
            Asks::FollowedUnits => (feed::timed_lock(variant, self.load.period.start), 1),
            Asks::ReadsByIds => (request::get(&format!("stocks/{variant}/0")), 0),
            Asks::ReadsBySku => (request::get(&format!("levels?sku=SKU-{variant}")), 0),
        };
        if self.send(&request, entries).await? {
            self.count(due, 1.0);
            if self.is_timed(due) {
                self.tally.times.record(due.elapsed());
            }
        }
        Ok(())
    }

    /// Locks an order and pays it. Each request counts as half an order, because buyers in a long
    /// queue move in waves: first all of them lock, and then all of them pay.
    async fn buy(&mut self, due: Instant) -> anyhow::Result<()> {
        let articles = self.load.plan.baskets.next();
        let checkout = Checkout::new(&self.load.plan, &articles);
        let entries = articles.len() as u64;
        let lock = checkout.lock(self.load.plan.scene.asks);
        if !self.send(&lock, entries).await? {
            return Ok(());
        }
        self.count(due, 0.5);
        let sent = Instant::now();
        if self.send(&checkout.payment(), entries).await? {
            self.count(due, 0.5);
            if self.is_timed(due) {
                self.tally.times.record(due.elapsed());
                self.tally.payments.record(sent.elapsed());
            }
        }
        Ok(())
    }

    fn count(&mut self, due: Instant, requests: f64) {
        if self.load.period.contains(&self.load.counted_at(due)) {
            self.tally.served += requests;
        }
    }

    /// Whether a latency is recorded. Requests that end after the measurement are, or the slowest
    /// would be missing.
    fn is_timed(&self, due: Instant) -> bool {
        self.load.counted_at(due) >= self.load.period.start
    }

    /// Sends a request that makes so many changes. Returns whether it has succeeded.
    async fn send(&mut self, request: &str, entries: u64) -> anyhow::Result<bool> {
        let (status, body) = self.connection.ask(request).await?;
        Ok(self.tally.count_response(status, body, entries))
    }
}
