//! Simulated nodes, as the tests of a program use them.

use redlock::{FencingToken, Redlock, SimNetwork, SimNode};
use tokio::time::sleep;

use crate::support::SECOND;
use crate::support::simulated::{cut_off, three_nodes};

#[tokio::test(start_paused = true)]
async fn clones_of_a_simulated_node_stay_behind_its_network_and_follow_its_link() {
    let nodes = three_nodes().map(|node| node.over(SimNetwork::new().loss(1.0), 1));
    let links = nodes.each_ref().map(SimNode::link);
    let [first, second] = [(); 2].map(|()| Redlock::builder().nodes(&nodes).build().unwrap());
    assert!(!first.try_lock("job").await.unwrap_err().is_contended());

    links.iter().for_each(|link| link.set(SimNetwork::new()));
    let guard = first.lock("job").await.unwrap();
    assert!(second.try_lock("job").await.unwrap_err().is_contended());

    cut_off(&links);
    sleep(10 * SECOND).await;
    assert!(!guard.is_valid());
}

/// Returns the tokens of two managers, of which the second is built an hour later, on new nodes.
fn tokens_an_hour_apart(is_seeded: bool) -> [FencingToken; 2] {
    let token = async |seed| {
        let builder = Redlock::builder().nodes(three_nodes());
        let builder = if is_seeded {
            builder.simulation(seed)
        } else {
            builder
        };
        let redlock = builder.build().unwrap();
        redlock.lock("job").await.unwrap().fence()
    };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap();
    runtime.block_on(async {
        let first = token(1).await;
        sleep(3600 * SECOND).await;
        [first, token(2).await]
    })
}

#[test]
fn simulated_managers_of_one_runtime_share_their_time_of_day() {
    for is_seeded in [true, false] {
        let [first, second] = tokens_an_hour_apart(is_seeded);
        assert!(second.get() >= first.get() + 3_600_000_000, "{is_seeded}");
    }
}

#[test]
fn a_seeded_simulation_starts_at_the_same_time_of_day_in_each_runtime() {
    assert_eq!(tokens_an_hour_apart(true), tokens_an_hour_apart(true));
}
