//! Each lock over a network takes one round trip, even while other requests are in flight.

use std::convert::Infallible;
use std::time::{Duration, Instant};

use rand::RngExt;
use redis::aio::MultiplexedConnection;
use redlock::{Guard, LockRequest, Redlock};

use crate::support::network::{DEFAULT, Network};
use crate::support::{median, millis, warm_up};

/// The one-way delay to a node, and the node timeout. The default timeout is too short for the slowest network.
const NETWORKS: [(Duration, Duration); 4] = [
    (Duration::from_micros(500), DEFAULT),
    (millis(5), DEFAULT),
    (millis(13), DEFAULT),
    (millis(25), millis(75)),
];

/// The most measurements of one network. A failed one is repeated only if the PINGs show a busy machine.
const MEASUREMENTS: usize = 3;

/// The shortest delay that counts as a stall of the machine. At 13 ms each way, a stall of 24 ms makes even a perfect
/// lock time out.
const STALL: Duration = millis(10);

/// How long measurements with a stall are repeated without counting towards [`MEASUREMENTS`].
const STALLS_TIMEOUT: Duration = Duration::from_secs(30);

/// PINGs to all nodes. They are sent at the same time as the locks, because the machine may be busy.
struct Pings {
    connections: Vec<MultiplexedConnection>,
    /// The times to a quorum of answers.
    times: Vec<Duration>,
    /// The measured durations of the sleeps between PINGs.
    sleeps: Vec<Duration>,
}

impl Pings {
    async fn connect(network: &Network) -> Self {
        let mut connections = Vec::new();
        for url in network.urls() {
            let client = redis::Client::open(url).unwrap();
            connections.push(client.get_multiplexed_async_connection().await.unwrap());
        }
        Self {
            connections,
            times: Vec::new(),
            sleeps: Vec::new(),
        }
    }

    /// Sends PINGs until the future is dropped.
    async fn send(&mut self, network: &Network) -> Infallible {
        loop {
            let asked = Instant::now();
            let ping = async |connection: &mut MultiplexedConnection| {
                redis::cmd("PING").exec_async(connection).await.unwrap();
                asked.elapsed()
            };
            let answers =
                futures_util::future::join_all(self.connections.iter_mut().map(ping)).await;
            self.times.push(median(answers));
            let answered = Instant::now();
            network.quiet().await;
            self.sleeps.push(answered.elapsed());
        }
    }

    /// The longest delay of a PING or a sleep. Sleeps vary by 2 ms even on an idle machine, because timers are coarse.
    fn longest_delay(&self) -> Duration {
        let above_median =
            |times: &[Duration]| *times.iter().max().unwrap() - median(times.to_vec());
        above_median(&self.times).max(above_median(&self.sleeps).saturating_sub(millis(2)))
    }
}

/// The times of all locks, and the errors.
#[derive(Default)]
struct Locks {
    times: Vec<Duration>,
    refused: Vec<String>,
}

impl Locks {
    async fn take(&mut self, request: LockRequest) -> Option<Guard> {
        let asked = Instant::now();
        let answer = request.await;
        self.times.push(asked.elapsed());
        answer
            .map_err(|error| self.refused.push(error.to_string()))
            .ok()
    }

    /// Returns what is wrong with the locks, if anything is.
    fn fault(self, ping: Duration) -> Option<String> {
        let (count, refused) = (self.times.len(), self.refused.len());
        let round_trips = median(self.times).as_secs_f64() / ping.as_secs_f64();
        let seen =
            format!("PING {ping:.1?}: {round_trips:.2} round trips, {refused} of {count} refused");
        println!("{seen}");
        let example = self
            .refused
            .first()
            .map(|error| format!(", such as: {error}"))
            .unwrap_or_default();
        (round_trips > 1.2 || refused > 0).then(|| seen + &example)
    }
}

/// Runs `locks` over every network, and fails if one of them is too slow or refuses a lock.
async fn at_every_distance(locks: impl AsyncFn(&Network, &Redlock) -> Locks) {
    let mut faults = Vec::new();
    for settings in NETWORKS {
        let network = Network::start(settings).await;
        let redlock = network.manager();
        warm_up(&redlock).await;
        let (started, mut measurements) = (Instant::now(), 0);
        loop {
            let mut pings = Pings::connect(&network).await;
            // PINGs and locks share this task. So both times include waking the thread that drives the connections.
            let locks = tokio::select! {
                never = pings.send(&network) => match never {},
                locks = locks(&network, &redlock) => locks,
            };
            let fault = locks.fault(median(pings.times.clone()));
            let delay = pings.longest_delay();
            if delay < STALL || started.elapsed() > STALLS_TIMEOUT {
                measurements += 1;
            }
            if fault.is_none() || delay <= millis(1) || measurements == MEASUREMENTS {
                faults.extend(fault);
                break;
            }
        }
    }
    assert!(faults.is_empty(), "{faults:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_try_lock_succeeds() {
    let between = [8, 11, 16, 20].map(|distance| (millis(distance), DEFAULT));
    for settings in NETWORKS.into_iter().chain(between) {
        let network = Network::start(settings).await;
        for manager in 0..5 {
            let redlock = network.manager();
            let first = redlock.try_lock(manager.to_string()).await;
            assert!(first.is_ok(), "{:?} each way: {first:?}", network.distance);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lock_takes_one_round_trip() {
    at_every_distance(async |network, redlock| {
        let mut locks = Locks::default();
        for turn in 0..network.turns() {
            network.quiet().await;
            drop(locks.take(redlock.try_lock(turn.to_string())).await);
        }
        locks
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lock_right_after_a_drop_takes_one_round_trip() {
    at_every_distance(async |network, redlock| {
        let mut locks = Locks::default();
        for turn in 0..network.turns() {
            network.quiet().await;
            drop(redlock.lock(format!("first:{turn}")).await.unwrap());
            drop(locks.take(redlock.try_lock(format!("second:{turn}"))).await);
        }
        locks
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_same_lock_right_after_a_drop_takes_one_round_trip() {
    at_every_distance(async |network, redlock| {
        let mut locks = Locks::default();
        for _ in 0..network.turns() {
            network.quiet().await;
            drop(redlock.lock("order:42").await.unwrap());
            drop(locks.take(redlock.lock("order:42")).await);
        }
        locks
    })
    .await;
}

/// The tasks ask at random moments. So other requests are usually in flight, but the machine is not busy.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sixteen_tasks_with_their_own_keys_take_one_round_trip_each() {
    at_every_distance(async |network, redlock| {
        let task = |task: usize| {
            let (redlock, turns, longest) = (
                redlock.clone(),
                network.turns(),
                8 * network.distance + millis(40),
            );
            async move {
                let mut locks = Locks::default();
                for turn in 0..turns {
                    let pause = longest.mul_f64(rand::rng().random());
                    tokio::time::sleep(pause).await;
                    drop(locks.take(redlock.try_lock(format!("{task}:{turn}"))).await);
                }
                locks
            }
        };
        let tasks: tokio::task::JoinSet<Locks> = (0..16).map(task).collect();
        tasks
            .join_all()
            .await
            .into_iter()
            .fold(Locks::default(), |mut all, locks| {
                all.times.extend(locks.times);
                all.refused.extend(locks.refused);
                all
            })
    })
    .await;
}
