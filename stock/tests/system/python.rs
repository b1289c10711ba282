//! A Python client that is generated from the OpenAPI description.

use std::path::Path;

use tokio::process::Command;

use crate::support::service::Running;

#[tokio::test(flavor = "multi_thread")]
async fn a_python_client_generated_from_openapi_completes_an_order() {
    let python = std::env::var("TESTKIT_PYTHON")
        .expect("`cargo xtask test --long` sets TESTKIT_PYTHON, and installs what it needs");
    let running = Running::with_tokens("admin:warehouse,order:shop").await;
    let (url, folder) = (running.client.url(), tempfile::tempdir().unwrap());
    let run = async |command: &mut Command| {
        let command = command.current_dir(&folder).env("no_proxy", "*");
        let output = command.kill_on_drop(true).output().await.unwrap();
        let [said, errors] =
            [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
        assert!(output.status.success(), "{said}\n{errors}");
    };

    // The hooks only format the code. A warning means that the client lacks a route or a field.
    std::fs::write(folder.path().join("generator.yaml"), "post_hooks: []").unwrap();
    run(Command::new(&python)
        .args([
            "-m",
            "openapi_python_client",
            "generate",
            "--fail-on-warning",
        ])
        .args(["--url", &format!("{url}/openapi.json")])
        .args(["--config", "generator.yaml", "--meta", "none"])
        .args(["--output-path", "stock_client"]))
    .await;

    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/system/python_client.py");
    run(Command::new(&python)
        .arg(script)
        .args([url, "warehouse", "shop"])
        .env("PYTHONPATH", folder.path()))
    .await;
    let admin = running.client.with_token("warehouse");
    assert_eq!(
        admin.get("/v1/stocks?sku=TEE-M").await.ok()["items"][0]["stock"],
        8
    );
}
