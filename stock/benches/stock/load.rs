//! The clients of a scene over HTTP. They share one thread, so that they take little of the processors from the
//! service.

use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use stock::request::RequestId;
use tokio::task::JoinSet;
use tokio::time::sleep_until;

use super::connection::Connection;
use super::network::Network;
use super::orders::{Orders, Record};
use super::request;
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
    let orders = Arc::new(orders.clone());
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
async fn rush(servers: &[Server], orders: &Arc<Orders>) -> anyhow::Result<Vec<Record>> {
    let mut groups = Vec::new();
    for server in servers {
        let clients = (0..orders.clients).map(|_| Client::connect(server, orders));
        groups.push(try_join_all(clients).await?);
    }
    let period = orders.period();
    let groups = servers.iter().zip(groups);
    try_join_all(groups.map(|(server, clients)| run_clients(server, clients, &period))).await
}

/// Runs the clients of one instance.
async fn run_clients(
    server: &Server,
    clients: Vec<Client>,
    period: &Range<Instant>,
) -> anyhow::Result<Record> {
    let clients = clients.into_iter().map(|client| client.run(period.clone()));
    let clients: JoinSet<_> = clients.collect();
    sleep_until(period.start.into()).await;
    let before = Usage::of(server.id);
    sleep_until(period.end.into()).await;
    let after = Usage::of(server.id);
    let mut all = Record::new();
    all.usage = after.zip(before).map(|(after, before)| after.since(before));
    for one in clients.join_all().await {
        all.add(one?);
    }
    Ok(all)
}

struct Client {
    connection: Connection,
    orders: Arc<Orders>,
    record: Record,
}

/// A request that got the expected status.
struct Answered {
    sent: Instant,
    latency: Duration,
}

impl Client {
    async fn connect(server: &Server, orders: &Arc<Orders>) -> anyhow::Result<Self> {
        Ok(Self {
            connection: Connection::open(server.address).await?,
            orders: orders.clone(),
            record: Record::new(),
        })
    }

    /// Sends the next request as soon as the last one is answered.
    async fn run(mut self, period: Range<Instant>) -> anyhow::Result<Record> {
        let pays = self.orders.scene.asks == Asks::PaidOrders;
        while Instant::now() < period.end {
            let id = RequestId::make();
            let Some(order) = self.send(&request::next(&self.orders, &id)).await? else {
                continue;
            };
            if order.sent >= period.start {
                self.record.times.record(order.latency);
            }
            if !pays || Instant::now() >= period.end {
                continue;
            }
            if let Some(payment) = self.send(&request::payment(&id)).await?
                && payment.sent >= period.start
            {
                self.record.payments.record(payment.latency);
            }
        }
        Ok(self.record)
    }

    /// Sends a request, and counts its outcome. `None` if it has failed.
    async fn send(&mut self, request: &str) -> anyhow::Result<Option<Answered>> {
        let asks = self.orders.scene.asks;
        let expected = if asks == Asks::SoldOut { 409 } else { 200 };
        let sent = Instant::now();
        let (status, body) = self.connection.ask(request).await?;
        if status != expected {
            let body = String::from_utf8_lossy(body);
            self.record.unknown += u64::from(body.contains("outcome_unknown"));
            self.record.failed += 1;
            self.record.error.get_or_insert_with(|| body.into_owned());
            return Ok(None);
        }
        self.record.done += u64::from(matches!(
            asks,
            Asks::Orders | Asks::PaidOrders | Asks::LimitedOrders
        ));
        let latency = sent.elapsed();
        Ok(Some(Answered { sent, latency }))
    }
}
