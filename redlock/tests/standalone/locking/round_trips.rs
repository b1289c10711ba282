//! How many round trips a lock takes. The clock is paused, so only the simulated network takes
//! time.

use std::time::Duration;

use futures_util::future::join_all;
use redlock::{Guard, LockError, Redlock, SimLink, SimNetwork, SimNode};
use tokio::time::{Instant, sleep, timeout};

use crate::support::queue::queued;
use crate::support::simulated::{cut_off, three_nodes};
use crate::support::{SECOND, millis};

/// One-way delays. At the last two, a second round trip would exceed a node timeout of 50 ms.
const DISTANCES: [Duration; 4] = [millis(1), millis(5), millis(13), millis(20)];

/// A manager with default settings, at the same distance from all nodes.
struct Client {
    redlock: Redlock,
    links: Vec<SimLink>,
    distance: Duration,
}

impl Client {
    fn new(nodes: &[SimNode], distance: Duration, seed: u64) -> Self {
        let network = || SimNetwork::new().latency(distance..=distance);
        let handles: Vec<_> = nodes.iter().map(|it| it.over(network(), seed)).collect();
        let links = handles.iter().map(SimNode::link).collect();
        let builder = Redlock::builder().nodes(handles);
        let redlock = builder.simulation(seed).build().unwrap();
        Self {
            redlock,
            links,
            distance,
        }
    }

    async fn connected(nodes: &[SimNode], distance: Duration) -> Self {
        let client = Self::new(nodes, distance, 1);
        assert!(client.redlock.ready(SECOND).await);
        sleep(SECOND).await;
        client
    }

    /// Returns how many round trips `request` takes, and drops its guard.
    async fn round_trips(&self, request: impl Future<Output = Result<Guard, LockError>>) -> f64 {
        let asked = Instant::now();
        let _guard = request.await.unwrap();
        asked.elapsed().div_duration_f64(2 * self.distance)
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_is_not_ready_while_only_a_minority_of_the_nodes_is_connected() {
    let client = Client::new(&three_nodes(), millis(1), 1);
    cut_off(&client.links[1..]);
    assert!(!client.redlock.ready(SECOND).await);
}

#[tokio::test(start_paused = true)]
async fn the_first_try_lock_succeeds_although_it_has_to_connect() {
    for distance in (1..25).map(millis) {
        let client = Client::new(&three_nodes(), distance, 1);
        let first = client.redlock.try_lock("job").await;
        assert!(first.is_ok(), "{distance:?} each way: {first:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn connecting_prolongs_a_round_by_at_most_two_seconds_or_the_wait_of_its_request() {
    for distance in [millis(450), millis(800)] {
        let client = Client::connected(&three_nodes(), millis(1)).await;
        let guard = client.redlock.lock("job").renew(false).await.unwrap();
        for link in &client.links {
            link.set(SimNetwork::new().latency(distance..=distance));
            link.reset();
        }
        let impatient = client.redlock.lock("other").wait(millis(100));
        assert!(timeout(millis(300), impatient).await.unwrap().is_err());
        let extension = guard.extend(SECOND);
        assert!(timeout(millis(2_100), extension).await.unwrap().is_err());
    }
}

#[tokio::test(start_paused = true)]
async fn a_lock_takes_one_round_trip_even_right_after_a_guard_is_dropped() {
    for distance in DISTANCES {
        let client = Client::connected(&three_nodes(), distance).await;
        for (case, request) in [
            ("an idle connection", client.redlock.try_lock("first")),
            ("another name", client.redlock.try_lock("second")),
            ("a request that may wait", client.redlock.lock("third")),
            ("the same name", client.redlock.lock("third")),
        ] {
            assert_eq!(
                client.round_trips(request).await,
                1.0,
                "{case}, {distance:?}"
            );
        }
    }
}

/// The tasks ask at different moments, so the requests of other tasks are in flight.
#[tokio::test(start_paused = true)]
async fn concurrent_locks_on_different_names_take_one_round_trip_each() {
    for distance in DISTANCES {
        let client = Client::connected(&three_nodes(), distance).await;
        let task = async |task: u64| {
            for turn in 0..20 {
                sleep(millis(3 * task + turn)).await;
                let request = client.redlock.try_lock(format!("{task}:{turn}"));
                assert_eq!(client.round_trips(request).await, 1.0, "{distance:?}");
            }
        };
        join_all((0..16).map(task)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn two_hung_or_dead_nodes_of_five_add_no_round_trip() {
    for is_hung in [true, false] {
        let nodes = ["a", "b", "c", "d", "e"].map(SimNode::new);
        let client = Client::connected(&nodes, millis(13)).await;
        if is_hung {
            cut_off(&client.links[..2]);
        } else {
            nodes[..2].iter().for_each(SimNode::stop);
        }
        // Long enough for the client to give up the connections, and to try new ones.
        for lock in 0..300 {
            let request = client.redlock.try_lock(lock.to_string());
            assert_eq!(
                client.round_trips(request).await,
                1.0,
                "{lock}, hung: {is_hung}"
            );
        }
    }
}

/// The release and its notice take one round trip, and the waiter's attempt takes the second.
#[tokio::test(start_paused = true)]
async fn a_waiter_in_another_process_gets_the_lock_two_round_trips_after_release() {
    for distance in DISTANCES {
        let nodes = three_nodes();
        let holder = Client::connected(&nodes, distance).await;
        let other = Client::new(&nodes, distance, 2);
        let guard = holder.redlock.lock("job").await.unwrap();
        let waiter = queued(&other.redlock, "job").await;
        // Long enough that polls have become rare.
        sleep(3 * SECOND).await;
        drop(guard);
        let round_trips = other.round_trips(async { waiter.await.unwrap() }).await;
        assert!(round_trips <= 2.0, "{round_trips} at {distance:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_dropped_waiter_adds_no_round_trip_for_the_next_one() {
    let client = Client::connected(&three_nodes(), millis(5)).await;
    let guard = client.redlock.lock("job").await.unwrap();
    let first = queued(&client.redlock, "job").await;
    let second = queued(&client.redlock, "job").await;
    first.abort();
    assert!(first.await.unwrap_err().is_cancelled());
    guard.release().await.unwrap();
    let round_trips = client.round_trips(async { second.await.unwrap() }).await;
    assert!(round_trips <= 1.0, "{round_trips}");
}
