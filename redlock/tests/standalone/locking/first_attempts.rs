//! A task that finds its name unused asks at once. Tasks that arrive during this attempt wait
//! behind it.

use futures_util::FutureExt as _;
use tokio::time::{sleep, timeout};

use crate::support::simulated::{process, three_nodes};
use crate::support::{SECOND, millis};

#[tokio::test(start_paused = true)]
async fn a_waiter_keeps_its_place_in_the_queue_when_its_first_attempt_fails() {
    let nodes = three_nodes();
    let (redlock, other) = (process(&nodes, 1), process(&nodes, 2));
    let held = other.lock("job").await.unwrap();
    let token = async || redlock.lock("job").await.unwrap().fence();
    let releasing = async {
        sleep(SECOND).await;
        held.release().await.unwrap();
    };
    let (first, second, third, ()) =
        futures_util::future::join4(token(), token(), token(), releasing).await;
    assert!(first < second && second < third);
}

#[tokio::test(start_paused = true)]
async fn the_next_waiter_tries_at_once_when_the_first_lock_request_is_dropped() {
    let redlock = process(&three_nodes(), 1);
    redlock.lock("warm-up").await.unwrap().abandon();
    let mut first = redlock.lock("job");
    assert!((&mut first).now_or_never().is_none());
    let second = tokio::spawn(redlock.lock("job"));
    sleep(millis(50)).await;
    drop(first);
    // Much sooner than the task would check its turn by itself.
    let second = timeout(millis(50), second).await.unwrap();
    drop(second.unwrap().unwrap());
}

#[tokio::test(start_paused = true)]
async fn an_unpolled_first_lock_request_blocks_the_lock_only_for_its_ttl() {
    let redlock = process(&three_nodes(), 1);
    let mut first = redlock.lock("job").ttl(2 * SECOND);
    assert!((&mut first).now_or_never().is_none());
    drop(redlock.lock("job").wait(4 * SECOND).await.unwrap());
}

/// The unpolled requests have all permits of the manager.
#[tokio::test(start_paused = true)]
async fn unpolled_requests_for_other_names_delay_a_lock_by_at_most_a_second_or_its_wait() {
    let redlock = process(&three_nodes(), 1);
    assert!(redlock.ready(SECOND).await);
    let request = |name: u32| redlock.try_lock(name.to_string());
    let mut unpolled: Vec<_> = (0..256).map(request).collect();
    assert!(unpolled.iter_mut().all(|it| it.now_or_never().is_none()));
    for wait in [millis(100), 30 * SECOND] {
        let request = redlock.lock("job").wait(wait);
        let guard = timeout(wait.min(SECOND) + millis(100), request).await;
        guard.unwrap().unwrap().release().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_dropped_attempt_is_undone_on_a_node_that_was_down_for_a_moment() {
    let nodes = three_nodes();
    let redlock = process(&nodes, 1);
    let mut request = redlock.try_lock("job");
    assert!((&mut request).now_or_never().is_none());
    sleep(millis(100)).await;
    assert!(!nodes[0].is_empty());
    nodes[0].stop();
    drop(request);
    sleep(SECOND).await;
    nodes[0].start(true);
    sleep(5 * SECOND).await;
    assert!(nodes[0].is_empty());
}
