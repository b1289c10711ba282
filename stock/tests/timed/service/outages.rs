//! An outage of one part must not delay the others.

use std::time::{Duration, Instant};

use serde_json::json;
use stock::instance::Mode;
use stock::operation::StockKey;
use testkit::{RedisServer, SqlServer, eventually};

use crate::servers::service::health::start_with_nodes;
use crate::support::own_process::own_process;
use crate::support::service::{Client, Running, config, open};

/// Reads and health checks have separate permits. Otherwise an orchestrator would restart healthy instances.
#[tokio::test(flavor = "multi_thread")]
async fn lost_lock_nodes_hold_up_writes_for_two_seconds_and_reads_not_at_all() {
    let (nodes, folder) = (
        RedisServer::fleet(3).await.unwrap(),
        tempfile::tempdir().unwrap(),
    );
    let urls: Vec<_> = nodes.iter().map(RedisServer::url).collect();
    let settings = [
        (
            "DATABASE_URL",
            &*format!("sqlite:{}", folder.path().join("stock.db").display()),
        ),
        ("REDLOCK_NODES", &*urls.join(",")),
        ("REDLOCK_RESTART_GUARD", "off"),
        ("STOCK_BIND", "127.0.0.1:0"),
        // Writes wait until the outage is noticed, and fill the queue within that second.
        ("STOCK_QUEUE", "128"),
    ];
    let (service, _instance) = open(&config(&settings), Mode::Service).await;
    let client = Client::new(service.url());
    for variant in 0..=300 {
        client.make(variant, 1_000).await;
    }
    // Uses another record than the requests below, because the instance keeps its lease for a moment.
    client
        .change(300, "lock", json!({"quantity": 1}))
        .await
        .ok();
    nodes[0].pause().await.unwrap();
    nodes[1].pause().await.unwrap();

    let outage = Instant::now();
    let mut writes = tokio::task::JoinSet::new();
    let mut ticks = tokio::time::interval(Duration::from_millis(10));
    for variant in (0..300).cycle().take(1_200) {
        if variant % 3 == 0 {
            ticks.tick().await;
            for path in ["/healthz", "/v1/stocks/7/0", "/v1/stocks?variant_id=7"] {
                let asked = Instant::now();
                let answer = client.get(path).await;
                assert!(
                    answer.status == 200 && asked.elapsed() < Duration::from_millis(100),
                    "{path}: {answer:?}"
                );
            }
        }
        let client = client.clone();
        writes.spawn(async move {
            let asked = Instant::now();
            let answer = client.change(variant, "lock", json!({"quantity": 1})).await;
            (answer, asked, asked.elapsed())
        });
    }
    let mut refused = 0;
    let mut late = 0;
    for (answer, asked, took) in writes.join_all().await {
        assert!(took < Duration::from_millis(2_500), "{took:?}");
        if asked > outage + Duration::from_millis(2_500) {
            assert!(
                took < Duration::from_millis(500),
                "it has waited for a lease: {took:?}"
            );
            late += 1;
            answer.ok();
        } else if answer.status != 200 {
            answer.is_problem(503, "overloaded");
            refused += 1;
        }
    }
    assert!(refused > 0, "the queue was never full");
    assert!(late > 0, "all writes came before the outage was noticed");
}

/// Orders that wait for a row must not take all database connections.
#[tokio::test(flavor = "multi_thread")]
async fn waiting_writes_leave_connections_to_reads() {
    own_process!();
    let server = SqlServer::start().await.unwrap();
    let settings = [
        ("DATABASE_URL", &*server.url("test")),
        ("STOCK_REPOSITORY", "row-lock"),
        ("STOCK_DATABASE_CONNECTIONS", "4"),
        ("STOCK_BIND", "127.0.0.1:0"),
    ];
    let (service, instance) = open(&config(&settings), Mode::Service).await;
    let client = Client::new(service.url());
    client.make(1, 100).await;
    let other = stock::store::open(&server.url("test").parse().unwrap())
        .await
        .unwrap();
    let mut in_the_way = other.begin().await.unwrap();
    in_the_way
        .lock_rows(&[StockKey::new(1, 0).unwrap()])
        .await
        .unwrap();
    let waiting: Vec<_> = (0..8)
        .map(|_| {
            let client = client.clone();
            tokio::spawn(async move {
                client
                    .change(1, "lock", json!({"quantity": 1}))
                    .await
                    .status
            })
        })
        .collect();
    client.until_under_way(8).await;
    let queued = "SELECT COUNT(*) FROM information_schema.processlist WHERE info LIKE '%FOR UPDATE%' AND command <> 'Sleep'";
    let are_queued =
        async || server.query("test", queued).await.unwrap()[0][0].as_deref() != Some("1");
    eventually(Duration::from_secs(5), are_queued).await;
    let read = tokio::time::timeout(
        Duration::from_secs(1),
        client.get("/v1/stocks?variant_id=1"),
    );
    assert_eq!(read.await.expect("a connection is left").status, 200);
    let check = tokio::time::timeout(Duration::from_secs(2), instance.store().check_schema());
    check
        .await
        .expect("the check of `/readyz` does not wait behind writes")
        .unwrap();
    in_the_way.rollback().await;
    for waiting in waiting {
        waiting.await.unwrap();
    }
    drop(instance);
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
