//! A program with the names of the first release compiles, and gets the same values.

#![expect(deprecated, reason = "these names are the subject")]

#[expect(unused_imports, reason = "they only have to exist")]
use redlock::{Claim, KeyState, NodeError, NodeInfo, Reply, Request, Responder, Role};
use redlock::{Guard, Redlock, Resource, SimNode};

#[tokio::test(start_paused = true)]
async fn deprecated_api_names_return_the_same_values_as_their_replacements() {
    let nodes = ["a", "b", "c"].map(SimNode::new);
    nodes[2].stop();
    let builder = nodes
        .into_iter()
        .fold(Redlock::builder(), |it, node| it.node(node));
    let redlock = builder.build().unwrap();

    let guard = redlock.lock("job").await.unwrap();
    assert_eq!(Guard::fence(&guard), guard.lease().fence());
    assert!(Guard::is_valid(&guard));
    assert_eq!(Resource::from(["b", "a"]).names(), ["a", "b"]);
    assert_eq!(redlock.standing(), redlock.node_status());

    let nodes = redlock.preflight().await.nodes;
    assert!(nodes[2].barred.is_some());
    assert!(nodes.iter().all(|node| node.barred == node.ineligible));
}
