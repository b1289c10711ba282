//! A node that has fallen behind does no work for attempts that are over.

use redlock::{SimNetwork, SimNode};
use tokio::time::sleep;

use crate::support::simulated::linked_process;
use crate::support::{SECOND, millis, warm_up};

#[tokio::test(start_paused = true)]
async fn acquires_that_time_out_in_the_queue_never_reach_the_node() {
    let nodes = [SimNode::new("a")];
    let (redlock, links) = linked_process(&nodes, 1);
    warm_up(&redlock).await;
    links[0].set(SimNetwork::new().latency(SECOND..=SECOND));
    for number in 0..1_000 {
        tokio::spawn(redlock.try_lock(format!("job:{number}")).into_future());
        sleep(millis(1)).await;
    }
    sleep(SECOND).await;
    assert!(redlock.close(8 * SECOND).await);
    // A connection has up to 128 open calls.
    let counts = nodes[0].counts();
    assert!((1..=128).contains(&counts.grants), "{counts:?}");
    sleep(20 * SECOND).await;
    assert_eq!(nodes[0].counts().expiries, 0, "each grant was released");
}
