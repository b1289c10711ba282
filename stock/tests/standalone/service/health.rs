//! Readiness, metrics, and unknown paths.

use reqwest::Method;
use serde_json::json;
use testkit::eventually;

use crate::support::backends::Backend;
use crate::support::own_process::own_process;
use crate::support::service::{Answer, Client, READY, Running, config, open};

/// During an update, instances of the old version continue. An instance that was forgotten should
/// be noticed.
#[tokio::test(flavor = "multi_thread")]
async fn an_instance_on_a_newer_schema_stays_ready_and_reports_degraded() {
    own_process!();
    let backend = Backend::sqlite().await;
    let settings = [
        ("DATABASE_URL", &*backend.url),
        ("STOCK_BIND", "127.0.0.1:0"),
    ];
    let (service, _instance) = open(
        &config(&settings),
        stock::internals::instance::Mode::Service,
    )
    .await;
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
    let newer = "INSERT INTO stock_migrations (version, description, success, checksum, execution_time) \
                 VALUES (9999, 'colours', TRUE, '', 0)";
    backend.run_sql(newer).await;
    let ready = client
        .until_readyz_contains(r#""status":"degraded""#)
        .await
        .ok();
    assert_eq!(
        ready["problems"],
        json!(["a newer version has migrated the database; upgrade this instance"])
    );
    assert!(figures().await.contains("\nstock_schema_is_newer 1\n"));
    client.make(1, 5).await;
    client.change(1, "lock", json!({"quantity": 1})).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn http_metrics_count_by_route_status_and_error_code_with_bounded_labels() {
    own_process!();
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

    let key = stock::StockKey::new(1, 0).unwrap().lock_key();
    let in_the_way = running.instance.locks().redlock.lock(key).await.unwrap();
    let waits = {
        let client = client.clone();
        tokio::spawn(async move { client.change(1, "lock", json!({"quantity": 1})).await })
    };
    client.until_in_flight(1).await;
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
    eventually(async || has(&figures().await, "stock_http_requests_in_flight 1")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_metrics_endpoint_has_http_cache_lock_and_expiry_metrics() {
    own_process!();
    let running = Running::start().await;
    running.client.make(1, 5).await;
    running
        .client
        .change(1, "lock", json!({"quantity": 1}))
        .await
        .ok();
    // Without Redis, the instance keeps the record only for a moment.
    eventually(async || running.client.get("/v1/stocks/1/0").await.headers["x-cache"] == "local")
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
    eventually(async || {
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
async fn unknown_paths_get_404_and_wrong_methods_get_405_as_problem_details() {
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
