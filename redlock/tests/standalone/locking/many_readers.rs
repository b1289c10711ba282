//! The readers of a process share one place in the list of a name, and that list has a limit.

use std::assert_matches;

use futures_util::FutureExt as _;
use futures_util::future::try_join_all;
use redlock::{Guard, LockError, LossReason, NodeState, Redlock, ReleaseError, SimNetwork};
use tokio::time::{sleep, timeout};

use crate::support::simulated::{linked_process, process, three_nodes};
use crate::support::{SECOND, millis};

/// Longer than readers share a claim without asking the nodes.
const LATER: std::time::Duration = millis(150);

/// How many places the list on the first node has.
async fn places(redlock: &Redlock) -> usize {
    match &redlock.inspect("catalog").await.nodes[0].state {
        NodeState::Held { value, .. } => value.iter().filter(|byte| **byte == b'\n').count() / 2,
        _ => 0,
    }
}

#[tokio::test(start_paused = true)]
async fn all_readers_of_a_process_share_one_entry_in_the_reader_list() {
    let nodes = three_nodes();
    let redlock = process(&nodes, 1);
    let together = (0..300).map(|_| redlock.try_lock_shared("catalog"));
    let mut readers = try_join_all(together).await.unwrap();
    for number in 0..30 {
        sleep(LATER).await;
        let request = redlock
            .lock_shared("catalog")
            .ttl((2 + number % 3) * SECOND);
        readers.push(request.await.unwrap());
        // The newest reader is not always the last to leave.
        drop(redlock.lock_shared("catalog").renew(false).await.unwrap());
        readers.swap_remove(0).release().await.unwrap();
    }
    assert_eq!(places(&redlock).await, 1);
    sleep(30 * SECOND).await;
    assert!(readers.iter().all(|reader| reader.is_valid()));
    let writer = process(&nodes, 2);
    let last = readers.pop().unwrap();
    drop(readers);
    assert!(writer.try_lock("catalog").await.unwrap_err().is_contended());
    let token = last.fence();
    last.release().await.unwrap();
    assert!(writer.try_lock("catalog").await.unwrap().fence() > token);
}

#[tokio::test(start_paused = true)]
async fn a_reader_that_joins_later_gets_its_own_ttl_and_fence_floor() {
    let redlock = process(&three_nodes(), 1);
    let first = redlock.lock_shared("catalog").await.unwrap();
    sleep(2 * SECOND).await;
    for ttl in [SECOND, 10 * SECOND] {
        let late = redlock.try_lock_shared("catalog").ttl(ttl).await.unwrap();
        assert!((ttl * 9 / 10..ttl).contains(&late.validity()), "{late:?}");
    }
    let above = redlock.lock_shared("catalog").fence_floor(first.fence());
    assert!(above.await.unwrap().fence() > first.fence());
}

#[tokio::test(start_paused = true)]
async fn a_late_reader_waits_behind_the_writer_of_another_process() {
    let nodes = three_nodes();
    let redlock = process(&nodes, 1);
    let first = redlock.lock_shared("catalog").await.unwrap();
    let writer = tokio::spawn(process(&nodes, 2).lock("catalog"));
    sleep(LATER).await;
    let late = redlock.lock_shared("catalog").wait(3 * SECOND).await;
    assert!(late.unwrap_err().is_contended());
    writer.abort();
    sleep(LATER).await;
    let late = redlock.lock_shared("catalog").await.unwrap();
    assert_eq!(places(&redlock).await, 1, "after the writer has given up");
    let writer = tokio::spawn(process(&nodes, 3).lock("catalog"));
    sleep(LATER).await;
    drop((first, late));
    let written = timeout(millis(20), writer).await;
    assert!(written.unwrap().unwrap().is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_late_reader_does_not_hide_that_the_others_have_lost_the_lock() {
    let nodes = three_nodes();
    let redlock = process(&nodes, 1);
    let first = redlock.lock_shared("catalog").await.unwrap();
    for node in &nodes {
        node.stop();
        node.start(false);
    }
    sleep(LATER).await;
    let late = redlock.lock_shared("catalog").await.unwrap();
    assert_eq!(first.lost().await, LossReason::Quorum);
    assert!(late.is_valid() && late.fence() > first.fence());
}

#[tokio::test(start_paused = true)]
async fn a_full_reader_list_blocks_a_new_process_but_not_a_listed_one() {
    let nodes = three_nodes();
    let listed = process(&nodes, 1);
    let mut readers: Vec<Guard> = Vec::new();
    for number in 1..256 {
        let own_place = listed.lock_shared("catalog").owner(format!("job {number}"));
        readers.push(own_place.await.unwrap());
    }
    let _plain = listed.lock_shared("catalog").await.unwrap();
    sleep(LATER).await;
    let _late = listed.try_lock_shared("catalog").await.unwrap();

    let new = process(&nodes, 2);
    let error = new.try_lock_shared("catalog").await.unwrap_err();
    assert!(
        error.to_string().contains("256 reading processes"),
        "{error}"
    );
    assert_matches!(
        error,
        LockError::Contended {
            too_many_readers: true,
            is_shared: true,
            ..
        }
    );
    let waiting = tokio::spawn(new.lock_shared("catalog"));
    sleep(LATER).await;
    assert!(!waiting.is_finished());
    readers.pop();
    assert!(timeout(2 * SECOND, waiting).await.unwrap().unwrap().is_ok());
}

#[tokio::test(start_paused = true)]
async fn overlapping_rejected_read_attempts_do_not_starve_a_writer() {
    let nodes = three_nodes();
    let (redlock, links) = linked_process(&nodes, 1);
    let writer = process(&nodes, 2);
    let first = redlock.lock_shared("catalog").await.unwrap();
    for link in &links {
        link.set(SimNetwork::new().latency(millis(10)..=millis(10)));
    }
    let asking = async {
        loop {
            tokio::spawn(redlock.try_lock_shared("catalog").map(drop));
            sleep(millis(2)).await;
        }
    };
    let writing = async {
        let waiting = tokio::spawn(writer.lock("catalog").wait(SECOND));
        sleep(LATER).await;
        drop(first);
        waiting.await.unwrap()
    };
    tokio::select! {
        written = writing => drop(written.unwrap()),
        () = asking => {}
    }
}

#[tokio::test(start_paused = true)]
async fn releasing_one_of_several_readers_reports_a_lost_lock() {
    let nodes = three_nodes();
    let redlock = process(&nodes, 1);
    let readers = (0..3).map(|_| redlock.lock_shared("catalog"));
    let mut readers = try_join_all(readers).await.unwrap();
    sleep(LATER).await;
    assert_eq!(readers.pop().unwrap().release().await, Ok(()));
    for node in &nodes {
        node.stop();
        node.start(false);
    }
    sleep(LATER).await;
    let lost = Err(ReleaseError::Expired(LossReason::Quorum));
    assert_eq!(readers.pop().unwrap().release().await, lost);
}

#[tokio::test(start_paused = true)]
async fn the_hold_at_least_of_a_reader_keeps_writers_out_although_another_reader_leaves_last() {
    for comes_first in [true, false] {
        let nodes = three_nodes();
        let redlock = process(&nodes, 1);
        let plain = redlock.lock_shared("catalog");
        let lasting = redlock.lock_shared("catalog").hold_at_least(SECOND);
        let (lasting, plain) = if comes_first {
            (lasting.await, plain.await)
        } else {
            let plain = plain.await;
            (lasting.await, plain)
        };
        lasting.unwrap().release().await.unwrap();
        plain.unwrap().release().await.unwrap();
        let writer = process(&nodes, 2).try_lock("catalog").await;
        assert!(writer.unwrap_err().is_contended());
    }
}
