//! A token can do only its job.

use reqwest::Method;
use serde_json::{Value, json};

use crate::support::service::{Answer, Running, bind, config};

/// Each scope is also the text of its token.
const SCOPES: [&str; 4] = ["read", "order", "monitor", "admin"];
const TOKENS: &str = "read:read,order:order,monitor:monitor,admin:admin";

const OPEN: &[&str] = &["no token", "read", "order", "monitor", "admin"];
const READ: &[&str] = &SCOPES;
const READ_ORDERS: &[&str] = &["order", "monitor", "admin"];
const MONITOR: &[&str] = &["monitor", "admin"];
const ORDER: &[&str] = &["order", "admin"];
const ADMIN: &[&str] = &["admin"];

/// Every request, and the tokens that may send it. `1` stands for any id.
const REQUESTS: &[(&str, &[&str])] = &[
    ("GET /", OPEN),
    ("GET /room.css", OPEN),
    ("GET /room.js", OPEN),
    ("GET /room.svg", OPEN),
    ("GET /views.css", OPEN),
    ("GET /js/api.js", OPEN),
    ("GET /docs", OPEN),
    ("GET /docs/", OPEN),
    ("GET /docs/assets/swagger-ui.css", OPEN),
    ("GET /openapi.json", OPEN),
    ("GET /healthz", OPEN),
    ("GET /readyz", OPEN),
    ("GET /v1/levels?sku=A", READ),
    ("GET /v1/stocks", READ),
    ("GET /v1/stocks?sku=A", READ),
    ("GET /v1/stocks?sku_prefix=A", READ),
    ("GET /v1/stocks/1/1", READ),
    ("GET /v1/stocks/1/1/holds", READ_ORDERS),
    ("GET /v1/orders", READ_ORDERS),
    ("GET /v1/orders/1", READ_ORDERS),
    ("GET /v1/orders/1/holds", READ_ORDERS),
    ("GET /v1/requests/1", READ_ORDERS),
    ("GET /v1/stocks/1/1/logs", MONITOR),
    ("GET /v1/changes", MONITOR),
    ("GET /v1/room", MONITOR),
    ("GET /v1/room/stream", MONITOR),
    ("GET /metrics", MONITOR),
    ("POST /v1/stocks/1/1/lock", ORDER),
    ("POST /v1/stocks/1/1/unlock", ORDER),
    ("POST /v1/stocks/1/1/reserve", ORDER),
    ("POST /v1/stocks/1/1/release", ORDER),
    ("POST /v1/stocks/1/1/deduct", ORDER),
    ("POST /v1/operations", ORDER),
    ("POST /v1/orders/1/lock", ORDER),
    ("POST /v1/orders/1/reserve", ORDER),
    ("POST /v1/orders/1/unlock", ORDER),
    ("POST /v1/orders/1/release", ORDER),
    ("POST /v1/orders/1/deduct", ORDER),
    ("POST /v1/orders/1/return", ORDER),
    ("POST /v1/orders/1/extend", ORDER),
    ("POST /v1/orders/1/cancel", ORDER),
    ("POST /v1/stocks/1/1/add", ADMIN),
    ("POST /v1/stocks/1/1/%61dd", ADMIN),
    ("POST /v1/stocks/1/1/reset", ADMIN),
    ("POST /v1/stocks/1/1/remove", ADMIN),
    ("PUT /v1/stocks/1/1", ADMIN),
    ("POST /v1/stocks", ADMIN),
    ("POST /v1/skus/rename", ADMIN),
    ("POST /v1/room/nodes/1/unfreeze", ADMIN),
    ("POST /v1/room/instances/1/restart", ADMIN),
];

/// Whether a request of the table is for this route of the description.
fn is_for(request: &str, route: &str) -> bool {
    let request = request.split('?').next().unwrap();
    let (given, described) = (request.split('/'), route.split('/'));
    // Only the last parameter of a change may be a word, so that no route stands in for another.
    let is_word = |part: &str| ["{operation}", "{action}", "{verb}"].contains(&part);
    given.clone().count() == described.clone().count()
        && given.zip(described).all(|(given, part)| {
            given == part || is_word(part) || (given == "1" && part.starts_with('{'))
        })
}

#[tokio::test(flavor = "multi_thread")]
async fn every_openapi_route_is_in_the_table_of_token_scopes() {
    let running = Running::with_tokens(TOKENS).await;
    let description = running.client.get("/openapi.json").await.ok();
    let paths = description["paths"].as_object().unwrap();
    assert!(paths.len() > 10, "{paths:?}");
    for (path, methods) in paths {
        for method in methods.as_object().unwrap().keys() {
            let route = format!("{} {path}", method.to_uppercase());
            assert!(
                REQUESTS.iter().any(|(request, _)| is_for(request, &route)),
                "decide the scope of `{route}` in service/server/scope.rs, and add it to this table"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_token_reaches_the_routes_of_its_scope_and_no_others() {
    let running = Running::with_tokens(TOKENS).await;
    for (request, allowed) in REQUESTS {
        let (method, path) = request.split_once(' ').unwrap();
        let head = (method == "GET").then_some("HEAD");
        for method in [method].into_iter().chain(head) {
            for token in OPEN {
                let mut asked = running.client.ask(method.parse().unwrap(), path);
                if SCOPES.contains(token) {
                    asked = asked.bearer_auth(token);
                }
                let answer = asked.send().await.unwrap();
                let (status, case) = (answer.status(), format!("{method} {path} with {token}"));
                if allowed.contains(token) {
                    assert!(
                        ![401, 403, 405].contains(&status.as_u16()),
                        "{case}: {status}"
                    );
                } else if SCOPES.contains(token) {
                    assert_eq!(status, 403, "{case}");
                } else {
                    assert_eq!(status, 401, "{case}");
                }
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_route_without_a_scope_is_denied_to_non_admin_tokens() {
    let running = Running::with_tokens(TOKENS).await;
    for token in ["read", "order", "monitor"] {
        let client = running.client.with_token(token);
        for path in ["/v1/prices", "/v1/prices/1/lock", "/v1/orders/1/void"] {
            let refused = client.post(path, json!({})).await;
            refused.is_problem(403, "forbidden");
            let detail = refused.body["detail"].as_str().unwrap();
            assert!(detail.contains(path) && detail.contains(token), "{detail}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_basket_is_denied_if_one_operation_is_outside_the_tokens_scope() {
    let running = Running::with_tokens(TOKENS).await;
    let [admin, shop] = ["admin", "order"].map(|token| running.client.with_token(token));
    admin.make(1, 10).await;
    let basket = |operations: &[&str]| {
        let line = |it| json!({"variant_id": 1, "warehouse_id": 0, "operation": it, "quantity": 1});
        json!({"operations": operations.iter().map(line).collect::<Value>()})
    };
    for operation in ["add", "reset", "remove"] {
        let lines = basket(&["lock", operation]);
        let refused = shop.post("/v1/operations", lines).await;
        refused.is_problem(403, "forbidden");
        let detail = refused.body["detail"].as_str().unwrap();
        assert!(detail.contains("operations[1]"), "{detail}");
    }
    assert_eq!(shop.get("/v1/stocks/1/0").await.ok()["version"], 0);
    let sale = basket(&["lock", "unlock", "lock", "reserve", "deduct"]);
    shop.post("/v1/operations", sale).await.ok();
    let delivery = basket(&["add", "add"]);
    admin.post("/v1/operations", delivery).await.ok();
    assert_eq!(shop.get("/v1/stocks/1/0").await.ok()["stock"], 11);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_of_several_tokens_of_a_scope_is_accepted_from_any_host_and_origin() {
    let running = Running::with_tokens("read:old, read:new:er").await;
    for (token, status) in [
        ("old", 200),
        ("new:er", 200),
        ("new", 401),
        ("read:old", 401),
    ] {
        let request = running.client.ask(Method::GET, "/v1/stocks");
        let request = request.bearer_auth(token).header("host", "upstream");
        let request = request.header("origin", "https://shop.example");
        let answer = Answer::of(request.send().await.unwrap()).await;
        assert_eq!(answer.status, status, "{token}");
    }
}

#[tokio::test]
async fn binding_a_public_address_requires_every_token_to_be_long_enough() {
    let take = |api_token, tokens| {
        let config = config(&[("STOCK_BIND", "0.0.0.0:0"), ("STOCK_API_TOKEN", api_token)]);
        let taken = bind(&config, tokens);
        taken.err().map(|error| error.to_string())
    };
    assert_eq!(take("", "read:sixteen-letters."), None);
    for (api_token, tokens, part) in [
        ("", "", "STOCK_TOKENS"),
        ("", "read:sixteen-letters.,order:short", "entry 2"),
        ("sixteen-letters.", "read:short", "5 characters"),
        ("short", "read:sixteen-letters.", "STOCK_API_TOKEN has 5"),
    ] {
        let refused = take(api_token, tokens).unwrap();
        assert!(refused.contains(part), "{refused}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_openapi_document_declares_bearer_auth_even_without_configured_tokens() {
    for (tokens, security) in [
        ("", json!([{"token": []}, {}])),
        (TOKENS, json!([{"token": []}])),
    ] {
        let running = Running::with_tokens(tokens).await;
        let description = running.client.get("/openapi.json").await.ok();
        let components = &description["components"];
        assert_eq!(components["securitySchemes"]["token"]["scheme"], "bearer");
        assert_eq!(description["security"], security);
        let codes = components["schemas"]["Code"]["enum"].as_array().unwrap();
        assert!(codes.contains(&json!("forbidden")), "{codes:?}");
    }
}
