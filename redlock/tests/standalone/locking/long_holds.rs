//! A `hold_at_least` beyond `max_ttl` keeps the name if the request succeeds, and only then.

use std::cell::Cell;
use std::time::Duration;

use redlock::{LossReason, Redlock, RunError, SimNetwork};
use tokio::time::{Instant, interval, sleep, timeout};

use crate::support::recipes::scheduled_job::nightly;
use crate::support::simulated::{LATENCY, cut_off, linked_process, process, three_nodes};
use crate::support::{SECOND, millis};

const MINUTE: Duration = Duration::from_mins(1);
const HOUR: Duration = Duration::from_hours(1);
/// Both rounds of the request are over after four latencies.
const PHASES: std::ops::RangeInclusive<u32> = 0..=6;

async fn is_free(redlock: &Redlock) -> bool {
    redlock.try_lock("report").await.is_ok()
}

#[tokio::test(start_paused = true)]
async fn a_dropped_request_with_a_long_hold_at_least_leaves_the_lock_free() {
    for phase in PHASES {
        let nodes = three_nodes();
        let redlock = process(&nodes, 1);
        assert!(redlock.ready(SECOND).await);
        sleep(SECOND).await;
        let request = redlock.try_lock("report").hold_at_least(HOUR);
        let has_won = timeout(LATENCY * phase, request).await.is_ok();
        sleep(SECOND).await;
        assert_eq!(is_free(&process(&nodes, 2)).await, !has_won, "{phase}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_cut_off_request_with_a_long_hold_at_least_keeps_the_lock_only_if_it_won() {
    let mut results = Vec::new();
    for phase in PHASES {
        let nodes = three_nodes();
        let (redlock, links) = linked_process(&nodes, 1);
        assert!(redlock.ready(SECOND).await);
        sleep(SECOND).await;
        let request = tokio::spawn(redlock.try_lock("report").hold_at_least(HOUR));
        sleep(LATENCY * phase).await;
        cut_off(&links);
        let has_won = request.await.unwrap().is_ok();
        // Longer than any lease.
        sleep(30 * SECOND).await;
        for link in &links {
            link.set(SimNetwork::new().latency(LATENCY..=LATENCY));
        }
        sleep(120 * SECOND).await;
        let other = process(&nodes, 2);
        assert_eq!(is_free(&other).await, !has_won, "{phase}");
        results.push(has_won);
    }
    assert!(results.contains(&true) && results.contains(&false));
}

#[tokio::test(start_paused = true)]
async fn a_release_with_a_long_hold_at_least_writes_the_key_to_a_node_that_lacked_it() {
    let nodes = three_nodes();
    let rival = process(&nodes[2..], 2).lock("report").await.unwrap();
    let request = process(&nodes, 1).try_lock("report").hold_at_least(HOUR);
    let guard = request.await.unwrap();
    let rival_leaves = async {
        sleep(millis(5)).await;
        rival.release().await
    };
    tokio::try_join!(guard.release(), rival_leaves).unwrap();

    nodes[0].stop();
    nodes[0].start(false);
    sleep(HOUR - 60 * SECOND).await;
    let other = process(&nodes, 3);
    assert!(other.try_lock("report").await.unwrap_err().is_contended());
    sleep(61 * SECOND).await;
    assert!(is_free(&other).await);
}

#[tokio::test(start_paused = true)]
async fn a_release_with_a_long_hold_at_least_is_prompt_and_keeps_the_key_of_a_rival() {
    for max_hold in [millis(40), HOUR] {
        let nodes = three_nodes();
        let rival = process(&nodes[2..], 2).lock("report").await.unwrap();
        let request = process(&nodes, 1).try_lock("report").hold_at_least(HOUR);
        let guard = request.max_hold(max_hold).await.unwrap();
        assert_eq!(timeout(millis(100), guard.release()).await, Ok(Ok(())));
        rival.release().await.unwrap();
    }
}

/// The third node grants the lock, but stops before it is asked to keep the key for longer.
#[tokio::test(start_paused = true)]
async fn an_extension_makes_a_restarted_node_keep_the_key_for_a_long_hold_at_least() {
    for keep_data in [true, false] {
        let nodes = three_nodes();
        let redlock = process(&nodes, 1);
        assert!(redlock.ready(SECOND).await);
        let request = tokio::spawn(redlock.try_lock("report").renew(false).hold_at_least(HOUR));
        sleep(2 * LATENCY).await;
        nodes[2].stop();
        let guard = request.await.unwrap().unwrap();
        sleep(SECOND).await;
        nodes[2].start(keep_data);
        sleep(2 * SECOND).await;
        guard.extend(SECOND).await.unwrap();
        sleep(60 * SECOND).await;
        assert!(!nodes[2].is_empty(), "{keep_data}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_abandoned_long_hold_at_least_is_freed_after_an_outage_longer_than_max_ttl() {
    let nodes = three_nodes();
    let redlock = process(&nodes, 1);
    let guard = redlock.lock("report").hold_at_least(HOUR).await.unwrap();
    nodes[0].stop();
    guard.abandon();
    sleep(30 * SECOND).await;
    nodes[0].start(true);
    sleep(60 * SECOND).await;
    assert!(nodes[0].is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_guides_scheduled_job_runs_once_in_the_night_after_it_has_hung() {
    let nodes = three_nodes();
    let instances = [1, 2].map(|seed| process(&nodes, seed));
    let reports = Cell::new(0);
    let report = async || reports.set(reports.get() + 1);
    let first_night = timeout(25 * HOUR, nightly(&instances[0], std::future::pending));
    let second_night = async {
        sleep(24 * HOUR).await;
        for instance in &instances {
            nightly(instance, report).await.unwrap();
        }
    };
    let (hung, ()) = tokio::join!(first_night, second_night);
    assert_eq!(reports.get(), 1);
    let is_reported = matches!(hung, Ok(Err(RunError::Lost(LossReason::MaxHold))));
    assert!(is_reported, "{hung:?}");
}

/// The guide's advice for timers that count from each instance's start.
#[tokio::test(start_paused = true)]
async fn a_job_that_holds_for_its_whole_interval_runs_once_in_each_on_timers_that_are_apart() {
    let nodes = three_nodes();
    let (began, reports) = (Instant::now(), Cell::new(0));
    let instance = async |number: u32| {
        sleep(11 * MINUTE * number).await;
        let redlock = process(&nodes, number.into());
        let mut timer = interval(5 * MINUTE);
        while timer.tick().await < began + 4 * HOUR {
            let request = redlock.lock("report").wait(SECOND).hold_at_least(HOUR);
            if request.await.is_ok() {
                reports.set(reports.get() + 1);
            }
        }
    };
    futures_util::future::join_all((0..5).map(instance)).await;
    assert_eq!(reports.get(), 4);
}
