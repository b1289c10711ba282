//! Liveness, readiness, metrics, and unknown paths.

use std::time::Duration;

use reqwest::Method;
use serde_json::json;
use testkit::{RedisServer, SqlServer, eventually};

use crate::backends::Backend;
use crate::support::{Answer, Client, READY, Running, config, open};

/// Starts a service with these lock nodes and this restart guard.
async fn start_with_nodes(nodes: &[RedisServer], restart_guard: &str) -> Running {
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
async fn an_instance_that_loses_its_lock_nodes_stays_ready_and_says_that_writes_do_not_work() {
    let nodes = RedisServer::fleet(3).await.unwrap();
    let Running { client, .. } = &start_with_nodes(&nodes, "off").await;
    assert_eq!(client.until_readyz_contains(READY).await.ok()["quorum"], 2);
    nodes[0].pause().await.unwrap();
    client.until_readyz_contains(r#""voting":2"#).await;
    nodes[1].kill().await.unwrap();
    let problem = r#""problems":["writes do not work: 1 of 3 lock nodes vote, the quorum is 2"#;
    assert_eq!(
        client.until_readyz_contains(problem).await.ok()["status"],
        "degraded"
    );
    nodes[0].resume().await.unwrap();
    client.until_readyz_contains(READY).await;
}

/// The paused node accepts the connection, and does not answer the handshake.
#[tokio::test(flavor = "multi_thread")]
async fn alone_one_lock_node_that_is_still_connecting_does_not_make_an_instance_unready() {
    let nodes = RedisServer::fleet(3).await.unwrap();
    nodes[0].pause().await.unwrap();
    let Running { client, .. } = &start_with_nodes(&nodes, "off").await;
    let ready = client.get("/readyz").await.ok();
    assert_eq!(
        ready,
        json!({"status": "ready", "database": "up", "voting": 2, "quorum": 2})
    );
}

/// The only node that answers has the key of another instance's readiness check.
#[tokio::test(flavor = "multi_thread")]
async fn contention_on_one_lock_node_of_three_does_not_make_an_instance_ready() {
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
    client.get("/readyz").await.is_problem(503, "not_ready");
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_in_quarantine_keep_it_from_being_ready_and_it_says_for_how_long() {
    let nodes = RedisServer::fleet(3).await.unwrap();
    let Running { client, .. } = &start_with_nodes(&nodes, "max-ttl").await;
    let unready = client.until_readyz_contains("enough will vote in").await;
    unready.is_problem(503, "not_ready");
    let after: u64 = unready.headers["retry-after"]
        .to_str()
        .unwrap()
        .parse()
        .unwrap();
    assert!((2..=12).contains(&after), "{after}");
}

/// The nodes answer, and refuse every lock.
#[tokio::test(flavor = "multi_thread")]
async fn lock_nodes_without_memory_do_not_look_healthy() {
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
    let unready = client
        .until_readyz_contains("1 of 3 lock nodes vote, the quorum is 2; without an answer: 0")
        .await;
    unready.is_problem(503, "not_ready");
    limit_memory("0").await;
    client.until_readyz_contains(READY).await;
    limit_memory("1").await;
    let degraded = client
        .until_readyz_contains(r#""problems":["writes do not work: 1 of 3 lock nodes vote"#)
        .await;
    assert_eq!(degraded.ok()["status"], "degraded");
}

/// During an update, instances of the old version continue. An instance that was forgotten should be noticed.
#[tokio::test(flavor = "multi_thread")]
async fn an_instance_on_a_newer_schema_is_ready_and_says_that_it_is_old() {
    let backend = Backend::sqlite().await;
    let settings = [
        ("DATABASE_URL", &*backend.url),
        ("STOCK_BIND", "127.0.0.1:0"),
    ];
    let (service, _instance) = open(&config(&settings), stock::instance::Mode::Service).await;
    let client = Client::new(service.url());
    let figures = async || {
        client
            .get("/metrics")
            .await
            .body
            .as_str()
            .unwrap()
            .to_owned()
    };
    client.until_readyz_contains(READY).await.ok();
    assert!(figures().await.contains("\nstock_schema_is_newer 0\n"));
    let newer = "INSERT INTO _sqlx_migrations (version, description, success, checksum, execution_time) \
                 VALUES (9999, 'colours', TRUE, '', 0)";
    backend.by_hand(newer).await;
    let ready = client
        .until_readyz_contains(r#""status":"degraded""#)
        .await
        .ok();
    assert_eq!(
        ready["problems"],
        json!(["a newer version has migrated the database: update this instance"])
    );
    assert!(figures().await.contains("\nstock_schema_is_newer 1\n"));
    client.make(1, 5).await;
    client.change(1, "lock", json!({"quantity": 1})).await.ok();
}

/// Readiness needs no token, so it shows no addresses and no errors.
#[tokio::test(flavor = "multi_thread")]
async fn readiness_names_parts_and_states_and_nothing_else() {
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
    let (service, _instance) = open(&config(&settings), stock::instance::Mode::Service).await;
    let client = Client::new(service.url());
    let ready = client.until_readyz_contains(READY).await.ok();
    assert_eq!(
        ready,
        json!({"status": "ready", "database": "up", "voting": 1, "quorum": 1})
    );
    server
        .query("test", "DELETE FROM _sqlx_migrations WHERE version = 5")
        .await
        .unwrap();
    client
        .until_readyz_contains(r#""detail":"database: store_schema""#)
        .await
        .is_problem(503, "not_ready");
    server.kill().await.unwrap();
    nodes[0].kill().await.unwrap();
    let locks =
        "; writes do not work: 0 of 1 lock nodes vote, the quorum is 1; without an answer: 1";
    // The error for a dead server depends on whether a connection was open.
    let expected =
        ["store_unavailable", "no answer"].map(|state| json!(format!("database: {state}{locks}")));
    let detail = async || client.get("/readyz").await.body["detail"].clone();
    eventually(Duration::from_secs(20), async || {
        expected.contains(&detail().await)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_are_counted_by_route_status_and_problem_in_bounded_words() {
    let running = Running::with(|service| service.queue = 1).await;
    let client = running.client.clone();
    client.make(1, 5).await;
    client
        .change(1, "lock", json!({"quantity": 9}))
        .await
        .is_problem(409, "insufficient_stock");
    for path in ["/nowhere", "/else/where"] {
        client.get(path).await.is_problem(404, "not_found");
    }
    let invented = Method::from_bytes(b"INVENTED").unwrap();
    Answer::of(client.ask(invented, "/healthz").send().await.unwrap())
        .await
        .is_problem(405, "method_not_allowed");
    let figures = async || {
        client
            .get("/metrics")
            .await
            .body
            .as_str()
            .unwrap()
            .to_owned()
    };
    let has = |figures: &str, line: &str| figures.lines().any(|found| found == line);
    let seen = figures().await;
    let change = "/v1/stocks/{variant_id}/{warehouse_id}/{operation}";
    for line in [
        &*format!(
            "stock_http_requests_total{{method=\"POST\",route=\"{change}\",status=\"409\"}} 1"
        ),
        "stock_http_requests_total{method=\"GET\",route=\"none\",status=\"404\"} 2",
        "stock_http_requests_total{method=\"other\",route=\"/healthz\",status=\"405\"} 1",
        "stock_http_problems_total{code=\"insufficient_stock\"} 1",
        "stock_http_problems_total{code=\"not_found\"} 2",
        // The request for the metrics itself.
        "stock_http_requests_in_flight 1",
    ] {
        assert!(has(&seen, line), "{seen} lacks {line}");
    }
    assert!(
        !seen.contains("INVENTED") && !seen.contains("nowhere"),
        "{seen}"
    );

    let key = stock::operation::StockKey::new(1, 0).unwrap().lock_key();
    let in_the_way = running.instance.locks().redlock.lock(key).await.unwrap();
    let waits = {
        let client = client.clone();
        tokio::spawn(async move { client.change(1, "lock", json!({"quantity": 1})).await })
    };
    client.until_under_way(1).await;
    client
        .change(1, "lock", json!({"quantity": 1}))
        .await
        .is_problem(503, "overloaded");
    let seen = figures().await;
    assert!(
        seen.contains("stock_http_problems_total{code=\"overloaded\"} "),
        "{seen}"
    );
    in_the_way.release().await.unwrap();
    waits.await.unwrap().ok();
    eventually(Duration::from_secs(10), async || {
        has(&figures().await, "stock_http_requests_in_flight 1")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn figures_of_everything_are_there() {
    let running = Running::start().await;
    running.client.make(1, 5).await;
    running
        .client
        .change(1, "lock", json!({"quantity": 1}))
        .await
        .ok();
    // Without Redis, the instance keeps the record only for a moment.
    eventually(Duration::from_secs(10), async || {
        running.client.get("/v1/stocks/1/0").await.headers["x-cache"] == "local"
    })
    .await;
    let figures = async || {
        running
            .client
            .get("/metrics")
            .await
            .body
            .as_str()
            .unwrap()
            .to_owned()
    };
    eventually(Duration::from_secs(10), async || {
        figures()
            .await
            .contains("redlock_node_up{node=\"node-1\"} 1")
    })
    .await;
    let figures = figures().await;
    assert!(
        !figures.contains("stock_cache_reads_total{level=\"local\"} 0"),
        "{figures}"
    );
    for part in [
        "stock_http_requests_total{method=\"POST\",route=\"/v1/stocks/{variant_id}/{warehouse_id}/{operation}\",status=\"200\"} 1",
        "stock_http_request_seconds_bucket",
        "stock_cache_reads_total{level=\"local\"} ",
        "stock_sweeps_total",
        "redlock_leases",
        "stock_requests_under_way",
        "stock_tasks",
    ] {
        assert!(figures.contains(part), "{figures} lacks {part}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn where_there_is_nothing_there_is_a_problem() {
    let running = Running::start().await;
    let client = &running.client;
    for path in [
        "/v1",
        "/v2/stocks",
        "/v1/stocks/1",
        "/docs/no-such-file",
        "/v1/room/nodes/1/kill",
    ] {
        client.get(path).await.is_problem(404, "not_found");
    }
    client
        .post("/v1/room/nodes/1/kill", json!({}))
        .await
        .is_problem(404, "not_found");
    for (method, path, allowed) in [
        (Method::DELETE, "/v1/stocks/1/0", "GET,HEAD,PUT"),
        (Method::GET, "/v1/operations", "POST"),
        (Method::POST, "/healthz", "GET,HEAD"),
        (Method::POST, "/openapi.json", "GET,HEAD"),
    ] {
        let refused = Answer::of(client.ask(method, path).send().await.unwrap()).await;
        refused.is_problem(405, "method_not_allowed");
        let mut found: Vec<_> = refused.headers["allow"]
            .to_str()
            .unwrap()
            .split(',')
            .collect();
        found.sort_unstable();
        assert_eq!(found.join(","), allowed);
        let advice = format!("use {}", allowed.replace(",HEAD", "").replace(',', " or "));
        assert!(
            refused.body["detail"].as_str().unwrap().ends_with(&advice),
            "{refused:?}"
        );
    }
    let named = client
        .ask(Method::GET, "/healthz")
        .header("x-request-id", "my-name");
    assert_eq!(
        named.send().await.unwrap().headers()["x-request-id"],
        "my-name"
    );
}
