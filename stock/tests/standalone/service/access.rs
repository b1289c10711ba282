//! Access control: token, host names, origins.

use reqwest::Method;
use serde_json::json;

use crate::support::service::{Answer, Running, bind, config};

#[tokio::test(flavor = "multi_thread")]
async fn with_a_token_set_probes_and_docs_stay_open_and_other_routes_return_401() {
    let running =
        Running::with(|service| service.api_token = Some("let-me-in".to_owned().into())).await;
    let client = &running.client;
    for path in ["/healthz", "/readyz", "/openapi.json", "/docs/"] {
        assert_eq!(client.get(path).await.status, 200, "{path}");
    }
    for path in [
        "/v1/stocks?variant_id=1",
        "/metrics",
        "/v1/room",
        "/v1/room/stream",
        "/x",
    ] {
        let refused = client.get(path).await;
        refused.is_problem(401, "unauthorized");
        assert_eq!(refused.headers["www-authenticate"], "Bearer");
        refused.has_detail("send one as `Authorization: Bearer …`");
    }
    client
        .put("/v1/stocks/1/0", json!({"product_id": 1, "stock": 1}))
        .await
        .is_problem(401, "unauthorized");
    let with = async |token: &str| {
        let request = client
            .ask(Method::GET, "/v1/stocks?variant_id=1")
            .bearer_auth(token);
        Answer::of(request.send().await.unwrap()).await
    };
    assert_eq!(with("let-me-in").await.status, 200);
    for wrong in ["let-me-on", "let-me-in-", "", "LET-ME-IN"] {
        with(wrong).await.is_problem(401, "unauthorized");
    }
    let outdated = with("of-last-year").await;
    outdated.has_detail("the token is wrong or outdated");
    assert!(!outdated.body.to_string().contains("of-last-year"));
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_with_a_foreign_host_or_origin_header_are_rejected() {
    let running = Running::start().await;
    let with = async |name: &str, value: &str| {
        let request = running
            .client
            .ask(Method::GET, "/v1/stocks?variant_id=1")
            .header(name, value);
        Answer::of(request.send().await.unwrap()).await
    };
    with("host", "evil.example")
        .await
        .is_problem(421, "misdirected_request");
    with("origin", "http://evil.example")
        .await
        .is_problem(403, "origin_not_allowed");
    with("origin", "null")
        .await
        .is_problem(403, "origin_not_allowed");
    let own = running.service.as_ref().unwrap().url().to_owned();
    assert_eq!(with("origin", &own).await.status, 200);
    assert_eq!(with("host", "localhost").await.status, 200);
}

/// nginx with a bare `proxy_pass` sends the name of its upstream as Host. So the page seems to come
/// from another website.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_with_a_valid_token_skips_the_host_and_origin_checks() {
    let running =
        Running::with(|service| service.api_token = Some("let-me-in".to_owned().into())).await;
    let request = running
        .client
        .ask(Method::GET, "/v1/stocks?variant_id=1")
        .bearer_auth("let-me-in");
    let request = request
        .header("host", "upstream")
        .header("origin", "https://shop.example");
    assert_eq!(request.send().await.unwrap().status(), 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn cors_headers_are_sent_only_to_allowed_origins() {
    let running =
        Running::with(|service| service.origins = vec!["https://shop.example".parse().unwrap()])
            .await;
    let from = async |method: Method, origin: &str| {
        let request = running
            .client
            .ask(method, "/v1/stocks?variant_id=1")
            .header("origin", origin);
        request
            .header("access-control-request-method", "GET")
            .send()
            .await
            .unwrap()
    };
    for method in [Method::OPTIONS, Method::GET] {
        let answer = from(method, "https://shop.example").await;
        assert_eq!(
            (
                answer.status().as_u16(),
                &answer.headers()["access-control-allow-origin"]
            ),
            (200, &"https://shop.example".parse().unwrap())
        );
        let other = from(Method::GET, "https://evil.example").await;
        assert_eq!(
            (
                other.status().as_u16(),
                other.headers().get("access-control-allow-origin")
            ),
            (403, None)
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_response_has_security_and_cache_control_headers() {
    let running =
        Running::with(|service| service.api_token = Some("let-me-in".to_owned().into())).await;
    let answer = async |method: Method, path: &str, token: &str| {
        Answer::of(
            running
                .client
                .ask(method, path)
                .bearer_auth(token)
                .send()
                .await
                .unwrap(),
        )
        .await
    };
    for (method, path, status, cache, policy) in [
        (
            Method::GET,
            "/",
            200,
            "no-cache",
            "default-src 'none'; script-src 'self'; style-src 'self';",
        ),
        (
            Method::GET,
            "/docs/",
            200,
            "no-cache",
            "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline';",
        ),
        (
            Method::GET,
            "/v1/stocks?variant_id=1",
            200,
            "no-store",
            "default-src 'none'; base-uri 'none';",
        ),
        (
            Method::GET,
            "/v1/room",
            200,
            "no-store",
            "default-src 'none';",
        ),
        (
            Method::GET,
            "/readyz",
            200,
            "no-store",
            "default-src 'none';",
        ),
        (
            Method::GET,
            "/metrics",
            200,
            "no-store",
            "default-src 'none';",
        ),
        (
            Method::GET,
            "/v1/stocks/1/0",
            404,
            "no-store",
            "default-src 'none';",
        ),
        (
            Method::GET,
            "/nowhere",
            404,
            "no-store",
            "default-src 'none';",
        ),
        (
            Method::DELETE,
            "/v1/operations",
            405,
            "no-store",
            "default-src 'none';",
        ),
    ] {
        let answer = answer(method, path, "let-me-in").await;
        assert_eq!(answer.status, status, "{path}");
        let header = |name: &str| {
            answer
                .headers
                .get(name)
                .unwrap_or_else(|| panic!("{path}: {name}"))
                .to_str()
                .unwrap()
        };
        assert_eq!(header("cache-control"), cache, "{path}");
        assert!(
            header("content-security-policy").starts_with(policy),
            "{path}"
        );
        assert!(
            header("content-security-policy").contains("frame-ancestors 'none'"),
            "{path}"
        );
        for (name, value) in [
            ("x-content-type-options", "nosniff"),
            ("x-frame-options", "DENY"),
            ("referrer-policy", "no-referrer"),
            ("cross-origin-resource-policy", "same-origin"),
        ] {
            assert_eq!(header(name), value, "{path}");
        }
    }
    let refused = answer(Method::GET, "/metrics", "let-me-on").await;
    refused.is_problem(401, "unauthorized");
    assert_eq!(refused.headers["cache-control"], "no-store");
}

#[tokio::test]
async fn binding_a_public_address_requires_a_long_enough_api_token() {
    let mut config = config(&[]);
    config.bind = ([0, 0, 0, 0], 0).into();
    let refused = bind(&config, "").unwrap_err().to_string();
    assert!(
        refused.contains("STOCK_BIND") && refused.contains("STOCK_API_TOKEN"),
        "{refused}"
    );
    config.api_token = Some("short".to_owned().into());
    let refused = bind(&config, "").unwrap_err().to_string();
    assert!(
        refused.contains("5 characters, but needs at least 16"),
        "{refused}"
    );
    config.api_token = Some("long-enough-to-be-safe".to_owned().into());
    bind(&config, "").unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_service_serves_https_with_the_configured_certificate() {
    let folder = tempfile::tempdir().unwrap();
    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let (cert, key) = (
        folder.path().join("cert.pem"),
        folder.path().join("key.pem"),
    );
    std::fs::write(&cert, made.cert.pem()).unwrap();
    std::fs::write(&key, made.signing_key.serialize_pem()).unwrap();
    let running =
        Running::with(|service| (service.tls_cert, service.tls_key) = (Some(cert), Some(key)))
            .await;
    let service = running.service.as_ref().unwrap();
    assert!(service.url().starts_with("https://"), "{}", service.url());
    let authority = reqwest::Certificate::from_pem(made.cert.pem().as_bytes()).unwrap();
    let client = reqwest::Client::builder()
        .no_proxy()
        .tls_certs_only([authority])
        .build()
        .unwrap();
    let url = format!("https://localhost:{}/healthz", service.address().port());
    assert_eq!(client.get(url).send().await.unwrap().status(), 200);
}
