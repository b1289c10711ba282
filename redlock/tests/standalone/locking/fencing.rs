//! Tokens grow although the nodes disagree on them.

use redlock::FencingToken;
use tokio::time::sleep;

use crate::support::SECOND;
use crate::support::simulated::{LATENCY, cut_off, linked_process, process, three_nodes};

/// The first node grants a far larger token than the second, which is cut off before, during or
/// after the write-back. The next holder asks only the second node and the third.
#[tokio::test(start_paused = true)]
async fn a_token_is_not_used_before_a_quorum_has_recorded_it() {
    let mut results = Vec::new();
    for phase in 0..=6 {
        let nodes = three_nodes();
        nodes[0].set_floor(FencingToken::new(1 << 52).unwrap());
        let (redlock, links) = linked_process(&nodes, 1);
        assert!(redlock.ready(SECOND).await);
        cut_off(&links[2..]);
        let request = tokio::spawn(redlock.try_lock("job"));
        sleep(LATENCY * phase).await;
        cut_off(&links[1..]);
        let token = request.await.unwrap().ok().map(|guard| guard.fence());
        nodes[0].stop();
        let next = process(&nodes, 2).lock("job").wait(30 * SECOND).await;
        assert!(Some(next.unwrap().fence()) > token, "{phase}");
        results.push(token.is_some());
    }
    assert!(results.contains(&true) && results.contains(&false));
}
