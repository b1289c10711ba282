//! Tasks that want any one of several names: under faults, and in calm worlds that must be busy and
//! fair.

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::join_all;
use rand::RngExt;
use rand::rngs::StdRng;
use redlock::{Redlock, SimNetwork, SimNode};
use tokio::time::{Instant, sleep, timeout};

use crate::faults::faults;
use crate::plan::{Plan, millis};
use crate::record::{Record, Report};
use crate::world::{fleet_and_managers, rest, run_with};

/// The keys of each name, as the record takes them.
const SLOTS: [&[&str]; 3] = [&["slot:0"], &["slot:1"], &["slot:2"]];
const SEEDS: u64 = 150;
const TASKS: u64 = 3;

/// Asks again and again until `end`, and gives up some requests. The record checks each lease.
async fn client(record: &Record, redlock: &Redlock, who: String, mut rng: StdRng, end: Instant) {
    let names = SLOTS.map(|keys| keys[0]);
    while Instant::now() < end {
        let mut asked = Vec::from(SLOTS.map(|keys| record.asks(who.clone(), keys, false)));
        let request = match rng.random_range(0..10) {
            0 => redlock.try_lock_any(names),
            1 => redlock.lock(names[rng.random_range(0..names.len())]),
            2 => redlock.lock_any(&names[1..]).owner(&who),
            _ => redlock.lock_any(names),
        };
        let patience = millis(if rng.random_bool(0.2) {
            rng.random_range(0..60)
        } else {
            1_000
        });
        match timeout(patience, request).await {
            Err(_) => record.met("dropped request"),
            Ok(Err(error)) => record.refused(&who, &error),
            Ok(Ok(guard)) => {
                let is_held = |name: &&str| guard.resource().names() == [*name];
                let slot = names.iter().position(is_held).unwrap();
                let _section = record.enters(asked.swap_remove(slot), &guard);
                let longest = if rng.random_bool(0.1) { 2_000 } else { 30 };
                sleep(millis(rng.random_range(0..longest))).await;
            }
        }
        sleep(millis(rng.random_range(1..10))).await;
    }
}

/// After the faults, as many requests as names must hold them together, and no further one may.
async fn fill(record: &Record, managers: &[(Redlock, Duration)]) {
    let names = SLOTS.map(|keys| keys[0]);
    let requests = managers.iter().cycle().take(names.len() + 1);
    let requests = requests.map(|(redlock, _)| redlock.lock_any(names).wait(millis(6_000)));
    let guards = join_all(requests).await;
    let holders = guards.iter().flatten().filter(|it| it.is_valid()).count();
    if holders != names.len() {
        record.violated(format!("{holders} holders of {} names", names.len()));
    }
}

async fn world(plan: &Plan, record: &Record) {
    let (fleet, managers) = fleet_and_managers(plan);
    let end = Instant::now() + plan.round;
    let clients = managers.iter().zip(0..).flat_map(|((redlock, _), number)| {
        (0..TASKS).map(move |task| {
            let who = format!("client {number}.{task}");
            client(record, redlock, who, plan.rng(number * 10 + task), end)
        })
    });
    let faults = (100..102).map(|part| faults(plan, record, &fleet, plan.rng(part), end));
    tokio::join!(join_all(clients), join_all(faults));
    rest(plan, record, &fleet, &managers).await;
    fill(record, &managers).await;
    rest(plan, record, &fleet, &managers).await;
    fleet
        .nodes
        .iter()
        .for_each(|node| record.count(node.counts()));
}

#[test]
fn under_faults_lock_any_gives_no_name_two_holders_and_leaves_no_key() {
    let mut total = Report::default();
    for seed in 0..SEEDS {
        let report = run_with(&Plan::new(seed), world);
        let (broken, history) = (report.violations.join("\n"), report.history.join("\n"));
        assert!(broken.is_empty(), "{history}\nseed {seed}: {broken}");
        total.add(report, seed, None);
    }
    let missing = total.met.missing(&crate::record::WANTED);
    for case in [
        "contention",
        "crash that lost all data",
        "dropped request",
        "hand-over",
        "late grant",
    ] {
        assert!(!missing.contains(&case), "no seed met a {case}");
    }
}

/// Tasks that ask again as soon as they are done, over five nodes with a round trip of 2 ms.
#[derive(Clone, Copy, Debug)]
struct Load {
    processes: u64,
    /// Of each process.
    tasks: u32,
    slots: u32,
    work: Duration,
}

/// What a load has achieved.
#[derive(Debug)]
struct Service {
    /// The share of the time in which the slots were at work.
    busy: f64,
    /// The longest wait, in rounds. In a round every task works once.
    longest_wait: f64,
}

impl Load {
    async fn run(self) -> Service {
        let nodes = ["a", "b", "c", "d", "e"].map(SimNode::new);
        let managers: Vec<_> = (0..self.processes).map(|seed| calm(&nodes, seed)).collect();
        let names: Vec<_> = (0..self.slots).map(|slot| format!("slot:{slot}")).collect();
        let time = self.work * 300;
        let end = Instant::now() + time;
        let (worked, longest) = (Cell::new(Duration::ZERO), Cell::new(Duration::ZERO));
        let task = async |redlock: &Redlock| {
            while Instant::now() < end {
                let asked = Instant::now();
                let _guard = redlock.lock_any(&names).wait(None).await.unwrap();
                longest.set(longest.get().max(asked.elapsed()));
                worked.set(worked.get() + self.work.min(end - Instant::now()));
                sleep(self.work).await;
            }
        };
        let tasks = managers
            .iter()
            .flat_map(|it| (0..self.tasks).map(move |_| it));
        let tasks: Vec<_> = tasks.map(&task).collect();
        let round = self.work * u32::try_from(tasks.len()).unwrap() / self.slots;
        join_all(tasks).await;
        let service = Service {
            busy: worked.get().div_duration_f64(time * self.slots),
            longest_wait: longest.get().div_duration_f64(round),
        };
        println!("{self:?}: {service:?}");
        service
    }
}

fn calm(nodes: &[SimNode], seed: u64) -> Redlock {
    let network = || SimNetwork::new().latency(millis(1)..=millis(1));
    let handles = nodes.iter().map(|node| node.over(network(), seed));
    let builder = Redlock::builder().nodes(handles);
    builder.simulation(seed).build().unwrap()
}

#[tokio::test(start_paused = true)]
async fn lock_any_keeps_eight_names_90_percent_busy_with_64_tasks() {
    let load = Load {
        processes: 1,
        tasks: 64,
        slots: 8,
        work: millis(10),
    };
    let service = load.run().await;
    assert!(
        service.busy >= 0.9 && service.longest_wait < 1.5,
        "{service:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn lock_any_keeps_all_names_busy_and_starves_no_waiter_across_four_processes() {
    let mut services = Vec::new();
    for (tasks, slots, work, least_busy) in [
        (16, 8, 10, 0.7),
        (4, 3, 100, 0.9),
        (1, 2, 100, 0.9),
        (3, 3, 2_000, 0.98),
        (1, 1, 2_000, 0.98),
    ] {
        let load = Load {
            processes: 4,
            tasks,
            slots,
            work: millis(work),
        };
        services.push((load.run().await, least_busy));
    }
    for (service, least_busy) in services {
        assert!(
            service.busy >= least_busy && service.longest_wait < 5.0,
            "{service:?}"
        );
    }
}
