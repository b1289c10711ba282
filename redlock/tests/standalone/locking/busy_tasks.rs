//! Tasks of one process do not keep a lock among themselves.

use redlock::{Redlock, SimNode};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::support::simulated::{process, three_nodes};
use crate::support::{SECOND, millis};

async fn keep_busy(redlock: Redlock) {
    loop {
        let _guard = redlock.lock("job").wait(None).await.unwrap();
        sleep(millis(1)).await;
    }
}

/// Sixteen tasks of one process hand the lock to each other without a pause.
#[tokio::test(start_paused = true)]
async fn busy_tasks_starve_neither_another_process_nor_a_multi_key_request() {
    let nodes = three_nodes();
    let (busy, other) = (process(&nodes, 1), process(&nodes, 2));
    let mut tasks: JoinSet<_> = (0..16).map(|_| keep_busy(busy.clone())).collect();
    for _ in 0..10 {
        for request in [other.lock("job"), busy.lock(["job", "other"])] {
            // A client that asks again at once comes before the others.
            sleep(millis(150)).await;
            let guard = request.wait(millis(500)).await.unwrap();
            guard.release().await.unwrap();
        }
    }
    assert!(tasks.try_join_next().is_none());
    tasks.shutdown().await;
    assert!(busy.close(SECOND).await);
    assert!(nodes.iter().all(SimNode::is_empty));
}
