//! Callers lock, release and set marks, while each call gets a random fate. A seed decides
//! everything.
//!
//! The invariants are those at the head of [`connection`](crate::node::connection). `TEST_SEED`
//! runs a single seed.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use tokio::sync::oneshot::Receiver;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::server::{FORBIDDEN, Fate, Kind, Link, Server};
use super::{TTL, acquire, claim, peers, send};
use crate::failpoint::PLANTED;
use crate::mutex::Mutex;
use crate::node::connection::Connection;
use crate::node::connection::transport::CallLimits;
use crate::node::{Reply, Request, Response};
use crate::protocol::resource::Claim;
use crate::protocol::restart::RestartGuard;

const SEEDS: u64 = 3_000;
/// Seeds with so many callers on a manager's only node that the worker splits their requests into
/// shares.
const CROWDED_SEEDS: Range<u64> = SEEDS..SEEDS + 100;
/// Seeds in which the server may also freeze for longer than the ttl.
const FROZEN_SEEDS: Range<u64> = CROWDED_SEEDS.end..CROWDED_SEEDS.end + 300;
const FAULTS: [Fate; 7] = [
    Fate::NoScript,
    Fate::Busy,
    Fate::ReadOnly,
    Fate::ClosedBefore,
    Fate::ClosedAfter,
    Fate::Lost,
    Fate::Silent,
];
/// Long enough for every timeout and retry of a connection.
const REST: Duration = Duration::from_mins(1);

/// The broken invariant, if there is one.
type Verdict<T = ()> = Result<T, String>;

struct World {
    server: Arc<Mutex<Server>>,
    connection: Connection<Link>,
    lockers: usize,
    rng: Mutex<StdRng>,
    /// The releases that were sent, oldest first: the value, and the response.
    releases: Mutex<Vec<(String, Receiver<Response>)>>,
    /// The values that an acquire has found in its key, although their release was sent before it.
    overtaken: Mutex<BTreeSet<String>>,
}

impl World {
    /// Each seed has only some of the faults, so that rare combinations come up.
    fn new(seed: u64) -> Self {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut faults = FAULTS.to_vec();
        faults.retain(|_| rng.random_bool(0.5));
        faults.extend(FROZEN_SEEDS.contains(&seed).then_some(Fate::Frozen));
        let share = rng.random_range(0.05..0.4);
        let mut of_fates = StdRng::from_rng(&mut rng);
        let mut of_delays = StdRng::from_rng(&mut rng);
        let fate = move || {
            let fault = faults.choose(&mut of_fates).copied();
            let fault = fault.filter(|_| of_fates.random_bool(share));
            fault.unwrap_or(Fate::Runs)
        };
        let kind = [Kind::Plain, Kind::Plain, Kind::Sharded, Kind::Cluster][rng.random_range(0..4)];
        let calls = rng.random_range(1..=8);
        let server = Server {
            kind,
            limits: CallLimits {
                // The session of a cluster has no such limit.
                calls: if kind == Kind::Cluster {
                    usize::MAX
                } else {
                    calls
                },
                keys: rng.random_range(1..=4),
            },
            fate: Box::new(fate),
            delay: Box::new(move || Duration::from_millis(of_delays.random_range(0..10))),
            ..Server::new()
        };
        let (server, connection) = server.connect();
        let is_crowded = CROWDED_SEEDS.contains(&seed);
        if is_crowded {
            connection
                .join_peers(&peers(TTL, Duration::ZERO, RestartGuard::Off).with_node_count(1));
        }
        Self {
            server,
            connection,
            lockers: if is_crowded { 40 } else { 3 },
            rng: Mutex::new(rng),
            releases: Mutex::default(),
            overtaken: Mutex::default(),
        }
    }

    fn any<T: Copy>(&self, choices: &[T]) -> T {
        *choices.choose(&mut *self.rng.lock()).unwrap()
    }

    /// Waits for a random time. Some times are near the pause before a rejected release is sent
    /// again.
    async fn pause(&self) {
        let millis = self.any(&[0, 0, 0, 1, 3, 8, 95, 100, 105, 250]);
        if millis > 0 {
            sleep(Duration::from_millis(millis)).await;
        }
    }

    fn release(&self, claim: &Arc<Claim>) {
        self.send_release(Request::Release {
            claim: Arc::clone(claim),
            notify: true,
            keep: Duration::ZERO,
            ttl: TTL,
        });
    }

    fn send_release(&self, release: Request) {
        let value = release.claim().unwrap().value().to_owned();
        let response = send(&self.connection, release);
        self.releases.lock().push((value, response));
    }

    /// Checks that the key of `claim` is there now, and after a pause.
    async fn keeps(&self, claim: &Claim, what: &str) -> Verdict {
        let is_there = || {
            let server = self.server.lock();
            server.keys.get(&claim.keys()[0]).map(String::as_str) == Some(claim.value())
        };
        let was_there = is_there();
        self.pause().await;
        if was_there && is_there() {
            return Ok(());
        }
        Err(format!("{what} is deleted: {}", claim.value()))
    }

    /// Takes locks as an attempt does. It sends a release unless the response shows that it has set
    /// no key.
    async fn locker(&self, locker: usize) -> Verdict {
        for number in 0..8 {
            let key = self.any(&["{a}1", "{a}1", "{a}1", "{a}2", "{b}1", "{b}1", FORBIDDEN]);
            let claim = claim(key, &format!("{locker}.{number}"));
            let released_before = self.releases.lock().len();
            let patience = Duration::from_millis(self.any(&[0, 5, 60_000, 60_000, 60_000]));
            let acquiring = send(&self.connection, acquire(&claim));
            match timeout(patience, response(acquiring))
                .await
                .ok()
                .transpose()?
            {
                Some(Ok(Reply::Held { value, .. })) => {
                    let value = String::from_utf8(value).unwrap();
                    let releases = self.releases.lock();
                    if releases[..released_before].iter().any(|it| it.0 == value) {
                        self.overtaken.lock().insert(value);
                    }
                }
                Some(Ok(_)) => {
                    self.keeps(&claim, "a reported grant").await?;
                    self.release(&claim);
                }
                Some(Err(error)) if !error.sent() => {}
                Some(Err(_)) | None => self.release(&claim),
            }
            self.pause().await;
        }
        Ok(())
    }

    /// Refreshes the mark of a waiting writer: a release, and the same claim again.
    async fn writer(&self) -> Verdict {
        let claim = claim("{a}mark", "mark");
        for _ in 0..8 {
            let [release, mark] = Request::refresh_keys_without_lease(&claim, TTL);
            self.send_release(release);
            let marking = send(&self.connection, mark);
            if self.any(&[true, false]) {
                self.pause().await;
            } else if response(marking).await?.is_ok() && !self.is_late("mark") {
                self.keeps(&claim, "a new mark").await?;
            }
        }
        self.release(&claim);
        Ok(())
    }

    fn is_late(&self, value: &str) -> bool {
        self.server.lock().late.contains(value)
    }

    /// Checks that `close` would not wait for a server that has been frozen for more than the ttl,
    /// and that all names are granted as soon as it wakes.
    async fn recovers_if_frozen(&self) -> Verdict {
        let wakes_at = self.server.lock().frozen_until;
        if wakes_at < Instant::now() {
            return Ok(());
        }
        sleep_until(wakes_at - REST).await;
        if self.connection.status().undelivered > 0 {
            return Err("releases count as undelivered after their ttl".to_owned());
        }
        sleep_until(wakes_at + Duration::from_millis(600)).await;
        for key in ["{a}1", "{a}2", "{b}1", "{a}mark"] {
            let claim = claim(key, "after the freeze");
            match response(send(&self.connection, acquire(&claim))).await? {
                Ok(Reply::Granted { .. }) => self.release(&claim),
                other => return Err(format!("a free name stays blocked: {other:?}")),
            }
        }
        sleep(REST).await;
        Ok(())
    }

    async fn run(&self) -> Verdict {
        let lockers = try_join_all((0..self.lockers).map(|locker| self.locker(locker)));
        futures_util::future::try_join(lockers, self.writer()).await?;
        self.server.lock().fate = Box::new(|| Fate::Runs);
        sleep(REST).await;
        self.recovers_if_frozen().await?;
        let releases = std::mem::take(&mut *self.releases.lock());
        for (value, release) in releases {
            let was_applied = response(release).await?.is_ok();
            if was_applied && self.overtaken.lock().contains(&value) && !self.is_late(&value) {
                return Err(format!("an acquire has overtaken the release of {value}"));
            }
        }
        let keys = self.server.lock().keys.clone();
        if let Some(value) = keys.values().find(|value| !self.is_late(value)) {
            return Err(format!("a key outlives its release: {value}"));
        }
        // The worker sends an `INFO` every few seconds, which is in the backlog for a moment.
        for _ in 0..2 {
            if self.connection.state.backlog.is_empty() {
                return Ok(());
            }
            sleep(Duration::from_millis(100)).await;
        }
        Err("the backlog is not empty".to_owned())
    }
}

/// Waits for a response. A responder responds at most once, and reports if it was dropped unused.
async fn response(sent: Receiver<Response>) -> Verdict<Response> {
    match timeout(REST, sent).await {
        Ok(Ok(Err(error))) if error.detail().contains("stopped before it responded") => {
            Err("a request is dropped".to_owned())
        }
        Ok(Ok(response)) => Ok(response),
        _ => Err("a request gets no response".to_owned()),
    }
}

/// Runs one seed. The error ends with the calls.
fn run(seed: u64) -> Verdict {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().unwrap();
    runtime.block_on(async {
        let world = World::new(seed);
        world.run().await.map_err(|broken| {
            let server = world.server.lock();
            let (kind, calls) = (server.kind, server.log.join("\n"));
            format!("{broken}\nTEST_SEED={seed} repeats this. {kind:?} had these calls:\n{calls}")
        })
    })
}

#[test]
fn a_connection_keeps_acquires_and_releases_in_order_under_random_faults() {
    let only = std::env::var("TEST_SEED").map(|seed| seed.parse().unwrap());
    let mut seeds = only.map_or(0..FROZEN_SEEDS.end, |seed| seed..seed + 1);
    if let Err(broken) = seeds.try_for_each(run) {
        panic!("{broken}");
    }
}
#[test]
fn the_random_fault_test_detects_each_planted_request_ordering_bug() {
    for (bug, broken) in [
        ("overtaking-call-counts", "a key outlives its release"),
        ("overtaking-call-counts", "a reported grant is deleted"),
        (
            "overtaking-call-counts",
            "an acquire has overtaken the release",
        ),
        ("overtaking-call-counts", "a new mark is deleted"),
        ("undo-postponed", "a reported grant is deleted"),
        ("mark-release-retried", "a new mark is deleted"),
        ("lane-goes-on-after-timeout", "a reported grant is deleted"),
        ("unanswered-releases-expire", "a free name stays blocked"),
    ] {
        PLANTED.set(bug);
        let finds_it = |seed| run(seed).is_err_and(|found| found.starts_with(broken));
        assert!(
            (0..FROZEN_SEEDS.end).any(finds_it),
            "with `{bug}`, no seed finds: {broken}"
        );
    }
}
