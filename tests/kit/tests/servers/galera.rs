//! A Galera cluster.

use testkit::SqlServer;

use super::nothing_left::{Traces, serving};

#[tokio::test]
async fn a_galera_test_cluster_replicates_all_writes_and_is_removed_on_drop() {
    let nodes = SqlServer::galera(3).await.unwrap();
    let table = "CREATE TABLE ports (port INT PRIMARY KEY)";
    nodes[0].query("test", table).await.unwrap();
    for node in &nodes {
        let port = node.port();
        let insert = format!("SET wsrep_sync_wait = 7; INSERT INTO ports VALUES ({port})");
        node.query("test", &insert).await.unwrap();
    }
    for node in &nodes {
        let select = "SET wsrep_sync_wait = 7; SELECT port FROM ports";
        assert_eq!(node.query("test", select).await.unwrap().len(), 3);
    }

    let left: Vec<_> = nodes.iter().map(|node| serving(node.port())).collect();
    drop(nodes);
    assert!(left.iter().all(Traces::are_gone), "{left:?}");
}
