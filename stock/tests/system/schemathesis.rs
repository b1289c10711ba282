//! The service follows its OpenAPI description.

use serde_json::json;

use crate::support::service::Running;

/// Schemathesis makes valid and invalid requests from the description, and checks each answer.
#[tokio::test(flavor = "multi_thread")]
async fn schemathesis_finds_no_response_that_violates_the_openapi_document() {
    try_everything(&Running::start().await, None, "60").await;
}

/// With a token, some requests have no token or a wrong one. The service must refuse them as
/// described.
#[tokio::test(flavor = "multi_thread")]
async fn schemathesis_finds_no_openapi_violation_when_a_token_is_required() {
    let token = "sixteen-letters.";
    let running = Running::with(|service| service.api_token = Some(token.to_owned().into())).await;
    try_everything(&running, Some(token), "20").await;
}

async fn try_everything(running: &Running, token: Option<&str>, examples: &str) {
    let Ok(python) = std::env::var("TESTKIT_PYTHON") else {
        panic!(
            "TESTKIT_PYTHON is not set: run `cargo xtask test -- schemathesis`, which installs schemathesis"
        );
    };
    let client = token.map_or_else(
        || running.client.clone(),
        |token| running.client.with_token(token),
    );
    for variant in 0..3 {
        client.make(variant, 1_000).await;
        client
            .change(variant, "lock", json!({"quantity": 2, "order_id": "0"}))
            .await
            .ok();
    }
    let url = format!("{}/openapi.json", running.client.url());
    let folder = tempfile::tempdir().unwrap();
    let program = std::path::Path::new(&python).with_file_name("schemathesis");
    let mut command = tokio::process::Command::new(program);
    // The stream is left out, because it never ends. Some rules about parameters cannot be
    // described, so valid requests may be refused.
    command.args([
        "run",
        &url,
        "--max-examples",
        examples,
        "--workers",
        "1",
        "--seed",
        "1",
        "--no-color",
    ]);
    command.args([
        "--exclude-checks",
        "positive_data_acceptance",
        "--exclude-path",
        "/v1/room/stream",
    ]);
    command.args([
        "--request-timeout",
        "10",
        "--phases",
        "examples,coverage,fuzzing,stateful",
    ]);
    if let Some(token) = token {
        command.args(["--header", &format!("Authorization: Bearer {token}")]);
    }
    command
        .current_dir(&folder)
        .env("no_proxy", "*")
        .kill_on_drop(true);
    let output = command.output().await.unwrap();
    let said = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(
        output.status.success(),
        "{said}\n{}",
        String::from_utf8_lossy(&output.stderr)
    );
    assert!(said.contains("passed"), "{said}");
}
