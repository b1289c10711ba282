//! Names that rest for longer than their counters live, among clients whose clocks are hours ahead
//! or behind.
//!
//! The nodes keep their data, and their clocks jump ahead. Tokens must grow, and those that are
//! ahead must not spread.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use futures_util::future::join_all;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use redlock::internals::ask;
use redlock::internals::{Claim, Request};
use redlock::{FencingToken, Redlock, SimNode};
use tokio::time::{Instant, sleep, timeout};

use crate::faults::{Fleet, faults};
use crate::plan::{Plan, millis};
use crate::record::Record;
use crate::world::{manager, nodes, rest};

/// The cases that a run over all these worlds must have.
pub(crate) const WANTED: [&str; 8] = [
    "counter that expired",
    "fence floor",
    "hand-over",
    "heal",
    "jump of a node's clock",
    "late heal",
    "readers together",
    "write-back",
];

type Names = &'static [&'static str];

/// Names whose tokens must stay at the time of day.
const PLAIN: [Names; 3] = [&["a"], &["b"], &["a", "b"]];
/// Names that also get a `fence_floor`, and the clients whose clocks are far ahead.
const AHEAD: [Names; 2] = [&["x"], &["x", "y"]];

/// The time of day at the start of a world, in seconds.
const START: u64 = 1_700_000_000;
/// How far a plain token may be ahead of the fastest node: a client's lead of 5 s, the margin of 1
/// s, and ranges of tokens.
const MOST_LEAD: Duration = Duration::from_secs(7);

struct World<'a> {
    plan: &'a Plan,
    record: &'a Record,
    fleet: Fleet,
    start: Instant,
    /// How many seconds the clock of each node is ahead.
    jumps: Vec<Cell<u64>>,
    /// The names and the token of each writer so far.
    leases: RefCell<Vec<(Names, FencingToken)>>,
}

pub(crate) async fn world(plan: &Plan, record: &Record) {
    let nodes = nodes(plan);
    let (managers, links): (Vec<_>, Vec<_>) = (0..plan.managers as u64)
        .map(|number| manager(plan, &nodes, number))
        .map(|(redlock, links, ttl)| ((redlock, ttl), links))
        .unzip();
    let world = World {
        plan,
        record,
        jumps: vec![Cell::new(0); nodes.len()],
        fleet: Fleet { nodes, links },
        start: Instant::now(),
        leases: RefCell::default(),
    };
    for round in 0..plan.rounds as u64 {
        record.note(format!("round {round}"));
        world.work(&managers, round).await;
        rest(plan, record, &world.fleet, &managers).await;
        world.let_names_rest(plan.rng(round)).await;
    }
    for node in &world.fleet.nodes {
        record.count(node.counts());
    }
}

impl World<'_> {
    /// Lets some of the managers use locks under faults. In many rounds, only slow clocks take
    /// part.
    async fn work(&self, managers: &[(Redlock, Duration)], round: u64) {
        let end = Instant::now() + self.plan.round;
        let part = |number: u64| self.plan.rng(10_000 * (round + 1) + number);
        let mut choices = part(0);
        let mut clients = Vec::new();
        for (number, (redlock, _)) in (0..).zip(managers) {
            if choices.random_bool(0.5) {
                let task = |task| self.client(redlock, number, part(10 * (number + 1) + task), end);
                clients.extend((0..3).map(task));
            }
        }
        let faults = faults(self.plan, self.record, &self.fleet, part(1), end);
        tokio::join!(join_all(clients), faults);
    }

    async fn client(&self, redlock: &Redlock, number: u64, mut rng: StdRng, end: Instant) {
        let is_ahead = self.plan.clock_error(number) > 5;
        while Instant::now() < end {
            sleep(millis(rng.random_range(1..60))).await;
            let is_plain = !is_ahead && rng.random_bool(0.7);
            let choices = if is_plain { &PLAIN[..] } else { &AHEAD[..] };
            let names = *choices.choose(&mut rng).unwrap();
            let reads = rng.random_bool(0.3);
            let mut request = if reads {
                redlock.lock_shared(names)
            } else {
                redlock.lock(names)
            };
            if !is_plain && rng.random_bool(0.05) {
                self.record.met("fence floor");
                let lead = *[0, 1, 30, 3_600].choose(&mut rng).unwrap();
                request = request.fence_floor(self.micros_in(Duration::from_secs(lead)));
            }
            let who = format!("manager {number}");
            let asked = self.record.asks(who.clone(), names, reads);
            let guard = match request.wait(self.plan.ttl).await {
                Ok(guard) => guard,
                Err(error) => {
                    self.record.refused(&who, &error);
                    continue;
                }
            };
            let _section = self.record.enters(asked, &guard);
            if is_plain {
                self.check_time_of_day(guard.fence());
            }
            if !reads {
                self.leases.borrow_mut().push((names, guard.fence()));
            }
            let most = if rng.random_bool(0.8) { 0.02 } else { 1.0 };
            let work = self.plan.ttl.mul_f64(rng.random_range(0.0..most));
            let _ = timeout(work, guard.lost()).await;
        }
    }

    /// Returns the right time of day after `time`, in microseconds.
    fn micros_in(&self, time: Duration) -> u64 {
        let time = Duration::from_secs(START) + self.start.elapsed() + time;
        time.as_micros().try_into().unwrap()
    }

    fn check_time_of_day(&self, token: FencingToken) {
        let fastest = self.jumps.iter().map(Cell::get).max().unwrap();
        if token.get() > self.micros_in(Duration::from_secs(fastest) + MOST_LEAD) {
            let what = format!("token {token} is ahead of the time of day of every node");
            self.record.violated(what);
        }
    }

    /// Lets no client lock for a while. Then clocks may jump, and old requests may arrive.
    async fn let_names_rest(&self, mut rng: StdRng) {
        let counters = || {
            self.fleet
                .nodes
                .iter()
                .map(SimNode::counters)
                .sum::<usize>()
        };
        let before = counters();
        sleep(Duration::from_secs(rng.random_range(0..130))).await;
        for (number, node) in self.fleet.nodes.iter().enumerate() {
            if rng.random_bool(0.1) {
                self.jump(number, node, *[20, 55, 3_600].choose(&mut rng).unwrap());
            }
        }
        if counters() < before {
            self.record.met("counter that expired");
        }
        let lease = self.leases.borrow().choose(&mut rng).copied();
        if let Some((names, token)) = lease.filter(|_| rng.random_bool(0.3)) {
            self.heal_late(names, token).await;
        }
    }

    fn jump(&self, number: usize, node: &SimNode, seconds: u64) {
        self.record.met("jump of a node's clock");
        self.record
            .note(format!("the clock of node {number} jumps by {seconds} s"));
        let ahead = self.jumps[number].get() + seconds;
        self.jumps[number].set(ahead);
        node.jump(Duration::from_secs(seconds));
        node.set_wall_clock(ahead.cast_signed());
    }

    /// Delivers the heals of a lease that is long over.
    async fn heal_late(&self, names: Names, token: FencingToken) {
        self.record.met("late heal");
        self.record
            .note(format!("heals of {names:?} with {token} arrive late"));
        let keys = names.iter().map(|name| (*name).to_owned()).collect();
        let heal = Request::Heal {
            claim: Claim::new(keys, "long gone").into(),
            ttl: millis(1),
            token,
        };
        for node in &self.fleet.nodes {
            ask(node, heal.clone()).await.unwrap();
        }
        sleep(millis(2)).await;
    }
}
