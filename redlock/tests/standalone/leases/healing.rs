//! A heal never brings back a lease that has ended.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use redlock::internals::{Peers, Request, Responder};
use redlock::{LossReason, Node, Redlock, RestartGuard, SimNode};
use testkit::PATIENCE;

use super::scripted::Scripted;
use crate::support::simulated::process;
use crate::support::{LONG_TTL, NODE_TIMEOUT, SECOND, millis};

/// A node that delays each heal, until a release has overtaken it or some time has passed.
#[derive(Debug)]
struct HeldUp {
    node: SimNode,
    healing: Arc<AtomicBool>,
    healed: Arc<AtomicBool>,
    released: Arc<AtomicBool>,
}

impl Node for HeldUp {
    fn name(&self) -> &str {
        self.node.name()
    }

    fn join(&self, peers: &Peers) {
        self.node.join(peers);
    }

    fn send(&self, request: Request, responder: Responder) {
        let is_heal = matches!(request, Request::Heal { .. });
        match &request {
            Request::Heal { .. } => {
                self.healing.store(true, Ordering::SeqCst);
                let began = std::time::Instant::now();
                while !self.released.load(Ordering::SeqCst) && began.elapsed() < 3 * SECOND {
                    std::thread::sleep(millis(1));
                }
            }
            Request::Release { .. } => self.released.store(true, Ordering::SeqCst),
            _ => {}
        }
        self.node.send(request, responder);
        if is_heal {
            self.healed.store(true, Ordering::SeqCst);
        }
    }
}

/// The lease is lost between its check and the heal, and dropped at once.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_heal_is_never_sent_after_the_release_of_a_lost_lease() {
    let nodes: Vec<_> = (0..3)
        .map(|number| SimNode::new(format!("node-{number}")))
        .collect();
    let (healing, healed) = (
        Arc::new(AtomicBool::new(false)),
        Arc::new(AtomicBool::new(false)),
    );
    let held_up = HeldUp {
        node: nodes[0].clone(),
        healing: healing.clone(),
        healed: healed.clone(),
        released: Arc::default(),
    };
    let builder = Redlock::builder()
        .node(held_up)
        .node(nodes[1].clone())
        .node(nodes[2].clone());
    let redlock = builder
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .node_timeout(NODE_TIMEOUT)
        .restart_guard(RestartGuard::Off)
        .build()
        .unwrap();
    let began = std::time::Instant::now();
    // On a busy machine, a lease can end before its heal begins.
    let guard = loop {
        let request = redlock.lock("job").max_hold(millis(1_500)).renew(false);
        let guard = request.await.unwrap();
        nodes[0].stop();
        nodes[0].start(false);
        let extended = guard.extend(LONG_TTL).await;
        assert!(extended.is_ok() || !guard.is_valid(), "{extended:?}");
        testkit::eventually(async || healing.load(Ordering::SeqCst) || !guard.is_valid()).await;
        if healing.load(Ordering::SeqCst) {
            break guard;
        }
        assert!(began.elapsed() < PATIENCE, "no heal is sent");
    };
    assert_eq!(guard.lost().await, LossReason::MaxHold);
    drop(guard);
    assert!(redlock.close(PATIENCE).await);
    testkit::eventually(async || healed.load(Ordering::SeqCst)).await;
    assert!(nodes[0].is_empty(), "the lease was brought back");
}

/// The first node lacks the lease, and its heal waits until the last node has responded.
#[tokio::test(start_paused = true)]
async fn a_pending_heal_is_given_up_when_the_lease_is_released() {
    let (redlock, nodes) = Scripted::manager(5);
    let first = [SimNode::clone(&nodes[0].server)];
    let rival = process(&first, 1).lock("job").await.unwrap();
    let guard = redlock.lock("job").await.unwrap();
    rival.release().await.unwrap();
    nodes[4].answer_after(millis(20));
    guard.extend(10 * SECOND).await.unwrap();
    drop(guard);
    tokio::time::sleep(SECOND).await;
    assert!(first[0].is_empty(), "the lease was brought back");
}
