//! The OpenAPI description is complete, and its examples work.

use serde_json::{Value, json};

use crate::support::files::Shop;
use crate::support::service::{Client, Running};

#[tokio::test(flavor = "multi_thread")]
async fn the_openapi_document_lists_the_routes_and_swagger_ui_is_served_locally() {
    let running = Running::start().await;
    let description = running.client.get("/openapi.json").await.ok();
    let paths = description["paths"].as_object().unwrap();
    for path in [
        "/v1/stocks",
        "/v1/stocks/{variant_id}/{warehouse_id}",
        "/v1/stocks/{variant_id}/{warehouse_id}/logs",
        "/v1/stocks/{variant_id}/{warehouse_id}/{operation}",
        "/v1/stocks/{variant_id}/{warehouse_id}/holds",
        "/v1/operations",
        "/v1/orders/{order_id}/holds",
        "/v1/requests/{request_id}",
        "/v1/changes",
        "/v1/room",
        "/v1/room/stream",
        "/healthz",
        "/readyz",
        "/metrics",
    ] {
        assert!(paths.contains_key(path), "{path} is not described");
    }
    assert!(
        !paths.contains_key("/v1/room/nodes/{number}/{action}"),
        "only the demo has this path"
    );
    let codes = &description["components"]["schemas"]["Code"]["enum"];
    assert!(
        codes
            .as_array()
            .unwrap()
            .iter()
            .any(|code| code == "insufficient_stock"),
        "{codes}"
    );
    assert_eq!(
        description["components"]["schemas"]["Problem"]["properties"]["code"]["$ref"],
        "#/components/schemas/Code"
    );
    let page = running.client.get("/docs/").await;
    assert!(
        page.body.as_str().unwrap().contains("swagger-ui"),
        "{page:?}"
    );
    assert_eq!(
        running
            .client
            .get("/docs/assets/swagger-ui-bundle.js")
            .await
            .status,
        200
    );
    let start = running
        .client
        .get("/docs/assets/swagger-initializer.js")
        .await;
    let start = start.body.as_str().unwrap();
    assert!(
        start.contains("/openapi.json") && !start.contains("https://"),
        "{start}"
    );
}

/// Checks that each field has an example of its own type, unless the field consists of other
/// fields.
fn assert_examples(schema: &Value) {
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let kinds = field["type"].to_string();
        let fits = match field.get("example") {
            None => ["$ref", "properties"]
                .iter()
                .any(|word| field.to_string().contains(word)),
            Some(_) if field["type"].is_null() => true,
            Some(Value::Number(number)) => {
                kinds.contains("number") || kinds.contains("integer") && number.is_u64()
            }
            Some(Value::String(_)) => kinds.contains("string"),
            Some(Value::Bool(_)) => kinds.contains("boolean"),
            Some(Value::Array(_)) => kinds.contains("array"),
            Some(_) => false,
        };
        assert!(fits, "{name}: {field}");
    }
    match schema {
        Value::Array(parts) => parts.iter().for_each(assert_examples),
        Value::Object(parts) => parts.values().for_each(assert_examples),
        _ => {}
    }
}

/// "Try it out" sends the examples. Without examples, it would send the largest allowed numbers.
#[tokio::test(flavor = "multi_thread")]
async fn every_openapi_field_has_an_example_and_the_request_examples_work() {
    let running = Running::start().await;
    let description = running.client.get("/openapi.json").await.ok();
    let schemas = &description["components"]["schemas"];
    assert_examples(schemas);
    let refusal = &description["paths"]["/metrics"]["get"]["responses"]["401"]["content"]["application/problem+json"];
    assert_eq!(refusal["example"]["code"], "unauthorized");
    for (path, method) in [
        ("/v1/stocks/{variant_id}/{warehouse_id}", "put"),
        ("/v1/stocks/{variant_id}/{warehouse_id}/{operation}", "post"),
    ] {
        for parameter in description["paths"][path][method]["parameters"]
            .as_array()
            .unwrap()
        {
            assert!(
                parameter["in"] != "path" || parameter.get("example").is_some(),
                "{path}: {parameter}"
            );
        }
    }
    send_examples(&running.client).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_request_examples_also_work_after_the_quick_start() {
    let shop = Shop::sqlite();
    shop.apply(include_str!("../../../sample.csv")).await;
    let service = shop.serve().await;
    let lines = json!({"lines": [{"sku": "TEE-M", "quantity": 2}]});
    for path in ["/v1/orders/44/lock", "/v1/orders/44/reserve"] {
        service.client.post(path, lines.clone()).await.ok();
    }
    send_examples(&service.client).await;
}

/// Sends the example of every request: first those that the introduction names, and then the others
/// from top to bottom, as `/docs` shows them.
async fn send_examples(client: &Client) {
    let description = client.get("/openapi.json").await.ok();
    let introduction = description["info"]["description"].as_str().unwrap();
    let mut routes = Vec::new();
    for quoted in introduction.split('`').skip(1).step_by(2) {
        if let Some((method, route)) = quoted.split_once(' ') {
            routes.push((method.to_lowercase(), route.to_owned()));
        } else if quoted.starts_with('/') {
            routes.push(("post".into(), format!("/v1/orders/{{order_id}}{quoted}")));
        }
    }
    for tag in description["tags"].as_array().unwrap() {
        for (route, methods) in description["paths"].as_object().unwrap() {
            for (method, operation) in methods.as_object().unwrap() {
                let next = (method.clone(), route.clone());
                if operation["tags"][0] == tag["name"] && !routes.contains(&next) {
                    routes.push(next);
                }
            }
        }
    }
    assert!(routes.len() >= 27, "{routes:?}");
    for (method, route) in routes {
        send_example(client, &description, &method, &route).await;
    }
}

async fn send_example(client: &Client, description: &Value, method: &str, route: &str) {
    let operation = &description["paths"][route][method];
    let mut path = route.to_owned();
    for parameter in operation["parameters"].as_array().into_iter().flatten() {
        let name = parameter["name"].as_str().unwrap();
        let example = parameter["example"].to_string();
        let example = example.trim_matches(['"', '[', ']']);
        path = path.replace(&format!("{{{name}}}"), example);
        if parameter["in"] == "query" && parameter["required"] == true {
            path += &format!("?{name}={example}");
        }
    }
    let mut request = client.ask(method.to_uppercase().parse().unwrap(), &path);
    let content = &operation["requestBody"]["content"]["application/json"];
    if let Some(schema) = content["schema"]["$ref"].as_str() {
        let of_schema = description.pointer(&format!("{}/example", &schema[1..]));
        request = request.json(content.get("example").or(of_schema).unwrap());
    }
    // Leaves the body unread, because a stream never ends.
    let status = request.send().await.unwrap().status();
    assert!(status.is_success(), "{method} {path}: {status}");
}
