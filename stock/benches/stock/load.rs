//! The clients of a scene over HTTP. They share one thread, so that they take little of the processors from the
//! service.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use tokio::task::JoinSet;
use tokio::time::sleep_until;

use super::baskets::Baskets;
use super::connection::Connection;
use super::network::Network;
use super::orders::{Orders, Record};
use super::request::{self, Checkout};
use super::scene::Asks;
use super::server::Server;
use super::usage::Usage;

/// Starts the instances of the contender, measures them, and stops them. Returns a record for each.
pub(super) async fn measure(orders: &Orders) -> anyhow::Result<Vec<Record>> {
    let Some(distance) = orders.scene.distance else {
        return measure_servers(vec![Server::start(orders, None).await?], orders).await;
    };
    let network = Network::start(orders, distance).await?;
    let hosts = network.hosts.iter();
    let servers = try_join_all(hosts.map(|host| Server::start(&network.orders, Some(host))));
    measure_servers(servers.await?, orders).await
}

async fn measure_servers(servers: Vec<Server>, orders: &Orders) -> anyhow::Result<Vec<Record>> {
    let orders = orders.clone();
    let (servers, mut records) = tokio::task::spawn_blocking(move || {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_all().build()?;
        let records = runtime.block_on(rush(&servers, &orders))?;
        anyhow::Ok((servers, records))
    })
    .await??;
    let since = Instant::now();
    try_join_all(servers.into_iter().map(Server::stop)).await?;
    for record in &mut records {
        record.drained_ms = since.elapsed().as_millis().try_into()?;
    }
    Ok(records)
}

/// Connects all clients before the warm-up begins. A late first request would count as a measured one.
async fn rush(servers: &[Server], orders: &Orders) -> anyhow::Result<Vec<Record>> {
    let mut groups = Vec::new();
    for server in servers {
        let connections = (0..orders.clients).map(|_| Connection::open(server.address));
        groups.push(try_join_all(connections).await?);
    }
    let load = Arc::new(Load {
        baskets: Baskets::new(orders.scene.shape, orders.variants.len(), &orders.history)?,
        began: Instant::now(),
        period: orders.period(),
        arrivals: AtomicU32::new(0),
        orders: orders.clone(),
    });
    let groups = servers.iter().zip(groups);
    try_join_all(groups.map(|(server, connections)| run_clients(server, connections, &load))).await
}

/// Runs the clients of one instance.
async fn run_clients(
    server: &Server,
    connections: Vec<Connection>,
    load: &Arc<Load>,
) -> anyhow::Result<Record> {
    let client = |connection| Client {
        connection,
        load: load.clone(),
        record: Record::new(),
    };
    let clients: JoinSet<_> = connections
        .into_iter()
        .map(client)
        .map(Client::run)
        .collect();
    sleep_until(load.period.start.into()).await;
    let before = Usage::of(server.id);
    sleep_until(load.period.end.into()).await;
    let after = Usage::of(server.id);
    let mut all = Record::new();
    all.usage = after.zip(before).map(|(after, before)| after.since(before));
    for one in clients.join_all().await {
        all.add(one?);
    }
    Ok(all)
}

/// What all clients share.
struct Load {
    orders: Orders,
    baskets: Baskets,
    /// The beginning of the warm-up.
    began: Instant,
    period: Range<Instant>,
    /// How many arrivals of a steady rate were given to clients.
    arrivals: AtomicU32,
}

impl Load {
    /// When the next order is due. At a steady rate that may be in the past, and the delay counts as latency.
    fn next_arrival(&self) -> Instant {
        match self.orders.scene.arrivals {
            0 => Instant::now(),
            rate => {
                let number = self.arrivals.fetch_add(1, Ordering::Relaxed);
                self.began + Duration::from_secs(1) * number / rate
            }
        }
    }
}

struct Client {
    connection: Connection,
    load: Arc<Load>,
    record: Record,
}

impl Client {
    async fn run(mut self) -> anyhow::Result<Record> {
        let load = self.load.clone();
        let is_steady = load.orders.scene.arrivals > 0;
        loop {
            let due = load.next_arrival();
            if due >= load.period.end {
                return Ok(self.record);
            }
            if is_steady {
                sleep_until(due.into()).await;
            }
            let has_succeeded = if load.orders.scene.is_shop() {
                self.buy().await?
            } else {
                let entries = u64::from(load.orders.scene.asks == Asks::Units);
                self.send(&request::single(&load.orders), entries).await?
            };
            // At a steady rate, every order that was due counts, however late it ends.
            let counted_at = if is_steady { due } else { Instant::now() };
            if has_succeeded && load.period.contains(&counted_at) {
                self.record.times.record(due.elapsed());
            }
        }
    }

    /// Locks an order and pays it. Returns whether both requests have succeeded.
    async fn buy(&mut self) -> anyhow::Result<bool> {
        let articles = self.load.baskets.next();
        let checkout = Checkout::new(&self.load.orders, &articles);
        let entries = articles.len() as u64;
        if !self.send(&checkout.lock, entries).await? {
            return Ok(false);
        }
        let sent = Instant::now();
        let is_paid = self.send(&checkout.payment, entries).await?;
        if is_paid && self.load.period.contains(&sent) {
            self.record.payments.record(sent.elapsed());
        }
        Ok(is_paid)
    }

    /// Sends a request that adds so many entries to the log. Returns whether it got the expected status.
    async fn send(&mut self, request: &str, entries: u64) -> anyhow::Result<bool> {
        let is_sold_out = self.load.orders.scene.asks == Asks::SoldOut;
        let expected = if is_sold_out { 409 } else { 200 };
        let (status, body) = self.connection.ask(request).await?;
        if status == expected {
            self.record.done += entries;
            return Ok(true);
        }
        let body = String::from_utf8_lossy(body);
        if body.contains("outcome_unknown") {
            self.record.unknown += entries;
        }
        self.record.failed += 1;
        self.record.error.get_or_insert_with(|| body.into_owned());
        Ok(false)
    }
}
