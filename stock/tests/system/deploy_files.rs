//! The files for Kubernetes, Prometheus and Grafana match the service.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::json;
use testkit::{RedisServer, eventually};

use crate::support::own_process::own_process;
use crate::support::service::Running;

/// Labels that Prometheus adds.
const ADDED: [&str; 2] = ["instance", "job"];

/// The output of `deploy_files.py` about these files. It also checks them against the schemas of Kubernetes.
fn told(kind: &str) -> Vec<String> {
    let python = std::env::var("TESTKIT_PYTHON")
        .expect("`cargo xtask test` sets TESTKIT_PYTHON, and installs what it needs");
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut command = Command::new(python);
    let output = command
        .arg(package.join("tests/system/deploy_files.py"))
        .arg(package.join("deploy"))
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let lines = String::from_utf8(output.stdout).unwrap();
    lines
        .lines()
        .filter_map(|line| line.strip_prefix(kind)?.strip_prefix(' '))
        .map(str::to_owned)
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn alerts_and_dashboard_ask_for_figures_that_exist() {
    own_process!();
    let redis = RedisServer::start().await.unwrap();
    let running = Running::with(|settings| {
        settings.redis_host = Some("127.0.0.1".to_owned().into());
        settings.redis_port = redis.port();
    });
    let running = running.await;
    let client = &running.client;
    client.make(1, 5).await;
    client
        .change(1, "lock", json!({"quantity": 9}))
        .await
        .is_problem(409, "insufficient_stock");
    client
        .change(
            1,
            "lock",
            json!({"quantity": 1, "order_id": "1", "expires_in": 1}),
        )
        .await
        .ok();
    let series = told("series");
    assert!(series.len() > 20, "{series:?}");
    for series in series {
        let (name, labels) = series.split_once(' ').unwrap_or((&series, ""));
        let labels: Vec<_> = labels
            .split_whitespace()
            .filter(|label| !ADDED.contains(label))
            .collect();
        println!("{name} {labels:?}");
        let is_it = |line: &str| {
            let rest = line
                .strip_prefix(name)
                .filter(|rest| rest.starts_with(['{', ' ']));
            rest.is_some_and(|rest| {
                labels
                    .iter()
                    .all(|label| rest.contains(&format!("{label}=\"")))
            })
        };
        let is_there = async || {
            client
                .get("/metrics")
                .await
                .body
                .as_str()
                .unwrap()
                .lines()
                .any(is_it)
        };
        // Prometheus itself makes this metric.
        if name != "up" {
            eventually(Duration::from_secs(20), is_there).await;
        }
    }
    // Prometheus' own linter demands a help text for each metric.
    let metrics = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(
        &metrics,
        client.get("/metrics").await.body.as_str().unwrap(),
    )
    .unwrap();
    assert_succeeds(
        Command::new("promtool")
            .args(["check", "metrics"])
            .stdin(metrics.reopen().unwrap()),
    );
}

#[test]
fn prometheus_loads_the_alerts() {
    let alerts = concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/alerts.yaml");
    assert_succeeds(Command::new("promtool").args(["check", "rules", alerts]));
}

fn assert_succeeds(command: &mut Command) {
    let output = command
        .output()
        .expect("`cargo xtask test` installs the program");
    assert!(output.status.success(), "{output:?}");
}

#[test]
fn the_manifest_sets_variables_that_exist() {
    let variables = told("env");
    let pairs = variables
        .iter()
        .filter_map(|variable| variable.split_once('='));
    let output = Command::new(env!("CARGO_BIN_EXE_stock"))
        .arg("config")
        .env_clear()
        .envs(pairs.clone())
        .output()
        .unwrap();
    let shown = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success() && pairs.clone().count() == 4,
        "{output:?}"
    );
    for (name, _) in pairs {
        assert!(shown.contains(name), "{name} is not in {shown}");
    }
}
