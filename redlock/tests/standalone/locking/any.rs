//! `lock_any` and `try_lock_any`, on a paused clock.

use std::assert_matches;
use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::poll;
use redlock::{Guard, LockError, Redlock, SimNode};
use tokio::time::{Instant, sleep, timeout};

use crate::support::simulated::{LATENCY, cut_off, linked_process, process, three_nodes};
use crate::support::{SECOND, millis};

fn names(count: usize) -> Vec<String> {
    (0..count).map(|slot| format!("gpu:{slot}")).collect()
}

async fn take_all(redlock: &Redlock, count: usize) -> Vec<Guard> {
    let guards = join_all(names(count).into_iter().map(|name| redlock.lock(name))).await;
    guards.into_iter().map(Result::unwrap).collect()
}

#[tokio::test(start_paused = true)]
async fn lock_any_gives_64_tasks_64_different_names_concurrently() {
    let redlock = process(&three_nodes(), 1);
    assert!(redlock.ready(SECOND).await);
    let start = Instant::now();
    let guards = join_all((0..64).map(|_| redlock.lock_any(names(64)))).await;
    assert!(start.elapsed() <= 6 * LATENCY, "{:?}", start.elapsed());
    let held: BTreeSet<_> = guards
        .iter()
        .flatten()
        .map(|it| it.resource().to_string())
        .collect();
    assert_eq!(held, BTreeSet::from_iter(names(64)));
}

#[tokio::test(start_paused = true)]
async fn try_lock_any_picks_a_random_free_name() {
    let redlock = process(&three_nodes(), 1);
    let mut taken = BTreeSet::new();
    for _ in 0..60 {
        let guard = redlock.try_lock_any(names(4)).await.unwrap();
        taken.insert(guard.resource().to_string());
    }
    assert_eq!(taken, BTreeSet::from_iter(names(4)));
}

#[tokio::test(start_paused = true)]
async fn lock_any_without_waiting_finds_the_last_free_name() {
    let nodes = three_nodes();
    let (holder, redlock) = (process(&nodes, 1), process(&nodes, 2));
    let _held = take_all(&holder, 63).await;
    let at_once = || redlock.lock_any(names(64)).wait(Duration::ZERO);
    for request in [redlock.try_lock_any(names(64)), at_once()] {
        assert_eq!(request.await.unwrap().resource().names(), ["gpu:63"]);
    }
    let _last = holder.lock("gpu:63").ttl(SECOND).await.unwrap();
    for request in [
        redlock.try_lock_any(names(64)),
        at_once(),
        at_once().wait(SECOND),
    ] {
        let error = request.await.unwrap_err();
        assert!(
            error.is_contended() && error.retry_after().unwrap() <= SECOND,
            "{error}"
        );
        assert!(
            error.to_string().contains("`gpu:63` is held by process 1"),
            "{error}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn releasing_any_name_wakes_a_lock_any_waiter_in_another_process() {
    let nodes = three_nodes();
    let (holder, redlock) = (process(&nodes, 1), process(&nodes, 2));
    for slot in 0..8 {
        let mut held = take_all(&holder, 8).await;
        let waiter = tokio::spawn(redlock.lock_any(names(8)));
        sleep(5 * SECOND).await;
        let start = Instant::now();
        drop(held.remove(slot));
        let guard = waiter.await.unwrap().unwrap();
        assert_eq!(guard.resource().to_string(), format!("gpu:{slot}"));
        assert!(start.elapsed() <= 10 * LATENCY, "{:?}", start.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn a_lock_any_waiter_keeps_only_one_name_when_all_are_released_together() {
    for holder_is_own in [true, false] {
        let nodes = three_nodes();
        let redlock = process(&nodes, 1);
        let holder = if holder_is_own {
            redlock.clone()
        } else {
            process(&nodes, 2)
        };
        let held = take_all(&holder, 8).await;
        let waiter = tokio::spawn(redlock.lock_any(names(8)).hold_at_least(5 * SECOND));
        sleep(millis(10)).await;
        drop(held);
        let _guard = waiter.await.unwrap().unwrap();
        sleep(millis(10)).await;
        assert_eq!(nodes.each_ref().map(SimNode::len), [1; 3]);
    }
}

#[tokio::test(start_paused = true)]
async fn lock_any_and_lock_waiters_of_one_process_are_served_in_arrival_order() {
    let redlock = process(&three_nodes(), 1);
    let mut held = take_all(&redlock, 2).await;
    let turn = async |task: u64| {
        sleep(millis(task)).await;
        let request = if task == 3 {
            redlock.lock("gpu:1")
        } else {
            redlock.lock_any(names(2))
        };
        let _guard = request.await.unwrap();
        sleep(millis(30)).await;
        Instant::now()
    };
    let release = async {
        sleep(SECOND).await;
        held.pop();
    };
    let (ends, ()) = tokio::join!(join_all((0..8).map(turn)), release);
    assert!(ends.is_sorted(), "{ends:?}");
}

#[tokio::test(start_paused = true)]
async fn lock_any_gets_the_name_of_a_dead_holder_after_its_ttl_while_others_are_busy() {
    let nodes = three_nodes();
    let ((holder, links), redlock) = (linked_process(&nodes, 1), process(&nodes, 2));
    let start = Instant::now();
    let _dead = holder.lock("gpu:0").ttl(3 * SECOND).await.unwrap();
    cut_off(&links);
    let task = async || {
        loop {
            let guard = redlock.lock_any(names(2)).await.unwrap();
            if guard.resource().names() == ["gpu:0"] {
                return;
            }
            sleep(millis(2)).await;
        }
    };
    let any_task = futures_util::future::select_all((0..4).map(|_| Box::pin(task())));
    timeout(10 * SECOND, any_task).await.unwrap();
    assert!(
        (3 * SECOND..millis(3_050)).contains(&start.elapsed()),
        "{:?}",
        start.elapsed()
    );
}

#[tokio::test(start_paused = true)]
async fn a_dropped_lock_any_request_leaves_no_key_and_blocks_no_other_request() {
    for moment in 0..40 {
        let nodes = three_nodes();
        let redlock = process(&nodes, moment);
        let work = async || {
            let _guard = redlock.lock_any(names(2)).await.unwrap();
            sleep(millis(5)).await;
        };
        let start = Instant::now();
        let dropped = join_all((0..4).map(|_| timeout(millis(moment), work())));
        tokio::join!(dropped, join_all((0..4).map(|_| work())));
        assert!(
            start.elapsed() < millis(100),
            "{moment}: {:?}",
            start.elapsed()
        );
        assert!(redlock.close(SECOND).await);
        assert!(nodes.iter().all(SimNode::is_empty), "{moment}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_unpolled_lock_any_request_blocks_no_other_request() {
    let redlock = process(&three_nodes(), 1);
    let held = take_all(&redlock, 2).await;
    let mut forgotten = redlock.lock_any(names(2));
    assert!(poll!(&mut forgotten).is_pending());
    drop(held);
    let next = || redlock.lock_any(names(2)).wait(SECOND);
    let (one, other) = tokio::join!(next(), next());
    assert_ne!(one.unwrap().resource(), other.unwrap().resource());
}

#[tokio::test(start_paused = true)]
async fn new_readers_wait_behind_a_waiting_lock_any_request() {
    let nodes = three_nodes();
    let (readers, redlock) = (process(&nodes, 1), process(&nodes, 2));
    let reader = readers.lock_shared("gpu:0").await.unwrap();
    let waiter = tokio::spawn(redlock.lock_any(names(1)));
    sleep(5 * SECOND).await;
    assert!(
        readers
            .try_lock_shared("gpu:0")
            .await
            .unwrap_err()
            .is_contended()
    );
    drop(reader);
    drop(waiter.await.unwrap().unwrap());
}

#[tokio::test(start_paused = true)]
async fn lock_any_reports_an_outage_as_unavailable_instead_of_contended() {
    let nodes = three_nodes();
    let redlock = process(&nodes, 1);
    nodes[..2].iter().for_each(SimNode::stop);
    let error = redlock.try_lock_any(names(8)).await.unwrap_err();
    assert_matches!(error, LockError::Unavailable { .. }, "{error}");
    sleep(SECOND).await;
    assert_eq!(nodes[2].counts().grants, 1, "no second name is tried");
    let error = redlock.lock_any(names(8)).await.unwrap_err();
    assert!(!error.is_contended(), "{error}");
}

#[tokio::test(start_paused = true)]
async fn try_lock_any_finds_a_free_name_while_another_depends_on_a_silent_node() {
    for seed in 2..12 {
        let nodes = three_nodes();
        let (holder, holder_links) = linked_process(&nodes, 1);
        cut_off(&holder_links[..1]);
        let _held = holder.lock("gpu:0").await.unwrap();
        let (redlock, links) = linked_process(&nodes, seed);
        assert!(redlock.ready(SECOND).await);
        cut_off(&links[2..]);
        let guard = redlock.try_lock_any(names(2)).await.unwrap();
        assert_eq!(guard.resource().names(), ["gpu:1"]);
    }
}

#[tokio::test(start_paused = true)]
async fn lock_any_applies_owner_ttl_fence_floor_and_key_prefix() {
    let builder = Redlock::builder().node(SimNode::new("a"));
    let redlock = builder.key_prefix("app:").build().unwrap();
    let request = redlock.lock_any(names(1)).owner("job 17").ttl(SECOND);
    let work = request.fence_floor(1_u64 << 52).run(async |lease| {
        assert!(lease.validity() <= SECOND && lease.fence().get() > 1 << 52);
        assert_eq!(lease.resource().names(), ["gpu:0"]);
        redlock.inspect("gpu:0").await.holder()
    });
    assert_eq!(work.await.unwrap().as_deref(), Some("job 17"));
}

#[tokio::test(start_paused = true)]
async fn lock_any_rejects_invalid_names_before_contacting_a_node() {
    let nodes = three_nodes();
    let redlock = process(&nodes, 1);
    for (names, expected) in [
        (names(0), "0 names to choose from, expected 1 to 64"),
        (names(65), "65 names to choose from, expected 1 to 64"),
        (
            [names(2), names(1)].concat(),
            "`gpu:0` is invalid: it is given twice",
        ),
        (vec!["a".to_owned(), String::new()], "0 bytes long"),
    ] {
        for request in [redlock.lock_any(&names), redlock.try_lock_any(&names)] {
            let error = request.await.unwrap_err();
            assert_matches!(error, LockError::InvalidResource { .. }, "{error}");
            assert!(error.to_string().contains(expected), "{error}");
        }
    }
    assert_eq!(nodes[0].counts().grants, 0);
}
