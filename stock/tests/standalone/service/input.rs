//! Requests as clients get them wrong: each is understood, or refused with the cause.

use reqwest::Method;
use serde_json::json;

use crate::support::service::{Answer, Running};

const LOCK: &str = "/v1/stocks/1/0/lock";

/// `{"quantity":1}` in gzip, without compression.
const GZIP: &[u8] = b"\x1f\x8b\x08\0\0\0\0\0\0\x03\x01\x0e\0\xf1\xff{\"quantity\":1}";

async fn shop() -> Running {
    let running = Running::start().await;
    running.client.make(1, 10).await;
    running
}

async fn send(running: &Running, header: (&str, &str), body: impl Into<Vec<u8>>) -> Answer {
    let request = running.client.ask(Method::POST, LOCK).body(body.into());
    let request = request.header("content-type", "application/json; charset=utf-8");
    Answer::of(request.header(header.0, header.1).send().await.unwrap()).await
}

#[track_caller]
fn assert_says(answer: &Answer, parts: &[&str]) {
    let detail = answer.body["detail"].as_str().unwrap();
    assert!(parts.iter().all(|part| detail.contains(part)), "{detail}");
}

async fn locked(running: &Running) -> serde_json::Value {
    running.client.get("/v1/stocks/1/0").await.ok()["locked_stock"].take()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_that_changes_something_rejects_query_parameters() {
    let running = shop().await;
    let client = &running.client;
    let description = client.get("/openapi.json").await.ok();
    let mut routes = 0;
    for (path, methods) in description["paths"].as_object().unwrap() {
        let path = path.replace("{operation}", "lock");
        let parts = path.split('/');
        let parts = parts.map(|part| if part.starts_with('{') { "1" } else { part });
        let path = Vec::from_iter(parts).join("/") + "?dry_run=true";
        for method in methods.as_object().unwrap().keys() {
            let refused = match method.as_str() {
                "post" => client.post(&path, json!({})).await,
                "put" => client.put(&path, json!({})).await,
                _ => continue,
            };
            assert_says(&refused, &["`dry_run`"]);
            routes += 1;
        }
    }
    assert!(routes >= 13, "{routes}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_json_array_in_place_of_an_object_is_rejected() {
    let running = shop().await;
    let client = &running.client;
    let refused = client.put("/v1/stocks/2/0", json!([50, 7])).await;
    refused.is_problem(422, "invalid_request");
    assert_says(&refused, &["JSON object"]);
    assert_eq!(client.get("/v1/stocks/2/0").await.status, 404);

    // One of these lengths is the number of the fields.
    for length in 4..20 {
        let mut line = vec![json!(1), json!(0), json!("lock"), json!(1)];
        line.resize(length, json!(null));
        let refused = client
            .post("/v1/operations", json!({"operations": [line]}))
            .await;
        assert!([400, 422].contains(&refused.status), "{refused:?}");
        assert_says(&refused, &["operations[0]"]);
    }
    assert_eq!(locked(&running).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn compressed_and_utf16_bodies_get_415_and_a_utf8_byte_order_mark_is_ignored() {
    let running = shop().await;
    let text = r#"{"quantity": 1, "request_id": "1"}"#;
    let utf16 = format!("\u{feff}{text}");
    let utf16: Vec<_> = utf16.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (encoding, body, cause) in [
        ("gzip", GZIP, "gzip"),
        ("identity", GZIP, "gzip"),
        ("BR", b"\x8b\x06\x80", "br"),
        ("identity", &utf16, "UTF-16"),
    ] {
        let refused = send(&running, ("content-encoding", encoding), body).await;
        refused.is_problem(415, "unsupported_media_type");
        assert_says(&refused, &[cause]);
    }
    let no_text = send(&running, ("idempotency-key", "1"), b"\xff").await;
    no_text.is_problem(400, "invalid_json");
    let marked = format!("\u{feff}{text}");
    let answer = send(&running, ("content-encoding", "UTF-8"), marked).await;
    assert_eq!(answer.ok()["locked_stock"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_error_response_stays_short_when_the_invalid_input_is_huge() {
    let running = shop().await;
    let client = &running.client;
    let (word, words) = ("x".repeat(900_000), "ä ".repeat(300_000));
    let unknown = client.post(LOCK, json!({ &word: 1 })).await;
    assert_says(&unknown, &["unknown field", "`quantity`"]);
    let path = format!("/v1/stocks/1/0/{}", &word[..20_000]);
    for refused in [
        unknown,
        client.post(LOCK, json!({ &words: 1 })).await,
        client.post(LOCK, json!({ "quantity": words })).await,
        client.post(&path, json!({"quantity": 1})).await,
        client
            .get(&format!("/v1/stocks?{}=1", &word[..20_000]))
            .await,
    ] {
        assert_eq!(refused.status, 422);
        let length = refused.body.to_string().len();
        assert!(length < 1_500, "{length} bytes");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_number_outside_the_range_of_its_field_is_told_the_same_range() {
    let running = shop().await;
    let (client, units, seconds) = (&running.client, " 1 to 9007199254740991", " 1 to 315360000");
    for number in [-1, 0, i64::MAX] {
        let lines = json!([{"variant_id": 1, "quantity": number}]);
        let hold = json!({"quantity": 1, "order_id": 1, "expires_in": number});
        for (path, body, range) in [
            (LOCK, json!({"quantity": number}), units),
            ("/v1/stocks/1/0/remove", json!({"quantity": number}), units),
            ("/v1/orders/1/lock", json!({"lines": lines}), units),
            (LOCK, hold, seconds),
            (
                "/v1/orders/1/extend",
                json!({"expires_in": number}),
                seconds,
            ),
        ] {
            assert_says(&client.post(path, body).await, &[range]);
        }
        let page = client.get(&format!("/v1/stocks?limit={number}")).await;
        assert_says(&page, &[" 1 to 1000"]);
    }
    let count = client.change(1, "reset", json!({"quantity": -1})).await;
    assert_says(&count, &[" 0 to "]);
}
