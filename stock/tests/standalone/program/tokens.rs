//! `STOCK_TOKENS` in the program.

use serde_json::{Value, json};

use crate::support::program::{Service, run};
use crate::support::service::Client;

#[tokio::test(flavor = "multi_thread")]
async fn a_token_with_the_read_scope_cannot_reset_the_stock() {
    let tokens = [
        ("STOCK_TOKENS", "read:hush-storefront"),
        ("STOCK_API_TOKEN", "hush-warehouse"),
        ("RUST_LOG", "trace"),
    ];
    let service = Service::start(&tokens).await;
    let client = Client::new(service.url());
    client.with_token("hush-warehouse").make(1, 5).await;
    let storefront = client.with_token("hush-storefront");
    let refused = storefront.change(1, "reset", json!({"quantity": 0})).await;
    refused.is_problem(403, "forbidden");
    assert_eq!(storefront.get("/v1/stocks/1/0").await.ok()["stock"], 5);

    let address = service.url().trim_start_matches("http://");
    let args = ["health", "--live", "--timeout", "60", "--bind", address];
    let health = run(&args, &tokens).await;
    assert!(health.status.success(), "{health:?}");
    assert!(!format!("{health:?} {}", service.log()).contains("hush"));
}

#[tokio::test]
async fn stock_config_shows_token_scopes_and_hides_the_tokens() {
    let tokens = [("STOCK_TOKENS", "read:hush1, monitor:hush2")];
    let output = run(&["config", "--json"], &tokens).await;
    let settings: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap();
    let shown = settings.iter().find(|it| it["name"] == "STOCK_TOKENS");
    assert_eq!(shown.unwrap()["value"], "read:***,monitor:***");
    for args in [
        &["config"][..],
        &["serve", "--help"],
        &["serve", "--tokens", "read:hush1", "order:hush2"],
    ] {
        let output = run(args, &tokens).await;
        assert!(!format!("{output:?}").contains("hush"), "{output:?}");
    }
}

#[tokio::test]
async fn an_invalid_token_list_is_rejected_with_its_cause_and_without_the_tokens() {
    for (list, cause) in [
        ("hush", "entry 1 is not SCOPE:TOKEN"),
        ("read:hush1,", "entry 2 is not SCOPE:TOKEN"),
        ("hush:read", "expected read, order, monitor or admin"),
        ("read:", "entry 1 needs a token"),
        ("read:hush1 order:hush2", "without spaces"),
        ("read:hush1,order:hush1", "entry 2 also has the scope read"),
        ("read:hush-admin", "entry 1 also has the scope admin"),
    ] {
        let settings = [("STOCK_TOKENS", list), ("STOCK_API_TOKEN", "hush-admin")];
        let output = run(&["config"], &settings).await;
        let said = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(2), "{list}: {said}");
        assert!(
            said.contains("STOCK_TOKENS") && said.contains(cause),
            "{said}"
        );
        assert!(!said.contains("hush"), "{said}");
    }
}
