//! Workers distribute names, while they and the nodes fail. No name ever has two tasks, and soon
//! after the last fault the names are spread evenly and stay where they are.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::pin::pin;
use std::time::Duration;

use futures_util::future::join_all;
use rand::RngExt;
use rand::rngs::StdRng;
use redlock::{Assignment, FencingToken, SimLink, SimNetwork, SimNode};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until};

use crate::faults::crash;
use crate::plan::{DRIFT, Plan, millis};
use crate::record::Record;
use crate::world::{manager, nodes};

/// The names must be balanced this long after the last fault, and then stay for a while.
const RECOVERY: Duration = Duration::from_secs(35);
const STAYING: Duration = Duration::from_secs(12);
/// Tasks that end by themselves are over this long after the time for faults.
const SHORT_TASKS: Duration = Duration::from_secs(10);

/// The cases that a run over all seeds must have.
pub(crate) const WANTED: [&str; 9] = [
    "crash that lost all data",
    "cut",
    "flush",
    "task that fails",
    "task that ignores its signal",
    "task that returns",
    "worker crash",
    "worker stall",
    "worker stop",
];

struct World<'a> {
    plan: &'a Plan,
    record: &'a Record,
    nodes: Vec<SimNode>,
    names: Vec<String>,
    /// No fault starts after this.
    end: Instant,
    /// The end of the last fault so far.
    hurt_until: Cell<Instant>,
    /// The hosts whose workers are running, and those that are not polled at the moment.
    alive: RefCell<BTreeSet<usize>>,
    stalled: RefCell<BTreeSet<usize>>,
    /// The name, the token and the host of each task.
    tasks: RefCell<BTreeSet<(String, FencingToken, usize)>>,
    tokens: RefCell<BTreeMap<String, FencingToken>>,
    rng: RefCell<StdRng>,
}

pub(crate) async fn world(plan: &Plan, record: &Record) {
    let mut rng = plan.rng(3);
    let names = [1, 2, 5, 12, 13][rng.random_range(0..5)];
    let world = World {
        plan,
        record,
        nodes: nodes(plan),
        names: (0..names).map(|number| format!("name-{number}")).collect(),
        end: Instant::now() + plan.round,
        hurt_until: Cell::new(Instant::now()),
        alive: RefCell::default(),
        stalled: RefCell::default(),
        tasks: RefCell::default(),
        tokens: RefCell::default(),
        rng: RefCell::new(plan.rng(4)),
    };
    for node in &world.nodes {
        node.set_clock_rate(1.0 + rng.random_range(-DRIFT..DRIFT) / 2.0);
    }
    let hosts = join_all((0..plan.managers).map(|host| world.host(host)));
    let checking = async {
        world.node_faults(rng).await;
        world.check_balance().await;
    };
    tokio::select! {
        biased;
        () = checking => {}
        _ = hosts => record.violated("all workers have ended"),
    }
}

impl World<'_> {
    /// Waits for the next fault. Returns `false` if it would come too late.
    async fn has_next_fault(&self, rng: &mut StdRng) -> bool {
        let at = Instant::now() + rng.random_range(self.plan.quiet.clone());
        sleep_until(at.min(self.end)).await;
        at < self.end
    }

    /// Notes a fault that `lasts` this long from now.
    fn hurt(&self, what: impl std::fmt::Display, lasts: Duration) {
        self.record.note(format!("{what}, for {lasts:?}"));
        self.hurt_until
            .update(|until| until.max(Instant::now() + lasts));
    }

    async fn node_faults(&self, mut rng: StdRng) {
        while self.has_next_fault(&mut rng).await {
            let number = rng.random_range(0..self.nodes.len());
            if rng.random() {
                let lasts = millis(rng.random_range(10..12_000));
                self.hurt(format!("node {number} crashes"), lasts);
                let node = (number, &self.nodes[number]);
                crash(self.plan, self.record, node, &mut rng, lasts).await;
            } else {
                self.record.met("flush");
                self.hurt(format!("nodes from {number} on are flushed"), millis(0));
                self.nodes[number..].iter().for_each(SimNode::flush);
            }
        }
    }

    /// Runs one worker after another. The first host always starts its next one.
    async fn host(&self, host: usize) {
        let mut rng = self.plan.rng(100 + host as u64);
        for life in 0.. {
            let pause = millis(rng.random_range(0..[100, 12_000][life % 2]));
            self.hurt(format!("host {host} has no worker"), pause);
            sleep(pause).await;
            self.alive.borrow_mut().insert(host);
            self.life(host, (life * 10 + host) as u64, &mut rng).await;
            self.alive.borrow_mut().remove(&host);
            if host > 0 && rng.random_bool(0.2) {
                return self.hurt(format!("host {host} is gone"), millis(0));
            }
        }
    }

    /// Runs a worker until it fails, crashes or is stopped.
    async fn life(&self, host: usize, number: u64, rng: &mut StdRng) {
        let (redlock, links, _) = manager(self.plan, &self.nodes, number);
        let stop = Notify::new();
        let worker = redlock.distribute(&self.names).until(stop.notified());
        let mut worker = pin!(worker.run(async |name| self.task(host, name).await));
        loop {
            let fault = async {
                if !self.has_next_fault(rng).await {
                    pending::<()>().await;
                }
                let lasts = millis(rng.random_range(100..14_000));
                match rng.random_range(0..6) {
                    0 => stop.notify_one(),
                    1 => return Fault::Crash,
                    2 => return Fault::Stall(lasts),
                    _ => self.cut(host, &links, lasts, rng).await,
                }
                Fault::Over
            };
            let fault = tokio::select! {
                biased;
                ended = &mut worker => {
                    self.record.met("worker stop");
                    return self.record.note(format!("host {host} ends with {:?}", ended.unwrap()));
                }
                fault = fault => fault,
            };
            match fault {
                Fault::Crash => {
                    self.record.met("worker crash");
                    self.record.note(format!("host {host} crashes"));
                    return set(&links, &SimNetwork::new().loss(1.0));
                }
                Fault::Stall(lasts) => self.stall(host, lasts).await,
                Fault::Over => {}
            }
        }
    }

    /// Blocks a worker, while its manager goes on renewing.
    async fn stall(&self, host: usize, lasts: Duration) {
        self.record.met("worker stall");
        self.hurt(format!("host {host} stalls"), lasts);
        self.stalled.borrow_mut().insert(host);
        sleep(lasts).await;
        self.stalled.borrow_mut().remove(&host);
    }

    /// Makes the ways from a host to some nodes lose messages, or take long.
    async fn cut(&self, host: usize, links: &[SimLink], lasts: Duration, rng: &mut StdRng) {
        let usual = self.plan.network();
        let network = match rng.random_range(0..5) {
            0 => usual.request_loss(1.0),
            1 => usual.reply_loss(1.0),
            2 => usual.loss(0.05),
            3 => usual.latency(millis(1)..=millis(600)),
            _ => usual.loss(1.0),
        };
        let first = rng.random_range(0..links.len());
        self.record.met("cut");
        self.hurt(
            format!("host {host} reaches nodes from {first} on by {network:?}"),
            lasts,
        );
        set(&links[first..], &network);
        sleep(lasts).await;
        set(links, &self.plan.network());
    }

    async fn task(&self, host: usize, name: &Assignment) -> Result<(), &'static str> {
        let _running = self.start(host, name);
        let (kind, time) = {
            let mut rng = self.rng.borrow_mut();
            (rng.random_range(0..100), millis(rng.random_range(0..2_000)))
        };
        let has_faults = Instant::now() < self.end;
        match kind {
            0 if has_faults => {
                self.record.met("task that fails");
                sleep(time).await;
                Err("planned")
            }
            1..10 if has_faults => {
                self.record.met("task that returns");
                sleep(time).await;
                Ok(())
            }
            10..35 => {
                self.record.met("task that ignores its signal");
                pending().await
            }
            _ => {
                name.stopping().await;
                sleep(time).await;
                Ok(())
            }
        }
    }

    /// Checks that a new task is the only one of its name, and has the largest token.
    fn start(&self, host: usize, assignment: &Assignment) -> Running<'_> {
        let (name, token) = (assignment.name(), assignment.fence());
        self.record
            .note(format!("host {host} runs {name} with {token}"));
        // A stalled task cannot be cancelled, but it does nothing either.
        let stalled = self.stalled.borrow();
        let mut tasks = self.tasks.borrow_mut();
        let mut others = tasks.iter().filter(|(other, ..)| other == name);
        if let Some((.., other)) = others.find(|(.., other)| !stalled.contains(other)) {
            self.record
                .violated(format!("{name} has two tasks, on hosts {other} and {host}"));
        }
        let last = self.tokens.borrow_mut().insert(name.to_owned(), token);
        if last.is_some_and(|last| token <= last) {
            self.record
                .violated(format!("{name} has the token {token} after {last:?}"));
        }
        let task = (name.to_owned(), token, host);
        tasks.insert(task.clone());
        Running { world: self, task }
    }

    async fn check_balance(&self) {
        let deadline = || (self.hurt_until.get() + RECOVERY).max(self.end + SHORT_TASKS);
        while Instant::now() < deadline() {
            sleep_until(deadline()).await;
        }
        let tasks = self.tasks.borrow().clone();
        let count = |host: &usize| tasks.iter().filter(|(.., by)| by == host).count();
        let counts: Vec<_> = self.alive.borrow().iter().map(count).collect();
        let (least, most) = (counts.iter().min().unwrap(), counts.iter().max().unwrap());
        if tasks.len() != self.names.len() || most - least > 1 {
            self.record.violated(format!(
                "{} names are not balanced: {counts:?}",
                self.names.len()
            ));
        }
        sleep(STAYING).await;
        if *self.tasks.borrow() != tasks {
            self.record.violated("names move without a reason");
        }
    }
}

/// What is left to do about a fault of a worker.
enum Fault {
    Crash,
    Stall(Duration),
    Over,
}

fn set(links: &[SimLink], network: &SimNetwork) {
    links.iter().for_each(|link| link.set(network.clone()));
}

struct Running<'a> {
    world: &'a World<'a>,
    task: (String, FencingToken, usize),
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        let (name, _, host) = &self.task;
        self.world.record.note(format!("host {host} ends {name}"));
        self.world.tasks.borrow_mut().remove(&self.task);
    }
}
