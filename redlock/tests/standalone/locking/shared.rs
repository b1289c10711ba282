//! The order of readers and writers in one process.

use futures_util::future::join_all;
use redlock::{Redlock, SimNode};

use crate::support::millis;

/// The process has one queue, so a later task does not go first.
#[tokio::test(start_paused = true)]
async fn tasks_of_a_process_keep_their_order() {
    let redlock = Redlock::builder().node(SimNode::new("a")).build().unwrap();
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
}
