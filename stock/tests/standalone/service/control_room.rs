//! The control room: its data, its stream, and the buttons for lock nodes in the demo.

use std::time::Duration;

use reqwest::Method;
use serde_json::{Value, json};
use testkit::{PATIENCE, eventually};

use crate::support::backends::Backend;
use crate::support::own_process::own_process;
use crate::support::program::Service;
use crate::support::service::{Answer, Client, Running};

async fn state_of(running: &Running, node: usize) -> String {
    let room = running.client.get("/v1/room").await.ok();
    room["nodes"][node - 1]["state"]
        .as_str()
        .unwrap()
        .to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_control_room_reports_nodes_leases_rates_and_records() {
    own_process!();
    let running = Running::start().await;
    running.client.make(1, 1_000_000).await;
    let held = running
        .instance
        .locks()
        .redlock
        .lock("somebody")
        .await
        .unwrap();
    eventually(async || {
        running
            .client
            .change(1, "lock", json!({"quantity": 1}))
            .await
            .ok();
        running.client.get("/v1/stocks/1/0").await.ok();
        let room = running.client.get("/v1/room").await.ok();
        let lease = room["leases"]
            .as_array()
            .unwrap()
            .iter()
            .find(|lease| lease["resource"] == "somebody")
            .cloned();
        lease.is_some_and(|lease| {
            lease["fence"] == held.fence().get() && lease["remaining_ms"].as_u64().unwrap() > 1_000
        }) && room["nodes"]
            .as_array()
            .unwrap()
            .iter()
            .all(|node| node["state"] == "up" && node["round_ms"].is_f64())
            && room["operations"]["per_second"].as_f64().unwrap() > 0.0
            && room["operations"]["p99_ms"].as_f64().unwrap() > 0.0
            && room["cache"][0]["rate"].as_f64().unwrap() > 0.0
            && room["batches"]["requests_per_transaction"]
                .as_f64()
                .unwrap()
                >= 1.0
            && room["records"][0]["variant_id"] == 1
    })
    .await;
    let room = running.client.get("/v1/room").await.ok();
    assert_eq!(
        (room["nodes"].as_array().unwrap().len(), &room["repository"]),
        (5, &json!("redlock"))
    );
    assert_eq!(room["nodes_can_be_hurt"], false);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_control_room_stream_sends_periodic_unbuffered_events() {
    let running = Running::start().await;
    let mut stream = running
        .client
        .ask(Method::GET, "/v1/room/stream")
        .send()
        .await
        .unwrap();
    assert_eq!(stream.headers()["content-type"], "text/event-stream");
    assert_eq!(
        stream.headers()["x-accel-buffering"],
        "no",
        "nginx would collect events for seconds"
    );
    let mut text = String::new();
    let three_events = async {
        while text.matches("event: room").count() < 3 {
            text.push_str(&String::from_utf8_lossy(
                &stream.chunk().await.unwrap().unwrap(),
            ));
        }
    };
    // The limit asserts that events are frequent.
    tokio::time::timeout(Duration::from_secs(20), three_events)
        .await
        .unwrap();
    let data = text
        .lines()
        .find_map(|line| line.strip_prefix("data: "))
        .unwrap();
    let event: Value = serde_json::from_str(data).unwrap();
    assert!(event["nodes"].is_array() && event["at"].is_string());
}

#[tokio::test(flavor = "multi_thread")]
async fn demo_endpoints_freeze_kill_and_restart_a_lock_node_and_its_state_follows() {
    own_process!();
    let running = Running::demo().await;
    running.client.make(1, 1_000).await;
    let act = async |action: &str| {
        let request = running
            .client
            .ask(Method::POST, &format!("/v1/room/nodes/2/{action}"));
        Answer::of(request.send().await.unwrap()).await.status
    };
    let becomes = async |state: &str| {
        eventually(async || state_of(&running, 2).await == state).await;
    };
    let hurt = async |action: &str| {
        assert_eq!(act(action).await, 204, "{action}");
        // The lock manager notices a restart when it uses the node.
        running
            .client
            .change(1, "lock", json!({"quantity": 1}))
            .await
            .ok();
    };
    becomes("up").await;
    for (action, state) in [("freeze", "hung"), ("unfreeze", "up")] {
        hurt(action).await;
        becomes(state).await;
    }
    // A restarted node votes again after two seconds, so a stall can hide its state. Then the test
    // restarts the node again.
    eventually(async || {
        hurt("kill").await;
        becomes("down").await;
        hurt("restart").await;
        let shown = tokio::time::timeout(Duration::from_secs(10), becomes("not_voting"));
        shown.await.is_ok()
    })
    .await;
    becomes("up").await;
    assert_eq!(act("tickle").await, 422);
    for number in ["0", "6", "x"] {
        let request = running
            .client
            .ask(Method::POST, &format!("/v1/room/nodes/{number}/kill"));
        Answer::of(request.send().await.unwrap())
            .await
            .is_problem(404, "not_found");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_charts_get_one_point_a_second_however_often_the_demo_reports() {
    own_process!();
    let running = Running::demo().await;
    for number in 0..20 {
        running.service.as_ref().unwrap().show(json!(number)).await;
    }
    let room = running.client.get("/v1/room").await.ok();
    let points = room["history"].as_array().unwrap().len() as u64;
    assert!(
        points <= room["uptime_seconds"].as_u64().unwrap() + 2,
        "{room}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn releasing_an_unknown_order_counts_as_refused_and_not_failed_in_the_metrics() {
    own_process!();
    stock::internals::metrics::install();
    let running = Running::start().await;
    let refund = json!({"request_id": "refund"});
    let refused = running.client.post("/v1/orders/9/release", refund).await;
    refused.is_problem(409, "hold_not_found");
    let metrics = stock::internals::metrics::rendered();
    for line in [
        r#"stock_requests_total{outcome="refused"} 1"#,
        r#"stock_requests_total{outcome="failed"} 0"#,
    ] {
        assert!(metrics.contains(line), "{line} is missing in {metrics}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn metrics_count_a_request_id_conflict_as_refused_and_a_503_as_failed() {
    let backend = Backend::sqlite().await;
    let service = Service::start(&[("DATABASE_URL", &backend.url)]).await;
    let client = Client::new(service.url());
    client.make(1, 5).await;
    let lock = async |id: &str, quantity: u64| {
        let body = json!({"request_id": id, "quantity": quantity});
        client.change(1, "lock", body).await
    };
    lock("first", 1).await.ok();
    lock("first", 2).await.is_problem(409, "request_conflict");
    let make_resident = "UPDATE product_stocks SET resident_epoch = 1, resident_sequence = 0";
    backend.run_sql(make_resident).await;
    lock("second", 1).await.is_problem(503, "resident");
    for outcome in ["done", "refused", "failed"] {
        let name = format!("stock_requests_total{{outcome=\"{outcome}\"}}");
        assert_eq!(service.figure(&name).await.to_string(), "1", "{outcome}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_control_room_shows_the_sku_and_changes_made_by_other_instances() {
    let backend = Backend::sqlite().await;
    let settings = [("DATABASE_URL", &*backend.url)];
    let here = Service::start(&settings).await;
    let there = Service::start(&settings).await;
    let here = Client::new(here.url());
    let there = Client::new(there.url());
    let records = json!({"records": [{"sku": "TEE-M", "variant_id": 1, "stock": 12}]});
    here.post("/v1/stocks", records).await.ok();
    here.change(1, "lock", json!({"quantity": 1})).await.ok();
    there.change(1, "lock", json!({"quantity": 11})).await.ok();

    let is_sold_out = |room: &Value| {
        let record = &room["records"][0];
        record["available_stock"] == 0 && record["sku"] == "TEE-M"
    };
    let is_shown = async || is_sold_out(&here.get("/v1/room").await.ok());
    eventually(is_shown).await;

    there.change(1, "add", json!({"quantity": 77})).await.ok();
    let stream = here.ask(Method::GET, "/v1/room/stream").send();
    let mut stream = stream.await.unwrap();
    let mut text = String::new();
    let delivery = async {
        while !text.contains(r#""available_stock":77"#) {
            let chunk = stream.chunk().await.unwrap().unwrap();
            text.push_str(&String::from_utf8_lossy(&chunk));
        }
    };
    let delivery = tokio::time::timeout(PATIENCE, delivery);
    delivery.await.unwrap();
}
