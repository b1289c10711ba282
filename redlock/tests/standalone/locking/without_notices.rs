//! Processes take turns on nodes that send no release notices.

use std::time::Duration;

use redlock::internals::{Peers, Request, Responder};
use redlock::{Node, Redlock, SimNode};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::support::{SECOND, millis, unguarded};

/// A node without subscriptions.
#[derive(Debug)]
struct Mute(SimNode);

impl Node for Mute {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn join(&self, peers: &Peers) {
        self.0.join(peers);
    }

    fn send(&self, request: Request, responder: Responder) {
        self.0.send(request, responder);
    }

    fn is_simulated(&self) -> bool {
        true
    }
}

async fn keep_busy(redlock: Redlock, work: Duration) {
    loop {
        let _guard = redlock.lock("job").wait(None).await.unwrap();
        sleep(work).await;
    }
}

#[tokio::test(start_paused = true)]
async fn without_release_notices_a_busy_process_still_yields_the_lock_to_a_waiter() {
    for (tasks, work) in [
        (2, millis(1)),
        (1, millis(1)),
        (2, 3 * SECOND),
        (1, 3 * SECOND),
    ] {
        let node = SimNode::new("a");
        let process = || unguarded().node(Mute(node.clone())).build().unwrap();
        let (busy, waiting) = (process(), process());
        let mut running = JoinSet::new();
        for _ in 0..tasks {
            running.spawn(keep_busy(busy.clone(), work));
        }
        for round in 0..30 {
            sleep(millis(250 + 7 * round)).await;
            let (start, most) = (Instant::now(), work + millis(250));
            let guard = waiting.lock("job").wait(most).await;
            let waited = start.elapsed();
            assert!(guard.is_ok(), "{tasks} tasks of {work:?}: {waited:?}");
        }
    }
}
