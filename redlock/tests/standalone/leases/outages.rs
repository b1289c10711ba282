//! A holder survives the outages that the guide promises, and stops in time during longer ones.

use std::time::Duration;

use futures_util::FutureExt as _;
use redlock::{Guard, Redlock, SimLink, SimNetwork, SimNode};
use tokio::time::{Instant, sleep, timeout};

use super::scripted::{NEVER, Scripted};
use crate::support::simulated::{LATENCY, linked_process, process, three_nodes};
use crate::support::{SECOND, count_lost, millis, take_many, warm_up};

/// How many moments between two renewals an outage begins at.
const PHASES: u32 = 8;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Outage {
    Refused,
    Silent,
    /// The open connections stay silent for good, but new ones work at once.
    SilentWhereOpen,
}

/// A holder that must begin to stop when `margin` of its lease is left.
#[derive(Clone, Copy, Debug)]
struct Holder {
    ttl: Duration,
    margin: Duration,
    is_command: bool,
}

impl Holder {
    /// `redlock run` with these options.
    fn command(ttl: Duration, grace: Duration) -> Self {
        Self {
            ttl,
            margin: (grace + millis(50)).min(ttl / 2),
            is_command: true,
        }
    }

    fn all() -> impl Iterator<Item = Self> {
        [1, 5, 10].into_iter().flat_map(|seconds| {
            let ttl = seconds * SECOND;
            let program = |margin| Self {
                ttl,
                margin,
                is_command: false,
            };
            [
                Self::command(ttl, Duration::ZERO),
                Self::command(ttl, 3 * SECOND),
                program(Duration::ZERO),
                program(ttl / 2),
            ]
        })
    }

    fn interval(self) -> Duration {
        self.ttl / if self.is_command { 16 } else { 3 }
    }

    /// The formula of the guide, less a few round trips.
    fn survives(self) -> Duration {
        let drift = self.ttl / 100 + millis(2);
        let retry = (self.ttl / 16).min(millis(250));
        self.ttl - drift - self.margin - self.interval() - 2 * retry - 10 * LATENCY
    }
}

/// A holder at the start of an outage.
struct Scene {
    nodes: [SimNode; 3],
    links: Vec<SimLink>,
    guard: Guard,
}

impl Scene {
    async fn start(holder: Holder, outage: Outage, phase: u32) -> Self {
        let nodes = three_nodes();
        let (redlock, links) = linked_process(&nodes, phase.into());
        warm_up(&redlock).await;
        let guard = redlock.lock("job").ttl(holder.ttl).await.unwrap();
        if holder.is_command {
            guard.renew_fast();
        }
        sleep(holder.interval() * phase / PHASES).await;
        let scene = Self {
            nodes,
            links,
            guard,
        };
        scene.begin(outage, &redlock).await;
        scene
    }

    async fn begin(&self, outage: Outage, redlock: &Redlock) {
        if outage == Outage::Refused {
            self.set(&SimNetwork::new().loss(1.0));
            self.links.iter().for_each(SimLink::reset);
            return;
        }
        self.set(&SimNetwork::new().latency(NEVER..=NEVER));
        if outage == Outage::SilentWhereOpen {
            // Nothing overtakes this request.
            let _ = timeout(LATENCY, redlock.inspect("job")).await;
            self.end();
        }
    }

    fn end(&self) {
        self.set(&SimNetwork::new().latency(LATENCY..=LATENCY));
    }

    fn set(&self, network: &SimNetwork) {
        self.links.iter().for_each(|link| link.set(network.clone()));
    }
}

async fn survives(holder: Holder, outage: Outage, phase: u32) -> bool {
    let scene = Scene::start(holder, outage, phase).await;
    let outlasted = async {
        sleep(holder.survives()).await;
        scene.end();
        sleep(holder.ttl).await;
    };
    tokio::select! {
        () = scene.guard.expiring(holder.margin) => false,
        () = outlasted => true,
    }
}

/// Whether a holder that stays cut off has its whole margin before the next holder begins.
async fn stops_in_time(holder: Holder, outage: Outage, phase: u32) -> bool {
    let scene = Scene::start(holder, outage, phase).await;
    let rival = process(&scene.nodes, 100);
    let (told_at, taken_at) = tokio::join!(
        scene.guard.expiring(holder.margin).map(|()| Instant::now()),
        rival.lock("job").map(|guard| guard.map(|_| Instant::now())),
    );
    told_at + holder.margin < taken_at.unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_holder_survives_the_documented_outage_and_is_warned_in_time_of_a_longer_one() {
    assert!(Holder::command(10 * SECOND, 3 * SECOND).survives() >= millis(5_500));
    let mut wrong = Vec::new();
    for holder in Holder::all() {
        for outage in [Outage::Refused, Outage::Silent, Outage::SilentWhereOpen] {
            for phase in 1..=PHASES {
                if !survives(holder, outage, phase).await {
                    wrong.push(format!("ended: {outage:?}, phase {phase}, {holder:?}"));
                }
                let lasts = outage != Outage::SilentWhereOpen;
                if lasts && !stops_in_time(holder, outage, phase).await {
                    wrong.push(format!("too late: {outage:?}, phase {phase}, {holder:?}"));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{} times: {wrong:#?}", wrong.len());
}

#[tokio::test(start_paused = true)]
async fn a_renewal_is_tried_twice_before_half_of_the_ttl_is_left() {
    for ttl in [1, 2, 10].map(|seconds| seconds * SECOND) {
        for delay in [Duration::ZERO, NEVER] {
            let (redlock, nodes) = Scripted::manager(1);
            let guard = redlock.lock("job").ttl(ttl).await.unwrap();
            nodes[0].server.stop();
            nodes[0].answer_after(delay);
            guard.expiring(ttl / 2).await;
            assert!(nodes[0].extensions() >= 2, "{ttl:?}, after {delay:?}");
        }
    }
}

/// A round trip takes longer than the pause between two tries.
#[tokio::test(start_paused = true)]
async fn a_lease_stays_renewed_on_nodes_with_a_round_trip_of_two_seconds() {
    let (redlock, links) = linked_process(&three_nodes(), 1);
    let guard = redlock.lock("job").await.unwrap();
    guard.renew_fast();
    for link in &links {
        link.set(SimNetwork::new().latency(SECOND..=SECOND));
    }
    let expiring = guard.expiring(3 * SECOND);
    assert!(timeout(60 * SECOND, expiring).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_slow_node_gets_few_renewal_retries_even_with_many_leases() {
    let (redlock, nodes) = Scripted::manager(1);
    let guards = take_many(&redlock, 200).await;
    nodes[0].answer_after(2 * SECOND);
    sleep(10 * SECOND).await;
    assert_eq!(count_lost(&guards), 0);
    // Each lease is due at most four times.
    let extensions = nodes[0].extensions();
    assert!(extensions < 5 * guards.len(), "{extensions}");
}
