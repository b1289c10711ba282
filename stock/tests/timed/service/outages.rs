//! An outage of one part must not delay the others.

use std::time::{Duration, Instant};

use serde_json::json;
use stock::StockKey;
use testkit::{RedisServer, eventually};
use tokio::task::JoinSet;

use crate::servers::service::health::start_with_nodes;
use crate::support::backends::open;
use crate::support::service::{READY, Running};
use crate::support::shop::{Shop, figure};

#[tokio::test(flavor = "multi_thread")]
async fn losing_the_lock_quorum_delays_writes_by_at_most_about_two_seconds() {
    let nodes = RedisServer::fleet(3).await.unwrap();
    let Running { client, .. } = &start_with_nodes(&nodes, "off").await;
    for variant in 0..=8 {
        client.make(variant, 1).await;
    }
    let buy = async |variant| {
        client
            .change(variant, "lock", json!({"quantity": 1}))
            .await
            .ok()
    };
    // Uses another record than the requests below, because the instance keeps its lease for a
    // moment.
    buy(0).await;
    nodes[0].pause().await.unwrap();
    nodes[1].pause().await.unwrap();
    let outage = Instant::now();
    futures_util::future::join_all((1..=8).map(buy)).await;
    let took = outage.elapsed();
    assert!(took < Duration::from_millis(2_500), "{took:?}");
}

/// Orders that wait for a row must not take all database connections. The reads must end before the
/// orders time out.
#[tokio::test(flavor = "multi_thread")]
async fn writes_waiting_for_a_row_lock_leave_database_connections_for_reads() {
    let shop = Shop::open().await;
    let settings = [
        ("STOCK_REPOSITORY", "row-lock"),
        ("STOCK_DATABASE_CONNECTIONS", "4"),
    ];
    let instance = shop.instance(&settings).await;
    let client = &instance.client;
    client.make(1, 100).await;
    let store = open(&shop.database.url()).await.unwrap();
    let mut in_the_way = store.begin().await.unwrap();
    let key = StockKey::new(1, 0).unwrap();
    in_the_way.lock_rows(&[key]).await.unwrap();
    let mut orders = JoinSet::new();
    for client in std::iter::repeat_n(client.clone(), 8) {
        orders.spawn(async move { client.change(1, "lock", json!({"quantity": 1})).await });
    }
    let all_wait = async || figure(client, "stock_requests_under_way").await == 8.0;
    eventually(all_wait).await;
    let at_the_row = "SELECT COUNT(*) FROM information_schema.processlist
        WHERE db = DATABASE() AND info LIKE '%FOR UPDATE%' AND id <> CONNECTION_ID()";
    eventually(async || shop.number(at_the_row).await >= Some(2)).await;

    client.get("/v1/stocks?variant_id=1").await.ok();
    client.until_readyz_contains(READY).await;
    assert!(orders.try_join_next().is_none(), "an order has ended first");
    in_the_way.rollback().await;
}

/// The paused node accepts the connection, and does not answer the handshake.
#[tokio::test(flavor = "multi_thread")]
async fn one_lock_node_that_is_still_connecting_does_not_make_an_instance_unready() {
    let nodes = RedisServer::fleet(3).await.unwrap();
    nodes[0].pause().await.unwrap();
    let Running { client, .. } = &start_with_nodes(&nodes, "off").await;
    let ready = client.get("/readyz").await.ok();
    assert_eq!(
        ready,
        json!({"status": "ready", "database": "up", "voting": 2, "quorum": 2})
    );
}
