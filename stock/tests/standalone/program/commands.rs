//! The commands of the program: output, signals, exit statuses.

use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::{PATIENCE, StockServer};

use crate::support::command::run;
use crate::support::program::{STOCK, Service};
use crate::support::service::Client;

#[tokio::test]
async fn sigterm_and_sigint_stop_the_service_cleanly_and_confirmed_changes_persist() {
    let folder = TempDir::new().unwrap();
    for (round, signal) in [(1, Signal::TERM), (2, Signal::INT)] {
        let program = Service::start_in(&folder, &[]).await;
        program.client.make(round, 5).await;
        program
            .client
            .change(round, "lock", json!({"quantity": 1}))
            .await
            .ok();
        program.signal(signal);
        assert_eq!(program.ended().await, Some(0));
    }
    let program = Service::start_in(&folder, &[]).await;
    for variant in [1, 2] {
        assert_eq!(
            program
                .client
                .get(&format!("/v1/stocks/{variant}/0"))
                .await
                .ok()["locked_stock"],
            1
        );
    }
}

#[tokio::test]
async fn stock_config_shows_each_setting_with_its_source_and_hides_secrets() {
    let folder = TempDir::new().unwrap();
    let variables = [
        ("DATABASE_URL", "mysql://me:hush@h/d"),
        ("STOCK_API_TOKEN", "hush"),
        ("REDIS_PASSWORD", "hush"),
        ("STOCK_QUEUE", ""),
        // Kubernetes sets this variable for a service called redis.
        ("REDIS_PORT", "tcp://10.0.0.1:6379"),
    ];
    let shown = run(
        &folder,
        &["config", "--json", "--bind", "127.0.0.1:9", "--no-migrate"],
        &variables,
    )
    .await;
    assert!(shown.status.success(), "{shown:?}");
    let text = String::from_utf8(shown.stdout).unwrap();
    assert!(!text.contains("hush"), "{text}");
    let settings: Vec<Value> = serde_json::from_str(&text).unwrap();
    let setting = |name: &str| {
        settings
            .iter()
            .find(|setting| setting["name"] == name)
            .unwrap()
    };
    for (name, value, source, from) in [
        ("STOCK_BIND", json!("127.0.0.1:9"), "flag", "flag --bind"),
        ("STOCK_MIGRATE", json!("off"), "flag", "flag --migrate"),
        (
            "DATABASE_URL",
            json!("mysql://h/d"),
            "env",
            "env DATABASE_URL",
        ),
        ("STOCK_QUEUE", json!("4096"), "default", "default"),
        ("REDIS_PASSWORD", json!("***"), "env", "env REDIS_PASSWORD"),
        ("REDIS_PORT", json!("6379"), "default", "default"),
        ("REDIS_HOST", json!(null), "default", "default"),
    ] {
        let found = ["value", "source", "from"].map(|part| setting(name)[part].clone());
        assert_eq!(found, [value, json!(source), json!(from)], "{name}");
    }
    let table = run(&folder, &["config"], &variables).await;
    let table = String::from_utf8_lossy(&table.stdout).into_owned();
    assert!(!table.contains("hush"), "{table}");
    let row = table
        .lines()
        .find(|line| line.contains("REDIS_PASSWORD"))
        .unwrap();
    assert!(
        row.contains("***") && row.contains("env REDIS_PASSWORD"),
        "{row}"
    );
}

#[tokio::test]
async fn stock_health_uses_tls_and_trusts_only_the_configured_certificate() {
    let folder = TempDir::new().unwrap();
    for name in ["own", "other"] {
        let made = rcgen::generate_simple_self_signed(["stock.example".to_owned()]).unwrap();
        std::fs::write(folder.path().join(format!("{name}.pem")), made.cert.pem()).unwrap();
        std::fs::write(
            folder.path().join(format!("{name}.key")),
            made.signing_key.serialize_pem(),
        )
        .unwrap();
    }
    let program = Service::start_in(
        &folder,
        &[("STOCK_TLS_CERT", "own.pem"), ("STOCK_TLS_KEY", "own.key")],
    )
    .await;
    let (_, port) = program.client.url().rsplit_once(':').unwrap();
    let bind = format!("127.0.0.1:{port}");
    for (name, expected) in [("own", 0), ("other", 1)] {
        let variables = [
            ("STOCK_TLS_CERT", &*format!("{name}.pem")),
            ("STOCK_TLS_KEY", &*format!("{name}.key")),
        ];
        let args = ["health", "--live", "--timeout", "60", "--bind", &bind];
        let output = run(&folder, &args, &variables).await;
        assert_eq!(output.status.code(), Some(expected), "{output:?}");
    }
}

#[tokio::test]
async fn the_json_log_has_the_status_and_error_code_of_a_request() {
    let folder = TempDir::new().unwrap();
    let mut command = StockServer::command(STOCK);
    command.args(["--log-format", "json"]).current_dir(&folder);
    let service = StockServer::start(command.env("RUST_LOG", "info"))
        .await
        .unwrap();
    let response = Client::new(&service.url()).get("/v1/stocks/1/0").await;
    response.is_problem(404, "not_found");
    let answered = loop {
        let line = service.logged("", PATIENCE).await.unwrap();
        let line: Value = serde_json::from_str(&line).unwrap();
        if line["fields"]["message"] == "request completed" {
            break line;
        }
    };
    assert_eq!(
        (&answered["span"]["code"], &answered["span"]["status"]),
        (&json!("not_found"), &json!(404))
    );
}
