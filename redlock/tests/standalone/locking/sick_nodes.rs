//! Requests whose quick nodes disagree, while the other nodes are distant or frozen.

use std::time::Duration;

use redlock::{Guard, LockRequest, Redlock, SimLink, SimNetwork, SimNode};
use tokio::time::{Instant, sleep};

use crate::support::simulated::{linked_process, process, three_nodes};
use crate::support::{SECOND, millis};

/// Round trips to a sick node.
const DISTANT: Duration = millis(400);
const FROZEN: Duration = Duration::from_mins(10);
/// Enough for a few attempts on the quick nodes, but less than the shortest node timeout.
const QUICKLY: Duration = millis(40);

const REQUESTS: [fn(&Redlock) -> LockRequest; 4] = [
    |redlock| redlock.try_lock("job"),
    |redlock| redlock.try_lock_shared("job"),
    |redlock| redlock.try_lock(["job", "other"]),
    |redlock| redlock.try_lock_any(["job", "other"]),
];

fn set_round_trip(links: &[SimLink], round_trip: Duration) {
    for link in links {
        link.set(SimNetwork::new().latency(round_trip / 2..=round_trip / 2));
    }
}

/// Returns a manager whose sick minority has had `round_trip` for `sick_for`, and the guard of a
/// rival that has its keys on only one quick node.
async fn split_nodes(count: usize, round_trip: Duration, sick_for: Duration) -> (Redlock, Guard) {
    let nodes: Vec<_> = (0..count).map(|it| SimNode::new(it.to_string())).collect();
    let (redlock, links) = linked_process(&nodes, 1);
    redlock.inspect("connect").await;
    set_round_trip(&links[count / 2 + 1..], round_trip);
    tokio::join!(redlock.inspect("notice the change"), sleep(sick_for));
    let rival = process(&nodes[..1], 2).lock(["job", "other"]).await;
    (redlock, rival.unwrap())
}

/// After 6 s, the manager is trying to reconnect to a frozen node. A rival that stays for 15 ms has
/// blocked two attempts, so it looks like a stale key.
#[tokio::test(start_paused = true)]
async fn a_waiter_gets_the_lock_from_the_quick_nodes_as_soon_as_its_rival_leaves() {
    for (count, rival_stays) in [(3, 1), (3, 15), (5, 1), (5, 15)] {
        for (round_trip, sick_for) in [(DISTANT, SECOND), (FROZEN, SECOND), (FROZEN, 6 * SECOND)] {
            for request in REQUESTS {
                let (redlock, rival) = split_nodes(count, round_trip, sick_for).await;
                let waiting = tokio::spawn(request(&redlock).wait(None));
                sleep(millis(rival_stays)).await;
                drop(rival);
                let left = Instant::now();
                let _guard = waiting.await.unwrap().unwrap();
                assert!(left.elapsed() < QUICKLY, "{count} nodes, {round_trip:?}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_name_with_a_stale_key_on_a_quick_node_is_granted_through_a_distant_one() {
    for count in [3, 5] {
        for request in REQUESTS {
            for wait in [None, Some(0), Some(1), Some(3), Some(20), Some(5_000)] {
                let (redlock, _stale) = split_nodes(count, DISTANT, SECOND).await;
                let began = Instant::now();
                let result = match wait {
                    Some(wait) => request(&redlock).wait(millis(wait)).await,
                    None => request(&redlock).await,
                };
                assert!(result.is_ok(), "{count} nodes, {wait:?}: {result:?}");
                assert!(began.elapsed() < DISTANT + QUICKLY, "{count}, {wait:?}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_split_is_decided_without_a_retry_if_the_last_node_is_only_a_little_slower() {
    let round_trip = millis(4);
    let (redlock, _stale) = split_nodes(3, round_trip, SECOND).await;
    let began = Instant::now();
    let _guard = redlock.lock("job").await.unwrap();
    assert_eq!(began.elapsed(), round_trip);
}

#[tokio::test(start_paused = true)]
async fn a_request_that_loses_next_to_a_frozen_node_reports_contention_without_waiting_for_it() {
    for (count, sick_for) in [(3, SECOND), (3, 6 * SECOND), (5, SECOND), (5, 6 * SECOND)] {
        for request in REQUESTS {
            let (redlock, _rival) = split_nodes(count, FROZEN, sick_for).await;
            for request in [request(&redlock), request(&redlock).wait(millis(20))] {
                let began = Instant::now();
                let error = request.await.unwrap_err();
                assert!(error.is_contended() && began.elapsed() < QUICKLY, "{error}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_next_task_does_not_wait_for_a_release_that_only_a_frozen_node_can_confirm() {
    let nodes = three_nodes();
    let (redlock, links) = linked_process(&nodes, 1);
    let rival = process(&nodes[..1], 2).lock("job").await.unwrap();
    let guard = redlock.lock("job").renew(false).await.unwrap();
    drop(rival);
    // After a long hold, a process waits for its release to learn whether others go first.
    sleep(2 * SECOND).await;
    set_round_trip(&links[2..], FROZEN);
    drop(guard);
    let began = Instant::now();
    let _next = redlock.lock("job").await.unwrap();
    assert!(began.elapsed() < QUICKLY, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn readers_join_and_leave_without_waiting_for_a_frozen_node_that_has_their_claim() {
    let nodes = three_nodes();
    let (redlock, links) = linked_process(&nodes, 1);
    let rival = process(&nodes[..1], 2).lock("job").await.unwrap();
    let first = redlock.lock_shared("job").renew(false).await.unwrap();
    drop(rival);
    set_round_trip(&links[2..], FROZEN);
    tokio::join!(redlock.inspect("notice the change"), sleep(SECOND));
    let began = Instant::now();
    let _second = redlock.lock_shared("job").await.unwrap();
    first.release().await.unwrap();
    assert!(began.elapsed() < QUICKLY, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_waiter_backs_off_behind_a_holder_whose_quorum_includes_a_distant_node() {
    let nodes = three_nodes();
    let _holder = process(&nodes[1..], 2).lock("job").await.unwrap();
    let (redlock, links) = linked_process(&nodes, 1);
    set_round_trip(&links[2..], millis(20));
    redlock.lock("job").wait(20 * SECOND).await.unwrap_err();
    // After the first few pauses, each lasts at least half a second.
    let attempts = nodes[0].counts().grants;
    assert!(attempts < 45, "{attempts} attempts");
    // A waiter that has seen the holder makes no last attempt when its time is over.
    let began = Instant::now();
    redlock.lock("job").wait(millis(120)).await.unwrap_err();
    assert!(began.elapsed() < millis(130), "{:?}", began.elapsed());
}

/// Returns a manager whose last node is distant, and the guard of a reader. A writer that reaches
/// only the first node waits for that reader.
async fn marked_on_first_node(nodes: &[SimNode]) -> (Redlock, Guard) {
    let (redlock, links) = linked_process(nodes, 1);
    set_round_trip(&links[2..], DISTANT);
    redlock.inspect("connect").await;
    let reader = process(&nodes[..1], 2).lock_shared("job").await.unwrap();
    tokio::spawn(process(&nodes[..1], 3).lock("job").wait(None));
    sleep(SECOND).await;
    (redlock, reader)
}

#[tokio::test(start_paused = true)]
async fn a_reader_passes_a_writers_mark_on_one_quick_node_through_a_distant_one() {
    let (redlock, _reader) = marked_on_first_node(&three_nodes()).await;
    let began = Instant::now();
    let _guard = redlock.lock_shared("job").await.unwrap();
    let took = began.elapsed();
    assert!((DISTANT..DISTANT + QUICKLY).contains(&took), "{took:?}");
}

#[tokio::test(start_paused = true)]
async fn a_reader_that_waits_for_a_distant_node_gives_way_to_a_writer_that_it_blocks() {
    let nodes = three_nodes();
    let (redlock, _reader) = marked_on_first_node(&nodes).await;
    tokio::spawn(redlock.lock_shared("job"));
    sleep(QUICKLY).await;
    let writer = process(&nodes[1..2], 4);
    assert!(writer.try_lock("job").await.unwrap_err().is_contended());
    let _guard = writer.lock("job").wait(DISTANT / 2).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_request_that_finds_a_key_reports_an_outage_if_no_quorum_responds() {
    for (count, waits) in (2..=5).flat_map(|count| [(count, false), (count, true)]) {
        for request in REQUESTS {
            let nodes: Vec<_> = (0..count).map(|it| SimNode::new(it.to_string())).collect();
            let _rival = process(&nodes[1..2], 2)
                .lock(["job", "other"])
                .await
                .unwrap();
            let (redlock, links) = linked_process(&nodes, 1);
            redlock.inspect("connect").await;
            set_round_trip(&links[..1], FROZEN);
            nodes[count / 2 + 1..].iter().for_each(SimNode::stop);
            let request = request(&redlock);
            let request = if waits { request.wait(SECOND) } else { request };
            let error = request.await.unwrap_err();
            let names_the_node = error.to_string().contains("0: timeout");
            assert!(
                !error.is_contended() && names_the_node,
                "{count}, {waits}: {error}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_process_finds_the_holder_through_a_distant_node_that_is_still_connecting() {
    let nodes = three_nodes();
    let _holder = process(&nodes, 2).lock("job").await.unwrap();
    nodes[0].stop();
    let (redlock, links) = linked_process(&nodes, 1);
    set_round_trip(&links[2..], DISTANT);
    let error = redlock.try_lock("job").await.unwrap_err();
    assert!(error.to_string().contains("held by process 2"), "{error}");
}
