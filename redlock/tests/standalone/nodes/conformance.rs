//! Simulated nodes pass the tests of nodes, and an application can write a node of its own.

use redlock::NodeInfo;
use redlock::internals::conformance;
use redlock::internals::{KeyState, NodeError, Peers, Reply, Request, Responder};
use redlock::{Cause, Node, Redlock, SimNetwork, SimNode};

use crate::support::millis;

#[tokio::test]
async fn a_simulated_node_passes_the_node_conformance_suite() {
    conformance(SimNode::new("sim")).await;
}

/// Without the delay, no request would ever be in flight during the tests.
#[tokio::test]
async fn a_simulated_node_behind_a_slow_network_passes_the_conformance_suite() {
    let slow = SimNetwork::new().latency(millis(0)..=millis(3));
    conformance(SimNode::new("sim").over(slow, 7)).await;
}

/// A node of an application. It grants every request.
#[derive(Debug)]
struct Own(std::sync::OnceLock<Peers>);

impl Own {
    fn answer(&self, request: &Request) -> Result<Reply, NodeError> {
        let mut info = NodeInfo::default();
        info.run_id = Some("the only one".to_owned());
        self.0
            .get()
            .expect("it has joined")
            .meet(self.name(), &info);
        if let Some(other) = self
            .0
            .get()
            .and_then(|peers| peers.duplicate_of(self.name()))
        {
            return Err(NodeError::unsent(Cause::SameServer { other }, ""));
        }
        Ok(match request {
            Request::Acquire { proposal, .. } => Reply::Granted { token: *proposal },
            Request::Release { .. } => Reply::RELEASED,
            Request::Inspect { keys } => Reply::Keys(keys.iter().map(|_| KeyState::Free).collect()),
            Request::Info { .. } => Reply::Info(Box::new(info)),
            _ => Reply::Done,
        })
    }
}

impl Node for Own {
    fn name(&self) -> &str {
        "own"
    }

    fn join(&self, peers: &Peers) {
        self.0.set(peers.clone()).expect("it joins once");
    }

    fn send(&self, request: Request, responder: Responder) {
        responder.send(self.answer(&request));
    }
}

#[tokio::test]
async fn a_custom_node_implementation_supports_locks_inspect_and_preflight() {
    let redlock = Redlock::builder()
        .node(Own(std::sync::OnceLock::new()))
        .build()
        .unwrap();
    let guard = redlock.lock("job").await.unwrap();
    guard.extend(millis(9_000)).await.unwrap();
    guard.release().await.unwrap();
    assert!(redlock.inspect("job").await.to_string().contains("free"));
    assert!(redlock.preflight().await.has_quorum());
}
