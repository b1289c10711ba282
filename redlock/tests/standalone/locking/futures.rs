//! Requests that are no longer polled.

use futures_util::FutureExt as _;
use redlock::{Redlock, RestartGuard, SimNetwork, SimNode};

use crate::support::{SECOND, millis};

/// `select!` and buffered streams keep futures that they have polled only once.
#[tokio::test(start_paused = true)]
async fn unpolled_lock_requests_do_not_block_requests_for_other_locks() {
    let near = SimNetwork::new().latency(millis(1)..=millis(1));
    let node = SimNode::new("node").over(near, 1);
    let redlock = Redlock::builder()
        .node(node)
        .restart_guard(RestartGuard::Off)
        .build()
        .unwrap();
    // The first request has begun to connect.
    let mut first = Box::pin(redlock.lock("first").into_future());
    assert!((&mut first).now_or_never().is_none());
    drop(redlock.lock("second").wait(SECOND).await.unwrap());
    // These requests take all permits.
    let mut begun: Vec<_> = (0..2_000)
        .map(|key| Box::pin(redlock.lock(key.to_string()).into_future()))
        .collect();
    assert!(
        begun
            .iter_mut()
            .all(|request| request.now_or_never().is_none())
    );
    drop(redlock.lock("third").wait(5 * SECOND).await.unwrap());
    drop(redlock.try_lock("fourth").await.unwrap());
}
