//! Locks that stay for longer than `max_ttl`: their leases are no longer than any other.

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::join_all;
use rand::RngExt;
use rand::rngs::StdRng;
use redlock::{Guard, Redlock};
use tokio::time::{Instant, sleep, timeout};

use crate::faults::{Fleet, faults};
use crate::plan::{DRIFT, Plan, millis};
use crate::record::{Record, Report};
use crate::world::{manager, nodes, run_with};

const SEEDS: u64 = 100;
const WEEK: Duration = Duration::from_hours(7 * 24);
const WORLD: Duration = Duration::from_secs(15);

/// A name that all clients lock with the same `hold_at_least`.
struct Job {
    keys: &'static [&'static str],
    at_least: Duration,
    /// No client may get the name before this, while the nodes keep their data.
    kept_until: Cell<Instant>,
}

struct Client<'a> {
    plan: &'a Plan,
    record: &'a Record,
    redlock: &'a Redlock,
    job: &'a Job,
    who: String,
}

impl Client<'_> {
    async fn work(self, mut rng: StdRng, end: Instant) {
        while Instant::now() < end {
            let asked = self.record.asks(self.who.clone(), self.job.keys, false);
            let asked_at = Instant::now();
            let request = self.redlock.lock(self.job.keys);
            let request = request.hold_at_least(self.job.at_least);
            match timeout(millis(rng.random_range(0..600)), request).await {
                Err(_) => self.record.met("dropped request"),
                Ok(Err(error)) => self.record.refused(&self.who, &error),
                Ok(Ok(guard)) => {
                    let _section = self.record.enters(asked, &guard);
                    self.check_kept(asked_at);
                    let work = self.plan.ttl.mul_f64(rng.random_range(0.0..5.0));
                    let _ = timeout(work, self.check_validity(&guard)).await;
                }
            }
            sleep(millis(rng.random_range(1..100))).await;
        }
    }

    fn check_kept(&self, asked_at: Instant) {
        let kept = self.job.at_least.mul_f64(1.0 - 2.0 * DRIFT);
        let is_early = Instant::now() < self.job.kept_until.replace(asked_at + kept);
        if is_early && self.plan.amnesia {
            self.record.met("forgotten hold");
        } else if is_early {
            let who = &self.who;
            self.record.violated(format!("{who} got a kept name"));
        }
    }

    /// In these worlds the ttl is `max_ttl`.
    async fn check_validity(&self, guard: &Guard) {
        loop {
            let validity = guard.validity();
            if validity >= self.plan.ttl {
                let who = &self.who;
                self.record.violated(format!("{who} has {validity:?}"));
            }
            sleep(millis(10)).await;
        }
    }
}

async fn world(plan: &Plan, record: &Record) {
    let mut fleet = Fleet {
        nodes: nodes(plan),
        links: Vec::new(),
    };
    let mut managers = Vec::new();
    for number in 0..plan.managers {
        let (redlock, links, _) = manager(plan, &fleet.nodes, number as u64);
        fleet.links.push(links);
        managers.push(redlock);
    }
    let job = |keys, at_least| Job {
        keys,
        at_least,
        kept_until: Cell::new(Instant::now()),
    };
    let jobs = [job(&["often"], plan.ttl * 3), job(&["weekly"], WEEK)];
    let end = Instant::now() + WORLD;
    let pairs = jobs
        .iter()
        .flat_map(|job| managers.iter().map(move |redlock| (job, redlock)));
    let clients = pairs.zip(0..).map(|((job, redlock), number)| {
        let client = Client {
            plan,
            record,
            redlock,
            job,
            who: format!("client {number}"),
        };
        client.work(plan.rng(number), end)
    });
    let faults = (100..102).map(|part| faults(plan, record, &fleet, plan.rng(part), end));
    tokio::join!(join_all(clients), join_all(faults));
}

#[test]
fn a_long_hold_at_least_never_gives_a_longer_lease_or_a_second_holder() {
    let mut total = Report::default();
    for seed in 0..SEEDS {
        let report = run_with(&Plan::new(seed), world);
        let broken = report.violations.join("\n");
        let history = report.history.join("\n");
        assert!(broken.is_empty(), "{history}\nseed {seed}: {broken}");
        total.add(report, seed, None);
    }
    println!("{:?}", total.met);
    for case in ["acquisition", "dropped request", "forgotten hold"] {
        assert!(total.met.counts.contains_key(case), "no seed met a {case}");
    }
}
