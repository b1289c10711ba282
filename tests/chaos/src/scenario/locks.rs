//! Scenarios of the lock alone: client processes compete for a few keys, and change a ledger under
//! them.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use testkit::RedisServer;
use tokio::time::Instant;

use super::Settings;
use super::world::{Nodes, Servers, urls_of};
use crate::child::{Child, again};
use crate::client::{self, Event, Habits, Orders};
use crate::faults::client::Member;
use crate::faults::link::Link;
use crate::invariants::balance::until_balanced;
use crate::invariants::recovery::work_until;
use crate::ledger;
use crate::plan::{self, Choice};
use crate::record::{Heard, History, Record};

/// The lease time. It is short, so that many leases end during a fault.
pub(crate) const TTL: Duration = Duration::from_secs(2);

/// How long a client may take to end. It finishes its sections first.
pub(super) const ENDING: Duration = Duration::from_secs(20);

/// The processes and the faults.
pub(crate) struct LockStage {
    pub(crate) nodes: usize,
    pub(crate) servers: Servers,
    /// Whether each client has its own connection to each node, which can fail.
    pub(crate) links: bool,
    pub(crate) clients: usize,
    pub(crate) keys: usize,
    pub(crate) tasks: u64,
    pub(crate) node_timeout: Duration,
    /// The longest pause of a task between two leases.
    pub(crate) pause_ms: u64,
    pub(crate) quarantine: bool,
    /// Whether the clients distribute the keys, instead of competing with these `habits`.
    pub(crate) distributes: bool,
    pub(crate) habits: Habits,
    pub(crate) lanes: usize,
    pub(crate) menu: fn(&LockWorld) -> Vec<Choice>,
}

/// The targets of faults.
pub(crate) struct LockWorld {
    pub(crate) nodes: Nodes,
    /// The connections of each client to each node.
    pub(crate) links: Vec<Vec<Arc<Link>>>,
    pub(crate) clients: Vec<Arc<Member>>,
}

/// The names of this many locks.
pub(super) fn keys(count: usize) -> Vec<String> {
    (1..=count).map(|number| format!("key-{number}")).collect()
}

pub(super) async fn run(
    stage: &LockStage,
    settings: &Settings,
    length: Duration,
    record: &Arc<Record>,
) -> anyhow::Result<History> {
    let ledger = RedisServer::start().await?;
    let nodes = Nodes::start(stage.nodes, stage.servers).await?;
    let mut world = LockWorld {
        nodes,
        links: Vec::new(),
        clients: Vec::new(),
    };
    let mut starting = Vec::new();
    for number in 1..=stage.clients {
        let name = format!("client {number}");
        let urls = if stage.links {
            let links = world.nodes.links(&name).await;
            let urls = urls_of(&links);
            world.links.push(links);
            urls
        } else {
            world.nodes.urls()
        };
        let orders = stage.orders(name, urls, &ledger, settings, number);
        starting.push(tokio::spawn(ours(
            settings.program.clone(),
            orders,
            record.clone(),
        )));
    }
    for member in starting {
        world.clients.push(member.await??);
    }
    record.begin();
    let until = Instant::now() + length;
    let steps = plan::random(settings.seed, length, stage.lanes, &(stage.menu)(&world));
    plan::carry_out(steps, record).await?;
    if stage.distributes {
        until_balanced(stage.keys, stage.clients, TTL, record).await;
    } else {
        work_until(until, record).await;
    }
    finish(&world.clients, record).await;
    history(record, &ledger, &keys(stage.keys)).await
}

impl LockStage {
    fn orders(
        &self,
        name: String,
        nodes: Vec<String>,
        ledger: &RedisServer,
        settings: &Settings,
        number: usize,
    ) -> Orders {
        Orders {
            name,
            nodes,
            ledger: ledger.url(),
            seed: settings.seed.wrapping_mul(100).wrapping_add(number as u64),
            tasks: self.tasks,
            keys: keys(self.keys),
            prefix: String::new(),
            ttl_ms: u64::try_from(TTL.as_millis()).unwrap_or(u64::MAX),
            node_timeout_ms: u64::try_from(self.node_timeout.as_millis()).unwrap_or(u64::MAX),
            pause_ms: self.pause_ms,
            quarantine: self.quarantine,
            warms_up: true,
            distributes: self.distributes,
            // Some clients only read, because the readers of a process always wait for its writers.
            habits: if number.is_multiple_of(2) && self.habits.reads > 0 {
                Habits {
                    reads: 1_000,
                    ..self.habits
                }
            } else {
                self.habits
            },
            bug: settings.bug.clone(),
        }
    }
}

/// A client of this crate, with all its successive processes.
pub(super) async fn ours(
    program: std::path::PathBuf,
    orders: Orders,
    record: Arc<Record>,
) -> anyhow::Result<Arc<Member>> {
    let name = orders.name.clone();
    let start = move |life| {
        let (program, mut orders, record) = (program.clone(), orders.clone(), record.clone());
        orders.name = format!("{}.{life}", orders.name.replace(' ', "-"));
        Box::pin(async move { one_life(&program, orders, record).await }) as _
    };
    Member::start(name, Box::new(start)).await
}

pub(super) async fn one_life(
    program: &Path,
    orders: Orders,
    record: Arc<Record>,
) -> anyhow::Result<Arc<Child>> {
    let name = orders.name.clone();
    let heard = listener(name, true, record.clone());
    let said = serde_json::to_string(&orders)?;
    Child::start(
        again(program, client::ROLE),
        &orders.name,
        &said,
        record,
        heard,
    )
    .await
}

/// Adds the events of a client to the record.
pub(super) fn listener(
    client: String,
    ours: bool,
    record: Arc<Record>,
) -> impl Fn(String) + Send + 'static {
    move |line| match serde_json::from_str::<Event>(&line) {
        Ok(event) => record.hears(Heard {
            client: client.clone(),
            ours,
            event,
        }),
        Err(_) => record.broke(format!("{client} said `{line}`")),
    }
}

/// Ends all clients, and waits for their last events.
pub(super) async fn finish(members: &[Arc<Member>], record: &Record) {
    let ending = members.iter().map(|member| async move {
        if let Some(child) = member.child().await
            && let Err(error) = child.finish(ENDING).await
        {
            record.broke(format!("{}: {error:#}", member.name));
        }
        member.kill().await;
    });
    futures_util::future::join_all(ending).await;
}

/// The record, with the contents of the ledger.
pub(super) async fn history(
    record: &Record,
    ledger: &RedisServer,
    keys: &[String],
) -> anyhow::Result<History> {
    let mut history = record.finish();
    for key in keys {
        history.writes.extend(ledger::history(ledger, key).await?);
    }
    let (sections, writes) = (history.locks.sections.len(), history.writes.len());
    let refused: u64 = history
        .locks
        .sections
        .iter()
        .map(|section| section.refused)
        .sum();
    history.notes.push(format!(
        "{sections} leases, {writes} writes accepted, {refused} stale writes refused"
    ));
    for (reason, times) in &history.locks.reasons {
        history
            .notes
            .push(format!("no lease: {reason}, {times} times"));
    }
    Ok(history)
}
