//! The files for Kubernetes, Prometheus and Grafana match the service.

mod timelines;

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::json;
use stock::internals::settings::DEFAULT_LEASE_TTL;
use testkit::{RedisServer, eventually};

use crate::support::own_process::own_process;
use crate::support::program::{STOCK, Service};
use crate::support::service::{Client, Running};

/// Labels that Prometheus adds.
const ADDED: [&str; 2] = ["instance", "job"];

/// The output of `deploy_files.py` about these files. It also checks them against the schemas of
/// Kubernetes.
fn told(kind: &str) -> Vec<String> {
    let python = std::env::var("TESTKIT_PYTHON")
        .expect("`cargo xtask test --long` sets TESTKIT_PYTHON, and installs what it needs");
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
async fn the_alerts_and_the_dashboard_use_only_metrics_that_the_service_exports() {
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
            eventually(is_there).await;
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

#[test]
fn the_alerts_pass_their_rule_tests() {
    let cases = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/system/alert_tests.yaml");
    assert_succeeds(Command::new("promtool").args(["test", "rules", cases]));
}

#[test]
fn each_alert_is_documented_and_has_a_firing_and_a_non_firing_rule_test() {
    let rules = include_str!("../../deploy/alerts.yaml").lines();
    let alerts = Vec::from_iter(rules.filter_map(|it| it.trim().strip_prefix("- alert: ")));
    let cases = Vec::from_iter(include_str!("alert_tests.yaml").split_whitespace()).join(" ");
    let manual = include_str!("../../docs/monitoring.md");
    assert!(!alerts.is_empty());
    for alert in alerts {
        for expected in ["- exp_labels", "[]"] {
            let case = format!("alertname: {alert} exp_alerts: {expected}");
            assert!(cases.contains(&case), "no rule test has `{case}`");
        }
        assert!(manual.contains(&format!("| `{alert}` |")), "{alert}");
    }
}

fn assert_succeeds(command: &mut Command) {
    let output = command
        .output()
        .expect("`cargo xtask test --long` installs the program");
    assert!(output.status.success(), "{output:?}");
}

#[test]
fn the_kubernetes_manifest_sets_only_variables_that_stock_knows() {
    let variables = told("env");
    let pairs = variables
        .iter()
        .filter_map(|variable| variable.split_once('='));
    let output = Command::new(STOCK)
        .arg("config")
        .env_clear()
        .envs(pairs.clone())
        .output()
        .unwrap();
    let shown = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success() && pairs.clone().count() == 5,
        "{output:?}"
    );
    for (name, _) in pairs {
        assert!(shown.contains(name), "{name} is not in {shown}");
    }
}

#[test]
fn the_kubernetes_manifest_makes_only_tmp_writable_for_an_instance() {
    assert_eq!(told("writable"), ["/tmp"]);
}

/// Checks that a token can read the metrics of a service with these `STOCK_TOKENS`, and change
/// nothing.
async fn assert_only_monitors(token: &str, tokens: &str) {
    assert!(
        token.len() >= stock::internals::settings::MIN_TOKEN_LENGTH,
        "{token}"
    );
    let service = Service::start(&[("STOCK_TOKENS", tokens)]).await;
    let prometheus = Client::new(service.url()).with_token(token);
    assert_eq!(prometheus.get("/metrics").await.status, 200);
    let refused = prometheus.change(1, "lock", json!({"quantity": 1})).await;
    refused.is_problem(403, "forbidden");
}

#[tokio::test(flavor = "multi_thread")]
async fn prometheus_has_a_monitor_token_in_the_manifest_and_the_compose_file() {
    let variables = told("env");
    let mut variables = variables.iter();
    let tokens = variables.find_map(|variable| variable.strip_prefix("STOCK_TOKENS="));
    assert_only_monitors(&told("prometheus-token")[0], tokens.unwrap()).await;

    let compose = include_str!("../../../docker-compose.yml");
    let (_, default) = compose.split_once("export STOCK_TOKENS=").unwrap();
    let (tokens, _) = default.split_once('\n').unwrap();
    assert_only_monitors(include_str!("../../../config/token"), tokens).await;
}

/// Otherwise `docker compose pull --ignore-buildable` looks for that image in a registry.
#[test]
fn compose_services_that_use_the_built_image_either_build_it_or_never_pull_it() {
    let compose = include_str!("../../../docker-compose.yml");
    let services = Vec::from_iter(compose.split("    <<: *stock\n").skip(1));
    assert_eq!(services.len(), 2);
    for service in services {
        assert!(
            service.contains("\n    build:") || service.contains("\n    pull_policy: never"),
            "{service}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kubernetes_lock_node_admits_only_instances_and_grants_locks_once_ready() {
    assert_eq!(told("node-client"), ["Deployment 6379"]);
    let (variables, probe, instance) = (told("node-env"), told("node-probe"), told("env"));
    let arguments = told("node-arg").into_iter();
    let node = arguments.fold(RedisServer::builder(), |node, word| node.arg(word));
    let node = node.start().await.unwrap();
    let lock = async |url: &str| {
        let redlock = redlock::Redlock::builder().nodes([url]);
        let redlock = redlock
            .ttl(DEFAULT_LEASE_TTL)
            .max_ttl(DEFAULT_LEASE_TTL)
            .node_timeout(DEFAULT_LEASE_TTL / 2);
        let redlock = redlock.build().unwrap();
        redlock.try_lock("probe").await.map(drop)
    };

    // In its pod, the node has the default port.
    let script = probe[2].replace("redis-cli", &format!("redis-cli -p {}", node.port()));
    let is_ready = async || {
        tokio::time::sleep(Duration::from_millis(250)).await;
        let mut command = tokio::process::Command::new(&probe[0]);
        command.args([&probe[1], &script]);
        command.envs(variables.iter().filter_map(|it| it.split_once('=')));
        command.status().await.unwrap().success()
    };
    eventually(is_ready).await;

    let mut urls = instance
        .iter()
        .filter_map(|it| it.strip_prefix("REDLOCK_NODES="));
    let (login, _) = urls.next().unwrap().split_once('@').unwrap();
    lock(&format!("{login}@{}", node.addr())).await.unwrap();
    let stranger = format!("{:?}", lock(&node.url()).await.unwrap_err());
    assert!(stranger.to_lowercase().contains("auth"), "{stranger}");
}
