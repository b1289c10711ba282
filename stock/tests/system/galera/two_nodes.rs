//! Instances write to two nodes of one cluster, as they do for a while after a failback.

use futures_util::future::join_all;
use serde_json::json;
use testkit::{RedisServer, SqlServer, eventually};

use crate::support::program::Service;
use crate::support::service::Client;

#[tokio::test(flavor = "multi_thread")]
async fn two_galera_nodes_are_not_mistaken_for_different_databases() {
    let cluster = SqlServer::builder().arg("--wsrep-auto-increment-control=OFF");
    let nodes = cluster.start_galera(2).await.unwrap();
    let redis = RedisServer::start().await.unwrap();
    let mut instances = Vec::new();
    for node in &nodes {
        let settings = [
            ("DATABASE_URL", &*node.url("test")),
            ("STOCK_REPOSITORY", "row-lock"),
            ("REDIS_HOST", "127.0.0.1"),
            ("REDIS_PORT", &redis.port().to_string()),
        ];
        let service = Service::start(&settings).await;
        let has_cache = async || service.figure("stock_cache_connected").await > 0.5;
        eventually(has_cache).await;
        instances.push(service);
    }
    let clients: Vec<_> = instances.iter().map(|it| Client::new(it.url())).collect();
    for variant in 0..8 {
        clients[0].make(variant, 0).await;
    }
    let add = async |(variant, client): (u64, &Client)| {
        for _ in 0..100 {
            let response = client.change(variant, "add", json!({"quantity": 1})).await;
            assert!([200, 503].contains(&response.status), "{response:?}");
        }
    };
    join_all((0..8).zip(clients.iter().cycle()).map(add)).await;
    let said = instances[1].log();
    assert!(!said.contains("another database"), "{said}");
}
