//! `watch` and `list`, on a paused clock.

use std::assert_matches;
use std::cell::Cell;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use redlock::{Cause, LockState, SimNode, Watch};
use tokio::time::{sleep, timeout};

use crate::support::simulated::{cut_off, linked_process, process, three_nodes};
use crate::support::{SECOND, millis};

async fn within_a_second(watch: &mut Watch) -> LockState {
    timeout(SECOND, watch.next()).await.unwrap().unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_watch_yields_the_current_lock_state_and_then_only_changes() {
    let nodes = three_nodes();
    let leading = process(&nodes, 1).lock("leader").await.unwrap();
    let mut watch = process(&nodes, 2).watch("leader");
    assert_eq!(within_a_second(&mut watch).await.owner(), Some("process 1"));
    assert!(timeout(60 * SECOND, watch.changed()).await.is_err());
    drop(leading);
    assert_eq!(within_a_second(&mut watch).await, LockState::Free);
}

#[tokio::test(start_paused = true)]
async fn a_watch_shows_each_new_holder_after_the_previous_one_is_cut_off() {
    let nodes = three_nodes();
    let mut watch = process(&nodes, 0).watch("leader");
    assert_eq!(watch.changed().await, LockState::Free);
    let mut killed = Vec::new();
    for number in 1..=4 {
        let (candidate, links) = linked_process(&nodes, number);
        killed.push(candidate.lock("leader").await.unwrap());
        let state = within_a_second(&mut watch).await;
        assert_eq!(state.to_string(), format!("held by process {number}"));
        cut_off(&links);
    }
}

#[tokio::test(start_paused = true)]
async fn without_a_quorum_a_watch_reports_unknown_instead_of_free() {
    let nodes = three_nodes();
    let (redlock, links) = linked_process(&nodes, 1);
    let mut watch = redlock.watch("leader");
    assert_eq!(watch.changed().await, LockState::Free);
    cut_off(&links[..1]);
    assert!(timeout(60 * SECOND, watch.changed()).await.is_err());
    cut_off(&links[..2]);
    let state = within_a_second(&mut watch).await;
    assert_matches!(&state, LockState::Unknown { nodes, .. } if nodes.len() == 2, "{state}");
    assert!(timeout(60 * SECOND, watch.changed()).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn watch_and_list_report_a_lock_as_unknown_if_a_dead_node_decides_it() {
    let nodes = three_nodes();
    let ((holder, links), redlock) = (linked_process(&nodes, 1), process(&nodes, 2));
    cut_off(&links[..1]);
    let guard = holder.lock("leader").await.unwrap();
    nodes[1].stop();
    let state = redlock.watch("leader").changed().await;
    assert!(
        guard.is_valid() && matches!(state, LockState::Unknown { .. }),
        "{state}"
    );
    let listing = redlock.list("").await.unwrap();
    assert_eq!(
        (listing.locks, listing.unknown),
        (vec![], vec!["leader".to_owned()])
    );
}

#[tokio::test(start_paused = true)]
async fn watching_an_invalid_lock_name_yields_unknown_with_the_reason() {
    let state = process(&three_nodes(), 1).watch("").changed().await;
    let LockState::Unknown { nodes, .. } = &state else {
        panic!("{state}")
    };
    assert_eq!(nodes[0].cause, Cause::InvalidResource);
    assert!(nodes[0].detail.contains("expected 1 to 1024"), "{state}");
}

/// Returns how many turns two processes get in ten seconds, beside this many watching processes.
async fn turns_beside(watchers: u64) -> u32 {
    let nodes: [SimNode; 3] = three_nodes();
    let turns = Cell::new(0);
    let work = async |seed| {
        let redlock = process(&nodes, seed);
        loop {
            let guard = redlock.lock("job").await.unwrap();
            sleep(millis(5)).await;
            guard.release().await.unwrap();
            turns.set(turns.get() + 1);
        }
    };
    let watch = |seed| process(&nodes, 10 + seed).watch("job").count();
    let all = async {
        tokio::join!(
            join_all([1, 2].map(work)),
            join_all((0..watchers).map(watch))
        )
    };
    assert!(timeout(10 * SECOND, all).await.is_err());
    turns.get()
}

#[tokio::test(start_paused = true)]
async fn ten_watchers_do_not_slow_a_contended_lock() {
    let (alone, watched) = (turns_beside(0).await, turns_beside(10).await);
    assert!(
        alone > 500 && watched * 100 >= alone * 99,
        "{alone} and {watched} turns"
    );
}
