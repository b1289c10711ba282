//! A lease that was won on a bare quorum soon reaches the other nodes.

use redlock::{Guard, Redlock, SimNode};
use tokio::time::sleep;

use crate::support::{SECOND, millis, unguarded};

fn manager(nodes: &[SimNode]) -> Redlock {
    let builder = nodes
        .iter()
        .cloned()
        .fold(unguarded(), |builder, node| builder.node(node));
    builder.build().unwrap()
}

fn three() -> [SimNode; 3] {
    ["a", "b", "c"].map(SimNode::new)
}

/// Stops one of the first two nodes before the first renewal.
async fn assert_survives(guard: &Guard, nodes: &[SimNode]) {
    sleep(SECOND).await;
    nodes[0].stop();
    sleep(30 * SECOND).await;
    assert!(guard.is_valid());
}

#[tokio::test(start_paused = true)]
async fn a_lease_survives_a_failure_although_a_node_was_taken_when_it_was_won() {
    for is_reader in [false, true] {
        let nodes = three();
        let obstacle = manager(&nodes[2..]).lock("job").await.unwrap();
        let redlock = manager(&nodes);
        let request = if is_reader {
            redlock.lock_shared("job")
        } else {
            redlock.lock("job")
        };
        let guard = request.await.unwrap();
        sleep(millis(500)).await;
        drop(obstacle);
        assert_survives(&guard, &nodes).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_lease_survives_a_failure_although_a_node_was_down_when_it_was_won() {
    let nodes = three();
    nodes[2].stop();
    let guard = manager(&nodes).lock("job").await.unwrap();
    sleep(millis(500)).await;
    nodes[2].start(true);
    assert_survives(&guard, &nodes).await;
}

#[tokio::test(start_paused = true)]
async fn a_lease_that_was_handed_over_reaches_the_other_nodes_too() {
    let nodes = three();
    let obstacle = manager(&nodes[2..]).lock("job").await.unwrap();
    let redlock = manager(&nodes);
    let before = redlock.lock("job").await.unwrap();
    let [first, second] = [(); 2].map(|()| tokio::spawn(redlock.lock("job")));
    sleep(millis(1)).await;
    drop(before);
    drop(first.await.unwrap().unwrap());
    let guard = second.await.unwrap().unwrap();
    assert_eq!(
        nodes[0].counts().grants,
        2,
        "the third lease was handed over"
    );
    drop(obstacle);
    assert_survives(&guard, &nodes).await;
}

#[tokio::test(start_paused = true)]
async fn a_lease_without_renewal_is_not_prolonged_by_reaching_a_node() {
    let nodes = three();
    let obstacle = manager(&nodes[2..]).lock("job").await.unwrap();
    let redlock = manager(&nodes);
    let _guard = redlock.lock("job").renew(false).await.unwrap();
    sleep(SECOND).await;
    drop(obstacle);
    sleep(SECOND).await;
    assert_eq!(nodes[2].len(), 1);
    sleep(8 * SECOND + millis(1)).await;
    assert!(nodes.iter().all(SimNode::is_empty));
}
