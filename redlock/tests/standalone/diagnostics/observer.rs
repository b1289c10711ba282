//! A manager that only looks.

use std::assert_matches;

use redlock::{LockError, Redlock, SimNode};

use crate::support::SECOND;

#[tokio::test(start_paused = true)]
async fn an_observer_does_not_prolong_the_quarantine_of_others_and_takes_no_locks() {
    let node = SimNode::new("a");
    node.stop();
    node.start(false);
    let builder = Redlock::builder()
        .node(node.clone())
        .max_ttl(3_600 * SECOND);
    let observer = builder.observer().build().unwrap();
    assert_eq!(observer.inspect("job").await.holder(), None);
    assert!(!observer.preflight().await.has_quorum());
    let refused = observer.try_lock("job").await;
    assert_matches!(refused, Err(LockError::InvalidTtl { .. }));

    let other = Redlock::builder().node(node).build().unwrap();
    drop(other.lock("job").await.unwrap());
}
