//! Every kind of node passes the same tests.

use std::assert_matches;

use redlock::internals::{Peers, Request, Responder, conformance};
use redlock::{Cause, LockError, Node, RedisNode, Redlock};
use testkit::{RedisServer, Reply};

use crate::support::{NODE_TIMEOUT, assert_works_as_node, command};

#[tokio::test]
async fn a_redis_node_passes_the_node_conformance_suite() {
    let server = testkit::shared_redis(1).await.unwrap().remove(0);
    conformance(RedisNode::open(&server.url()).unwrap()).await;
}

#[tokio::test]
async fn a_redis_node_without_resp3_passes_the_node_conformance_suite() {
    // No ACL can forbid HELLO.
    let builder = RedisServer::builder().arg("--rename-command");
    let server = builder.arg("HELLO").arg("HI").start().await.unwrap();
    conformance(RedisNode::open(&server.url()).unwrap()).await;
}

#[tokio::test]
async fn a_redis_node_from_a_client_factory_passes_the_node_conformance_suite() {
    let server = testkit::shared_redis(1).await.unwrap().remove(0);
    let url = server.url();
    let node = RedisNode::from_client_factory("mine", move || {
        let url = url.clone();
        async move { redis::Client::open(url) }
    });
    conformance(node).await;
}

/// A node of an application, which forwards each call to the inner node.
#[derive(Debug)]
struct Wrapper(RedisNode);

impl Node for Wrapper {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn join(&self, peers: &Peers) {
        self.0.join(peers);
    }

    fn send(&self, request: Request, responder: Responder) {
        self.0.send(request, responder);
    }
}

#[tokio::test]
async fn a_wrapper_around_a_node_keeps_the_restart_guard() {
    let server = RedisServer::start().await.unwrap();
    let redlock = Redlock::builder()
        .node(Wrapper(RedisNode::open(&server.url()).unwrap()))
        .node_timeout(NODE_TIMEOUT)
        .build()
        .unwrap();
    let error = redlock.try_lock("job").await.unwrap_err();
    let LockError::Unavailable { nodes, .. } = &error else {
        panic!("{error:?}")
    };
    assert_matches!(nodes[0].cause, Cause::Quarantined { .. }, "{error}");
}

#[tokio::test]
async fn a_primary_with_a_replica_passes_the_node_conformance_suite() {
    let (primary, replica) = (
        RedisServer::start().await.unwrap(),
        RedisServer::start().await.unwrap(),
    );
    command(
        &replica,
        &["REPLICAOF", "127.0.0.1", &primary.port().to_string()],
    )
    .await;
    testkit::eventually(async || {
        let info = primary.command(&["INFO", "replication"]).await;
        matches!(info, Ok(Reply::Text(text)) if String::from_utf8_lossy(&text).contains("state=online"))
    })
    .await;
    assert_works_as_node(&primary).await;
}
