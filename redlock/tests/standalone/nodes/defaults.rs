//! The default settings on distant nodes and silent connections.

use std::time::Duration;

use redlock::{Builder, Redlock, SimLink, SimNetwork, SimNode};
use tokio::time::{Instant, sleep, timeout};

use crate::support::{SECOND, millis, warm_up};

const NEVER: Duration = Duration::from_hours(1);

fn network(round_trip: Duration) -> SimNetwork {
    SimNetwork::new().latency(round_trip / 2..=round_trip / 2)
}

fn manager(builder: Builder, node: &SimNode, round_trip: Duration) -> (Redlock, SimLink) {
    let node = node.over(network(round_trip), 1);
    let link = node.link();
    (builder.node(node).build().unwrap(), link)
}

#[tokio::test(start_paused = true)]
async fn every_operation_works_on_a_distant_node() {
    for round_trip in [48, 70, 150, 300, 600].map(millis) {
        let (redlock, _) = manager(Redlock::builder(), &SimNode::new("a"), round_trip);
        for _ in 0..3 {
            let guard = redlock.try_lock("job").await.unwrap();
            guard.extend(10 * SECOND).await.unwrap();
            assert!(redlock.inspect("job").await.state().owner().is_some());
            let asked = Instant::now();
            guard.release().await.unwrap();
            assert_eq!(asked.elapsed(), round_trip, "the release is confirmed");
        }
        let _first = redlock.try_lock_shared("catalog").await.unwrap();
        sleep(SECOND).await;
        let _late = redlock.try_lock_shared("catalog").await.unwrap();
        let preflight = redlock.preflight().await;
        assert!(preflight.warnings.is_empty(), "{preflight}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_node_timeout_adapts_to_the_round_trip_time_unless_it_is_configured() {
    let fixed = Redlock::builder().node_timeout(millis(120));
    for (builder, round_trip, expected) in [
        (Redlock::builder(), 2, 50),
        (Redlock::builder(), 100, 300),
        (Redlock::builder(), 600, 1_000),
        (fixed, 100, 120),
    ] {
        let (redlock, link) = manager(builder, &SimNode::new("a"), millis(round_trip));
        warm_up(&redlock).await;
        link.set(network(NEVER));
        let asked = Instant::now();
        let error = redlock.try_lock("job").await.unwrap_err().to_string();
        assert_eq!(asked.elapsed(), millis(expected));
        assert!(
            error.contains(&format!("node_timeout of {expected}ms")),
            "{error}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn processes_take_turns_on_a_distant_node() {
    let node = SimNode::new("a");
    let process = || manager(Redlock::builder(), &node, millis(150)).0;
    let busy = process();
    tokio::spawn(async move {
        loop {
            let _guard = busy.lock("job").await.unwrap();
            sleep(millis(200)).await;
        }
    });
    sleep(SECOND).await;
    drop(process().lock("job").wait(3 * SECOND).await.unwrap());
}

#[tokio::test(start_paused = true)]
async fn a_lock_takes_less_than_a_second_after_an_idle_connection_went_silent() {
    for builder in [
        Redlock::builder(),
        Redlock::builder().node_timeout(30 * SECOND),
    ] {
        let (redlock, link) = manager(builder, &SimNode::new("a"), millis(2));
        warm_up(&redlock).await;
        sleep(SECOND).await;
        link.set(network(NEVER));
        let let_new_connections_work = async {
            sleep(millis(1)).await;
            link.set(network(millis(2)));
        };
        let (guard, ()) = tokio::join!(
            timeout(SECOND, redlock.lock("job")),
            let_new_connections_work
        );
        drop(guard.unwrap().unwrap());
    }
}
