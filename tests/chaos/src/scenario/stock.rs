//! Scenarios of stock: buyers change a few records through instances, with lock nodes and a
//! database.

mod buyer;
mod counter;
mod customer;
mod follower;
mod forwarding;
mod instances;
mod pacing;
mod reader;
mod retry;
pub(crate) mod sale;
mod shop;
mod twins;
pub(crate) mod writer;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ::stock::internals::store;
use ::stock::{Id, Quantity, StockKey};
use anyhow::ensure;
use testkit::{Proxy, RedisServer, SqlServer};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use self::buyer::Buyer;
pub(crate) use self::counter::Counter;
use self::customer::{CUSTOMERS, Customer};
use self::forwarding::Forwarding;
pub(crate) use self::instances::Instance;
use self::shop::Shop;
use self::writer::Linked;
use super::Settings;
use super::locks::finish;
use super::world::{Nodes, Servers};
use crate::faults::client::Member;
use crate::faults::link::Link;
use crate::faults::node::Node;
use crate::invariants::recovery::work_until;
use crate::plan::{self, Step};
use crate::record::stock::{held, logged, stored};
use crate::record::{Asked, History, Logged, Op, Record, Told, Verdict};
use crate::requests::Checkout;

/// The database that instances use.
pub(crate) const DATABASE: &str = "test";

/// Holds that have expired.
const OVERDUE: &str = "SELECT id FROM stock_holds WHERE expires_at < UTC_TIMESTAMP(6) LIMIT 1";

/// How long background work may take. It may have to wait for the lease of a dead instance.
const SETTLING: Duration = Duration::from_secs(20);

/// How often a fault is repeated if no COMMIT was in flight before.
const MORE_FAULTS: usize = 25;

/// The COMMITs whose outcome an instance had to look up.
const SETTLED: &str = "stock_settled_total";

/// How long a transaction may take to end after all instances have gone.
const ENDING: Duration = Duration::from_secs(30);

/// The requests of the buyers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Work {
    /// Locks of single units of one record.
    Lock,
    /// All operations of an order's life, on several records, and reads that no cache serves.
    Everything,
    /// The same beside customers, who use the checkout that the manual advises. Requests must be
    /// forwarded to the writer. Buyers read the database, and a reader of each instance reads its
    /// cache.
    Checkouts,
    /// All operations without reads.
    Changes,
    /// Orders, which are paid in time or not.
    Orders,
    /// Whole orders from several warehouses, removals and transfers. Each request goes to two
    /// instances at once.
    WholeOrders,
    /// Mixed baskets, most with the first record, and their payments. The first buyers send
    /// [`Self::WholeOrders`].
    Sale,
}

impl Work {
    /// The number of warehouses that have each variant.
    fn warehouses(self) -> u64 {
        if matches!(self, Self::WholeOrders | Self::Sale) {
            shop::WAREHOUSES
        } else {
            1
        }
    }
}

/// The processes and the faults.
pub(crate) struct StockStage {
    pub(crate) nodes: usize,
    pub(crate) servers: Servers,
    /// Whether restarted nodes do not vote at first.
    pub(crate) quarantine: bool,
    /// Whether the connections to the nodes can fail.
    pub(crate) node_links: bool,
    /// The Redis for resident records, if there is one, and whether it loses its data when it is
    /// killed.
    pub(crate) levels: Option<Servers>,
    /// Whether the database is MySQL 9 in a container, instead of an installed server.
    pub(crate) container: bool,
    /// Whether the connections to the database can fail.
    pub(crate) link: bool,
    pub(crate) instances: &'static [Instance],
    /// Further settings of the services.
    pub(crate) settings: &'static [(&'static str, &'static str)],
    /// Failpoints of the services that are not bugs.
    pub(crate) failpoints: &'static [&'static str],
    pub(crate) buyers: u64,
    /// How many of the buyers always try the same instance first. The others soon all wait for a
    /// paused instance.
    pub(crate) loyal_buyers: u64,
    pub(crate) records: u64,
    pub(crate) opening: u64,
    pub(crate) work: Work,
    /// If set, a COMMIT must have been in flight during a fault, so that its outcome was looked up
    /// later. This step is repeated after the plan until that has happened.
    pub(crate) settles: Option<fn(&StockWorld) -> Step>,
    /// Whether each fault waits until the instances work again. The faults then never overlap.
    pub(crate) paced: bool,
    pub(crate) plan: fn(&StockWorld, u64, Duration) -> Vec<Step>,
}

/// The targets of faults.
pub(crate) struct StockWorld {
    pub(crate) nodes: Nodes,
    pub(crate) database: Arc<SqlServer>,
    pub(crate) link: Option<Arc<Link>>,
    /// The connections of all instances to the nodes.
    pub(crate) node_links: Vec<Arc<Link>>,
    /// The Redis for resident records.
    pub(crate) levels: Option<Arc<Node>>,
    /// The Redis of the [`Instance::Cached`].
    pub(crate) cache: Option<RedisServer>,
    pub(crate) instances: Vec<Arc<Member>>,
    /// The links of each instance, if all are [`Instance::Linked`].
    pub(crate) linked: Vec<Arc<Linked>>,
    /// The client of each instance.
    pub(crate) counters: Arc<[Counter]>,
    pub(crate) record: Arc<Record>,
}

pub(super) async fn run(
    stage: &StockStage,
    settings: &Settings,
    length: Duration,
    record: &Arc<Record>,
) -> anyhow::Result<History> {
    let (mut world, counters) = build(stage, settings, record).await?;
    record.begin();
    let until = Instant::now() + length;
    let over = Arc::new(AtomicBool::new(false));
    // The consumers end with this function, even if it ends early.
    let mut followers = JoinSet::new();
    followers.spawn(follower::follow(counters.clone(), record.clone()));
    let mut buyers = start_buyers(stage, settings.seed, &world, &over);
    let mut forwarding = None;
    if stage.work == Work::Checkouts {
        for counter in counters.iter() {
            followers.spawn(reader::read(counter.clone(), stage.records, record.clone()));
        }
        forwarding = Some(Forwarding::begin(&counters, record).await?);
    }
    let steps = (stage.plan)(&world, settings.seed, length);
    if stage.paced {
        pacing::carry_out(steps, until, record).await?;
    } else {
        plan::carry_out(steps, record).await?;
    }
    if let Some(step) = stage.settles {
        repeat_until_settled(step, &world).await?;
    }
    if let Some(forwarding) = forwarding {
        forwarding.end(&counters, record).await?;
    }
    work_until(until, record).await;
    over.store(true, Ordering::Relaxed);
    while let Some(buyer) = buyers.join_next().await {
        buyer?;
    }
    if stage.settles.is_some() {
        settled(&counters, record).await?;
    }
    at_rest(stage, &world, &counters, record).await;
    followers.shutdown().await;
    if world.cache.is_some() {
        reader::check_pages_at_rest(&world).await?;
    }
    finish(&world.instances, record).await;
    world.instances.clear();
    history(stage, &world.database, record).await
}

fn start_buyers(
    stage: &StockStage,
    seed: u64,
    world: &StockWorld,
    over: &Arc<AtomicBool>,
) -> JoinSet<()> {
    let mut buyers = JoinSet::new();
    for number in 0..stage.buyers {
        let (counters, record, over) = (world.counters.clone(), world.record.clone(), over.clone());
        if stage.work == Work::WholeOrders || (stage.work == Work::Sale && number < sale::SHOPS) {
            buyers.spawn(Shop::new(number, stage, seed, counters, record).rush(over));
        } else if stage.work == Work::Sale {
            buyers.spawn(sale::rush(number, seed, counters, record, over));
        } else if stage.work == Work::Checkouts && number < CUSTOMERS {
            buyers.spawn(Customer::new(number, stage, seed, counters, record, over).rush());
        } else {
            buyers.spawn(Buyer::new(number, stage, seed, counters, record, over).rush());
        }
    }
    buyers
}

/// Repeats a fault until a COMMIT was in flight, which depends on chance.
async fn repeat_until_settled(
    step: fn(&StockWorld) -> Step,
    world: &StockWorld,
) -> anyhow::Result<()> {
    for _ in 0..MORE_FAULTS {
        if total(&world.counters, SETTLED).await? > 0.0 {
            break;
        }
        plan::carry_out(vec![step(world)], &world.record).await?;
    }
    Ok(())
}

/// A metric, summed over all services.
async fn total(counters: &[Counter], metric: &str) -> anyhow::Result<f64> {
    let mut total = 0.0;
    for counter in counters {
        total += counter.figure(metric).await?;
    }
    Ok(total)
}

/// Fails if no instance had to look up the outcome of a COMMIT.
async fn settled(counters: &[Counter], record: &Record) -> anyhow::Result<()> {
    let settled = total(counters, SETTLED).await?;
    record.note(format!(
        "{settled} COMMITs were under way during a fault, and were looked up later"
    ));
    if settled == 0.0 {
        record.broke("no COMMIT was under way during a fault");
    }
    Ok(())
}

/// Waits for background work: orders are written, and holds expire.
async fn at_rest(stage: &StockStage, world: &StockWorld, counters: &[Counter], record: &Record) {
    let until = Instant::now() + SETTLING;
    let is_over = || Instant::now() > until;
    if stage.levels.is_some() {
        while !futures_util::future::join_all(counters.iter().map(Counter::is_written_back))
            .await
            .contains(&true)
        {
            if is_over() {
                return record.broke(format!("levels are not written back within {SETTLING:?}"));
            }
            sleep(Duration::from_millis(100)).await;
        }
    }
    if matches!(
        stage.work,
        Work::Checkouts | Work::Orders | Work::WholeOrders | Work::Sale
    ) {
        while !world
            .database
            .query(DATABASE, OVERDUE)
            .await
            .is_ok_and(|rows| rows.is_empty())
        {
            if is_over() {
                return record.broke(format!(
                    "holds whose time is over are there after {SETTLING:?}"
                ));
            }
            sleep(Duration::from_millis(100)).await;
        }
    }
}

/// Starts the servers, fills the database, starts the instances, and waits until they are ready.
pub(super) async fn build(
    stage: &StockStage,
    settings: &Settings,
    record: &Arc<Record>,
) -> anyhow::Result<(StockWorld, Arc<[Counter]>)> {
    let mut world = servers(stage, record).await?;
    instances::start(stage, settings, &mut world).await?;
    if stage.work == Work::Checkouts {
        for variant in 1..=stage.records {
            world.counters[0].give_sku(variant, stage.opening).await?;
        }
    }
    let counters = world.counters.clone();
    Ok((world, counters))
}

/// Starts the servers.
async fn servers(stage: &StockStage, record: &Arc<Record>) -> anyhow::Result<StockWorld> {
    let nodes = Nodes::start(stage.nodes, stage.servers).await?;
    let node_links = if stage.node_links {
        nodes.links("instances").await
    } else {
        Vec::new()
    };
    let levels = match stage.levels {
        Some(servers) => Some(Nodes::levels(servers).await?),
        None => None,
    };
    let cache = match stage.instances.contains(&Instance::Cached) {
        true => Some(RedisServer::start().await?),
        false => None,
    };
    let database = if stage.container {
        SqlServer::container_mysql9().await?
    } else {
        SqlServer::start().await?
    };
    fill(&database, stage).await?;
    let link = match stage.link {
        true => {
            let proxy = Proxy::start(database.addr()).await;
            Some(Arc::new(Link {
                name: "instances to database".to_owned(),
                proxy,
            }))
        }
        false => None,
    };
    let (database, instances) = (Arc::new(database), Vec::new());
    Ok(StockWorld {
        nodes,
        database,
        link,
        node_links,
        levels,
        cache,
        instances,
        linked: Vec::new(),
        counters: Arc::new([]),
        record: record.clone(),
    })
}

/// Creates the tables and the records.
async fn fill(database: &SqlServer, stage: &StockStage) -> anyhow::Result<()> {
    let store = store::open(&database.url(DATABASE).parse()?).await?;
    store.migrate().await?;
    let opening = Quantity::new(stage.opening)?;
    for variant in 1..=stage.records {
        for warehouse in 0..stage.work.warehouses() {
            store
                .create(Id::new(1)?, StockKey::new(variant, warehouse)?, opening)
                .await?;
        }
    }
    store.close().await;
    Ok(())
}

/// Waits until the last transactions have ended, and reads the database.
pub(super) async fn history(
    stage: &StockStage,
    database: &SqlServer,
    record: &Record,
) -> anyhow::Result<History> {
    if let Err(error) = database.transactions_ended(ENDING).await {
        record.broke(error.to_string());
    }
    let mut history = record.finish();
    history.stored = stored(database, DATABASE, stage.opening).await?;
    history.logged = logged(database, DATABASE).await?;
    history.held = held(database, DATABASE).await?;
    ensure!(!history.stored.is_empty(), "the records are gone");
    let told = |is: fn(&Verdict) -> bool| {
        history
            .ops
            .iter()
            .filter(|op| op.told.as_ref().is_some_and(|told| is(&told.verdict)))
            .count()
    };
    let done = told(|verdict| matches!(verdict, Verdict::Done { .. }));
    let refused = told(|verdict| matches!(verdict, Verdict::Refused { .. }));
    let unknown = told(|verdict| matches!(verdict, Verdict::Unknown));
    let again = history.ops.iter().filter(|op| op.attempts > 1).count();
    let note = format!(
        "{done} operations answered, {refused} refused, {unknown} unknown to the end, {again} asked more than once, {} \
         log entries",
        history.logged.len()
    );
    history.notes.push(note);
    if stage.work == Work::Checkouts {
        history.notes.push(checkouts(&history));
    }
    if stage.levels == Some(Servers::Forgetful) {
        history
            .notes
            .push(format!("{} answered operations were lost", lost(&history)));
    }
    for stored in &history.stored {
        let [available, locked, reserved] = stored.levels;
        let fences = history
            .logged
            .iter()
            .filter(|entry| entry.key == stored.key);
        let leases = fences
            .filter_map(|entry| entry.fence)
            .collect::<BTreeSet<_>>()
            .len();
        history.notes.push(format!(
            "record {}: put in {}, available {available}, locked {locked}, reserved {reserved}, version {}, under {leases} \
             leases",
            stored.key, stored.opening, stored.version
        ));
    }
    Ok(history)
}

/// Says how many orders the customers had, and how many of their calls were applied.
fn checkouts(history: &History) -> String {
    let mut orders = BTreeSet::new();
    let mut applied: BTreeMap<&str, u64> = BTreeMap::new();
    for op in &history.ops {
        if let Asked::Checkout(Checkout { order, call, .. }) = &op.asked
            && matches!(op.verdict(), Verdict::Done { .. })
        {
            orders.insert(order);
            *applied.entry(call.endpoint()).or_default() += 1;
        }
    }
    let is_late_payment =
        |entry: &&Logged| entry.action == "lock" && entry.request_id.ends_with("-paid");
    let late = history.logged.iter().filter(is_late_payment);
    let late: BTreeSet<_> = late.map(|entry| &entry.request_id).collect();
    let calls = applied
        .iter()
        .map(|(endpoint, count)| format!("{count} /{endpoint}"));
    format!(
        "{} orders in checkouts: {}; {} payments were late",
        orders.len(),
        calls.collect::<Vec<_>>().join(", "),
        late.len()
    )
}

/// How many answered changes are missing in the log.
fn lost(history: &History) -> usize {
    let logged: BTreeSet<&str> = history
        .logged
        .iter()
        .map(|entry| &*entry.request_id)
        .collect();
    let is_lost = |op: &&Op| {
        let is_done = matches!(
            op.told,
            Some(Told {
                verdict: Verdict::Done { .. },
                ..
            })
        );
        is_done && matches!(&op.asked, Asked::Change { id, .. } if !logged.contains(&**id))
    };
    history.ops.iter().filter(is_lost).count()
}
