//! A process that asks for its lock again at once does not keep it from others.

use std::time::Duration;

use redlock::Redlock;
use tokio::time::sleep;

use crate::support::simulated::{process, three_nodes};
use crate::support::{SECOND, millis};

async fn keep_busy(redlock: Redlock, work: Duration) {
    loop {
        let _guard = redlock.lock("job").wait(None).await.unwrap();
        sleep(work).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_waiting_process_gets_the_lock_within_two_leases_of_any_length() {
    for work in [300, 990, 1_000, 1_010, 3_000].map(millis) {
        let nodes = three_nodes();
        let busy = tokio::spawn(keep_busy(process(&nodes, 1), work));
        let waiting = process(&nodes, 2);
        for request in [waiting.lock("job"), waiting.lock_any(["job"])] {
            sleep(5 * SECOND).await;
            let guard = request.wait(2 * work + millis(50)).await;
            assert!(guard.is_ok(), "{work:?}: {guard:?}");
        }
        busy.abort();
    }
}

#[tokio::test(start_paused = true)]
async fn a_lease_says_whether_another_process_wanted_its_lock() {
    let nodes = three_nodes();
    let (first, second) = (process(&nodes, 1), process(&nodes, 2));
    let guard = first.lock("job").await.unwrap();
    assert!(!guard.was_contended());
    let wait = async { second.lock("job").await.unwrap().was_contended() };
    let work = async {
        sleep(millis(50)).await;
        guard.release().await.unwrap();
    };
    assert!(tokio::join!(wait, work).0, "it has waited");
    assert!(
        first.lock("job").await.unwrap().was_contended(),
        "another has waited for it"
    );

    sleep(2 * SECOND).await;
    assert!(!first.lock("job").await.unwrap().was_contended());
}
