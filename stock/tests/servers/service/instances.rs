//! Instances that share a database and lock nodes.

use std::time::Duration;

use serde_json::json;
use stock::internals::instance::Mode;
use testkit::{RedisServer, SqlDatabase};

use crate::support::service::{Client, config, open};

#[tokio::test(flavor = "multi_thread")]
async fn two_instances_sell_each_unit_once_and_replay_each_others_requests() {
    let (nodes, database) = tokio::join!(RedisServer::fleet(3), SqlDatabase::shared());
    let (nodes, database) = (nodes.unwrap(), database.unwrap());
    let urls: Vec<_> = nodes.iter().map(RedisServer::url).collect();
    let (urls, url) = (urls.join(","), database.url());
    let settings = [
        ("DATABASE_URL", &*url),
        ("REDLOCK_NODES", &*urls),
        ("REDLOCK_RESTART_GUARD", "off"),
        ("STOCK_BIND", "127.0.0.1:0"),
    ];
    let config = config(&settings);
    let (first, second) = tokio::join!(open(&config, Mode::Service), open(&config, Mode::Service));
    let clients = [Client::new(first.0.url()), Client::new(second.0.url())];
    clients[0].make(1, 100).await;
    let buyers = (0..16).map(|buyer| {
        let client = clients[buyer % 2].clone();
        tokio::spawn(async move {
            let mut sold = 0;
            loop {
                let answer = client.change(1, "lock", json!({"quantity": 1})).await;
                match answer.status {
                    200 => sold += 1,
                    409 => return sold,
                    status => assert_eq!(status, 503, "{answer:?}"),
                }
            }
        })
    });
    let sold: Vec<u64> = futures_util::future::join_all(buyers)
        .await
        .into_iter()
        .map(Result::unwrap)
        .collect();
    assert_eq!(sold.iter().sum::<u64>(), 100, "{sold:?}");
    let rows = database
        .query("SELECT COUNT(*) FROM product_stock_logs")
        .await
        .unwrap();
    assert_eq!(rows[0][0].as_deref(), Some("101"), "with the creation");

    clients[0].make(2, 10).await;
    let body = json!({"quantity": 3, "request_id": "twice"});
    let first = clients[0].change(2, "lock", body.clone()).await.ok();
    assert_eq!(clients[1].change(2, "lock", body).await.replayed(), first);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_graceful_shutdown_leaves_no_lease_on_the_lock_nodes() {
    let nodes = RedisServer::fleet(3).await.unwrap();
    let urls: Vec<_> = nodes.iter().map(RedisServer::url).collect();
    let folder = tempfile::tempdir().unwrap();
    let database = format!("sqlite:{}", folder.path().join("stock.db").display());
    let settings = [
        ("DATABASE_URL", &*database),
        ("REDLOCK_NODES", &*urls.join(",")),
        ("REDLOCK_RESTART_GUARD", "off"),
        ("STOCK_BIND", "127.0.0.1:0"),
    ];
    let (service, instance) = open(
        &config(&settings),
        stock::internals::instance::Mode::Service,
    )
    .await;
    let client = Client::new(service.url());
    client.make(1, 1_000).await;
    let requests = (0..50).map(|_| client.change(1, "lock", json!({"quantity": 1})));
    futures_util::future::join_all(requests)
        .await
        .into_iter()
        .for_each(|answer| drop(answer.ok()));
    // With a limit above the ttl of 10 s, the keys could expire instead.
    assert!(service.close().await && instance.close(Duration::from_secs(10)).await);
    for node in &nodes {
        assert_eq!(node.keys("lock:*").await, Vec::<String>::new());
    }
}
