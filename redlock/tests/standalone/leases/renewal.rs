//! Renewal and the end of a lease, with a paused clock.

use std::assert_matches;

use futures_util::FutureExt as _;
use redlock::{LockError, LossReason, Redlock, RestartGuard, RunError, SimNetwork, SimNode};

use crate::support::{SECOND, count_lost, millis, take_many};

/// Every renewal has a quorum at once. The third answer always comes too late.
#[tokio::test(start_paused = true)]
async fn one_silent_node_of_three_does_not_delay_renewals() {
    let nodes: Vec<_> = (0..3_u64)
        .map(|number| {
            let quick = SimNetwork::new().latency(millis(1)..=millis(1));
            SimNode::new(format!("node-{number}")).over(quick, number)
        })
        .collect();
    let silent = nodes[2].link();
    let builder = Redlock::builder().nodes(nodes);
    let builder = builder
        .ttl(3 * SECOND)
        .node_timeout(SECOND)
        .restart_guard(RestartGuard::Off);
    let redlock = builder.build().unwrap();
    let guards = take_many(&redlock, 1_500).await;
    silent.set(
        SimNetwork::new()
            .latency(12 * SECOND..=12 * SECOND)
            .notice(600 * SECOND),
    );
    tokio::time::sleep(9 * SECOND).await;
    assert_eq!(count_lost(&guards), 0, "of {}", guards.len());
}

fn simulated(count: usize) -> (Redlock, Vec<SimNode>) {
    let nodes: Vec<_> = (0..count)
        .map(|node| SimNode::new(format!("node-{node}")))
        .collect();
    let builder = Redlock::builder().nodes(&nodes);
    (builder.build().unwrap(), nodes)
}

#[tokio::test(start_paused = true)]
async fn a_guard_is_renewed_for_as_long_as_it_lives() {
    let (redlock, nodes) = simulated(5);
    let guard = redlock.lock("job").ttl(9 * SECOND).await.unwrap();
    for _ in 0..600 {
        tokio::time::sleep(SECOND).await;
        assert!(guard.validity() > 5 * SECOND, "{:?}", guard.validity());
        assert_matches!(
            redlock.try_lock("job").await,
            Err(LockError::Contended { .. })
        );
    }
    drop(guard);
    assert!(nodes.iter().all(SimNode::is_empty));
    tokio::time::sleep(60 * SECOND).await;
    assert!(
        nodes.iter().all(SimNode::is_empty),
        "nothing renews a released lock"
    );
}

#[tokio::test(start_paused = true)]
async fn without_renewal_a_lease_ends_at_its_deadline() {
    let (redlock, _) = simulated(3);
    let guard = redlock
        .lock("job")
        .ttl(9 * SECOND)
        .renew(false)
        .await
        .unwrap();
    let validity = guard.validity();
    assert_eq!(validity, 9 * SECOND - millis(90 + 2));
    let start = tokio::time::Instant::now();
    assert_eq!(guard.lost().await, LossReason::Deadline);
    let late = start.elapsed() - validity;
    assert!(
        late < millis(2),
        "timers have a resolution of a millisecond: {late:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn extend_lengthens_a_lease_and_never_shortens_it() {
    let (redlock, _) = simulated(3);
    let guard = redlock
        .lock("job")
        .ttl(8 * SECOND)
        .renew(false)
        .await
        .unwrap();
    guard.extend(SECOND).await.unwrap();
    assert!(guard.validity() > 7 * SECOND, "{:?}", guard.validity());
    tokio::time::sleep(6 * SECOND).await;
    guard.extend(10 * SECOND).await.unwrap();
    assert!(guard.validity() > 9 * SECOND, "{:?}", guard.validity());
}

#[tokio::test(start_paused = true)]
async fn a_lost_lease_cancels_the_work_of_run_and_a_release_resolves_lost() {
    let (redlock, nodes) = simulated(3);
    let work = redlock.lock("job").ttl(3 * SECOND).renew(false);
    let ran = work
        .run(async |_| tokio::time::sleep(60 * SECOND).await)
        .await;
    assert_matches!(ran, Err(RunError::Lost(LossReason::Deadline)));
    assert!(nodes.iter().all(SimNode::is_empty));

    let guard = redlock.lock("job").await.unwrap();
    let lost = tokio::spawn(guard.lost());
    guard.release().await.unwrap();
    assert_eq!(lost.await.unwrap(), LossReason::Released);
}

#[tokio::test(start_paused = true)]
async fn run_tells_work_that_finished_after_its_lease_from_work_that_was_cancelled() {
    let (redlock, _) = simulated(3);
    let work = redlock.lock("job").ttl(3 * SECOND).renew(false);
    // Blocks until after the deadline, and then ends without another await.
    let ran = work
        .run(async |lease| {
            // The first poll moves the clock, and the future would then only yield.
            let _ = tokio::time::advance(lease.validity()).now_or_never();
            42
        })
        .await;
    assert_matches!(ran, Err(RunError::FinishedLate(LossReason::Deadline)));
}

#[tokio::test(start_paused = true)]
async fn work_under_a_lock_can_be_spawned() {
    let (redlock, _) = simulated(3);
    let local = String::from("moved in");
    let work = redlock.lock("job").run(async move |lease| {
        tokio::task::yield_now().await;
        lease.extend(SECOND).await.map(|()| local.len())
    });
    assert_eq!(tokio::spawn(work).await.unwrap().unwrap().unwrap(), 8);
}
