//! The order of readers and writers in one process.

use futures_util::future::join_all;
use redlock::{Redlock, SimNetwork, SimNode};

use crate::support::millis;

/// The process has one queue, so a later task does not go first.
#[tokio::test(start_paused = true)]
async fn readers_and_writers_of_one_process_are_served_in_arrival_order() {
    let node = SimNode::new("a");
    let redlock = Redlock::builder().node(node.clone()).build().unwrap();
    let present = redlock.lock_shared("catalog").await.unwrap();
    let writer = tokio::spawn(redlock.lock("catalog"));
    tokio::time::sleep(millis(10)).await;
    let late = redlock
        .lock_shared("catalog")
        .wait(millis(500))
        .await
        .unwrap_err();
    assert!(late.is_contended(), "{late}");
    let late: Vec<_> = (0..3)
        .map(|_| tokio::spawn(redlock.lock_shared("catalog")))
        .collect();
    tokio::time::sleep(millis(10)).await;
    drop(present);
    let writer = writer.await.unwrap().unwrap();
    assert!(late.iter().all(|reader| !reader.is_finished()));
    drop(writer);
    let late = join_all(late).await;
    assert!(
        late.into_iter()
            .all(|reader| reader.unwrap().unwrap().is_valid()),
        "all of them at once"
    );
    assert!(node.is_empty());
}

fn at_a_distance() -> Redlock {
    let network = SimNetwork::new().latency(millis(5)..=millis(5));
    let node = SimNode::new("a").over(network, 1);
    Redlock::builder().node(node).build().unwrap()
}

#[tokio::test(start_paused = true)]
async fn readers_that_cannot_wait_all_get_a_free_lock() {
    for wait in [millis(0), millis(1)] {
        let redlock = at_a_distance();
        assert!(redlock.ready(millis(1_000)).await);
        let readers = join_all((0..3).map(|_| redlock.lock_shared("free").wait(wait))).await;
        assert!(readers.iter().all(Result::is_ok), "{readers:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_reader_that_cannot_wait_does_not_pass_a_writer() {
    let redlock = at_a_distance();
    assert!(redlock.ready(millis(1_000)).await);
    let reader = || redlock.lock_shared("free").wait(millis(0));
    let (first, writer, last) =
        tokio::join!(reader(), redlock.lock("free").wait(millis(1)), reader());
    assert!(first.is_ok() && writer.is_err());
    assert!(last.unwrap_err().is_contended());
}

#[tokio::test(start_paused = true)]
async fn a_writer_that_cannot_wait_does_not_pass_a_reader() {
    let node = SimNode::new("a");
    let manager = || Redlock::builder().node(node.clone()).build().unwrap();
    let (redlock, held) = (manager(), manager().lock("catalog").await.unwrap());
    let reader = tokio::spawn(redlock.lock_shared("catalog"));
    tokio::time::sleep(millis(10)).await;
    drop(held);
    let writer = redlock.lock("catalog").wait(millis(0)).await;
    assert!(writer.unwrap_err().is_contended());
    drop(reader.await.unwrap().unwrap());
}
