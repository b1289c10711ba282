//! Readiness while lock nodes and the database fail.

use std::time::Duration;

use serde_json::json;
use testkit::{RedisServer, SqlServer, eventually};

use crate::support::service::{Client, READY, Running, config, open};

/// Starts a service with these lock nodes and this restart guard.
pub(crate) async fn start_with_nodes(nodes: &[RedisServer], restart_guard: &str) -> Running {
    let urls: Vec<_> = nodes.iter().map(RedisServer::url).collect();
    let locks = config(&[
        ("REDLOCK_NODES", &urls.join(",")),
        ("REDLOCK_RESTART_GUARD", restart_guard),
    ]);
    Running::with(|settings| {
        settings.redlock_nodes = locks.redlock_nodes;
        settings.redlock_restart_guard = locks.redlock_restart_guard;
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_that_loses_its_lock_quorum_stays_ready_but_reports_degraded() {
    let nodes = RedisServer::fleet(3).await.unwrap();
    let Running { client, .. } = &start_with_nodes(&nodes, "off").await;
    assert_eq!(client.until_readyz_contains(READY).await.ok()["quorum"], 2);
    nodes[0].pause().await.unwrap();
    client.until_readyz_contains(r#""voting":2"#).await;
    nodes[1].kill().await.unwrap();
    let problem =
        r#""problems":["changes run without leases: 1 of 3 lock nodes vote, the quorum is 2"#;
    assert_eq!(
        client.until_readyz_contains(problem).await.ok()["status"],
        "degraded"
    );
    nodes[0].resume().await.unwrap();
    client.until_readyz_contains(READY).await;
}

/// The only node that answers has the key of another instance's readiness check.
#[tokio::test(flavor = "multi_thread")]
async fn contention_on_one_lock_node_of_three_does_not_look_like_a_quorum() {
    let nodes = RedisServer::fleet(3).await.unwrap();
    nodes[0].pause().await.unwrap();
    nodes[1].kill().await.unwrap();
    nodes[2]
        .command(&[
            "SET",
            "lock:product_stock:readiness",
            "other",
            "PX",
            "60000",
        ])
        .await
        .unwrap();
    let Running { client, .. } = &start_with_nodes(&nodes, "off").await;
    assert_eq!(client.get("/readyz").await.ok()["status"], "degraded");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_sells_while_lock_nodes_are_quarantined_and_reports_the_wait() {
    let nodes = RedisServer::fleet(3).await.unwrap();
    let Running { client, .. } = &start_with_nodes(&nodes, "3600").await;
    let degraded = client.until_readyz_contains("enough will vote in").await;
    assert_eq!(degraded.ok()["status"], "degraded");
    client.make(1, 1).await;
    client.change(1, "lock", json!({"quantity": 1})).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_stays_ready_while_its_lock_node_keeps_evicting() {
    let nodes = RedisServer::fleet(1).await.unwrap();
    let policy = ["CONFIG", "SET", "maxmemory-policy", "volatile-ttl"];
    nodes[0].command(&policy).await.unwrap();
    let Running { client, .. } = &start_with_nodes(&nodes, "2").await;
    let evicting = async {
        loop {
            nodes[0].evict().await.unwrap();
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    let selling = async {
        client.until_readyz_contains(READY).await;
        client.make(1, 1).await;
        client.change(1, "lock", json!({"quantity": 1})).await.ok();
        client.until_readyz_contains(READY).await;
    };
    tokio::select! {
        () = evicting => {}
        () = selling => {}
    }
}

/// The nodes answer, and refuse every lock.
#[tokio::test(flavor = "multi_thread")]
async fn readiness_is_degraded_while_most_lock_nodes_are_out_of_memory() {
    let nodes = RedisServer::fleet(3).await.unwrap();
    let limit_memory = async |bytes| {
        for node in &nodes[..2] {
            node.command(&["CONFIG", "SET", "maxmemory", bytes])
                .await
                .unwrap();
        }
    };
    limit_memory("1").await;
    let Running { client, .. } = &start_with_nodes(&nodes, "off").await;
    let degraded = client
        .until_readyz_contains("1 of 3 lock nodes vote, the quorum is 2; not responding: 0")
        .await;
    assert_eq!(degraded.ok()["status"], "degraded");
    limit_memory("0").await;
    client.until_readyz_contains(READY).await;
    limit_memory("1").await;
    let degraded = client
        .until_readyz_contains(r#""problems":["changes run without leases: 1 of 3 lock nodes vote"#)
        .await;
    assert_eq!(degraded.ok()["status"], "degraded");
}

/// Readiness needs no token, so it shows no addresses and no errors.
#[tokio::test(flavor = "multi_thread")]
async fn readiness_shows_component_states_but_no_addresses_or_error_texts() {
    let server = SqlServer::start().await.unwrap();
    let nodes = RedisServer::fleet(1).await.unwrap();
    let (database, node) = (server.url("test"), nodes[0].url());
    let settings = [
        ("DATABASE_URL", &*database),
        ("REDLOCK_NODES", &*node),
        ("REDLOCK_RESTART_GUARD", "off"),
        ("STOCK_BIND", "127.0.0.1:0"),
        ("STOCK_API_TOKEN", "hush-hush"),
    ];
    let (service, _instance) = open(
        &config(&settings),
        stock::internals::instance::Mode::Service,
    )
    .await;
    let client = Client::new(service.url());
    let ready = client.until_readyz_contains(READY).await.ok();
    assert_eq!(
        ready,
        json!({"status": "ready", "database": "up", "voting": 1, "quorum": 1})
    );
    server
        .query("test", "DELETE FROM stock_migrations WHERE version = 5")
        .await
        .unwrap();
    client
        .until_readyz_contains(r#""detail":"database: store_schema""#)
        .await
        .is_problem(503, "not_ready");
    server.kill().await.unwrap();
    nodes[0].kill().await.unwrap();
    let locks =
        "; changes run without leases: 0 of 1 lock nodes vote, the quorum is 1; not responding: 1";
    // The error for a dead server depends on whether a connection was open.
    let expected = ["store_unavailable", "no response"]
        .map(|state| json!(format!("database: {state}{locks}")));
    let detail = async || client.get("/readyz").await.body["detail"].clone();
    eventually(async || expected.contains(&detail().await)).await;
}
