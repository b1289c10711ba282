//! A holder learns that its lock was taken away, whatever a minority of the nodes does.

use std::assert_matches;
use std::time::Duration;

use redlock::{ExtendError, LossReason, ReleaseError, RunError};
use tokio::time::{sleep, timeout};

use super::scripted::{NEVER, Scripted};
use crate::support::{SECOND, millis};

/// The first renewal of a lease of 10 s has been answered by then.
const NEXT_RENEWAL: Duration = millis(3_400);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Health {
    Healthy,
    Dead,
    Hung,
    /// It answers after the node timeout.
    Slow,
}

#[derive(Clone, Copy, Debug)]
enum Way {
    Release,
    Extend,
    Lost,
    Run,
}

/// Returns every state of `count` nodes in which a quorum is healthy. The nodes answer in this
/// order, unless they hang or are slow.
fn states(count: usize) -> Vec<Vec<Health>> {
    let mut states = vec![Vec::new()];
    for _ in 0..count {
        let longer = |state: Vec<Health>| {
            [Health::Healthy, Health::Dead, Health::Hung, Health::Slow]
                .map(|health| [&state[..], &[health]].concat())
        };
        states = states.into_iter().flat_map(longer).collect();
    }
    states.retain(|state| state.iter().filter(|it| **it == Health::Healthy).count() > count / 2);
    states
}

/// Deletes the lock on all nodes, and puts them into `state`.
fn take_away(nodes: &[Scripted], state: &[Health]) {
    for (rank, (node, health)) in (1..).zip(nodes.iter().zip(state)) {
        node.server.stop();
        if *health != Health::Dead {
            node.server.start(false);
        }
        node.answer_after(match health {
            Health::Healthy | Health::Dead => millis(5 * rank),
            Health::Hung => NEVER,
            Health::Slow => millis(200),
        });
    }
}

/// Returns the loss that a holder is told of in this `way`.
async fn told(way: Way, state: &[Health]) -> Option<LossReason> {
    let (redlock, nodes) = Scripted::manager(state.len());
    let held_and_taken = async || {
        let guard = redlock.lock("job").await.unwrap();
        take_away(&nodes, state);
        guard
    };
    match way {
        Way::Release => match held_and_taken().await.release().await {
            Err(ReleaseError::Expired(reason)) => Some(reason),
            _ => None,
        },
        Way::Extend => match held_and_taken().await.extend(10 * SECOND).await {
            Err(ExtendError::Lost(reason)) => Some(reason),
            _ => None,
        },
        Way::Lost => {
            let guard = held_and_taken().await;
            timeout(NEXT_RENEWAL, guard.lost()).await.ok()
        }
        Way::Run => {
            let work = redlock.lock("job").run(async |_| {
                take_away(&nodes, state);
                sleep(NEVER).await;
            });
            match timeout(NEXT_RENEWAL, work).await {
                Ok(Err(RunError::Lost(reason))) => Some(reason),
                _ => None,
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn every_guard_operation_reports_a_lost_lock_despite_a_faulty_minority_of_nodes() {
    let mut missed = Vec::new();
    for state in (1..=5).flat_map(states) {
        for way in [Way::Release, Way::Extend, Way::Lost, Way::Run] {
            let told = told(way, &state).await;
            if told != Some(LossReason::Quorum) {
                missed.push(format!("{way:?} {state:?}: {told:?}"));
            }
        }
    }
    assert!(
        missed.is_empty(),
        "{} times, first {}",
        missed.len(),
        missed[0]
    );
}

/// The dead node and the hung one may still have the lease.
#[tokio::test(start_paused = true)]
async fn a_rejection_by_one_node_is_no_lock_loss_and_costs_at_most_the_node_timeout() {
    let (redlock, nodes) = Scripted::manager(3);
    let guard = redlock.lock("job").await.unwrap();
    take_away(&nodes, &[Health::Dead, Health::Healthy, Health::Hung]);
    let extended = timeout(millis(60), guard.extend(SECOND)).await.unwrap();
    assert_matches!(extended, Err(ExtendError::Unavailable { .. }));
    assert_eq!(timeout(millis(60), guard.release()).await, Ok(Ok(())));
}

#[tokio::test(start_paused = true)]
async fn an_extension_that_is_confirmed_after_the_deadline_is_a_loss_and_the_last_one_sent() {
    let (redlock, nodes) = Scripted::manager(1);
    let request = redlock.lock("job").renew(false).max_hold(60 * SECOND);
    let guard = request.await.unwrap();
    sleep(guard.validity() - millis(10)).await;
    nodes[0].answer_after(millis(20));
    for _ in 0..2 {
        let error = guard.extend(SECOND).await.unwrap_err();
        assert_matches!(error, ExtendError::Lost(LossReason::Deadline));
    }
    assert_eq!(nodes[0].extensions(), 1);
}
