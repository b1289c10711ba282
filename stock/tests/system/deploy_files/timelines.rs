//! When the alerts start. In each timeline, a healthy shop has every kind of trouble for a while,
//! and then recovers.

use std::process::Command;

use serde_json::{Value, json};

use self::Values::{Counter, Gauge};
use super::assert_succeeds;

const RULES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/alerts.yaml");

/// All times are in seconds.
const MINUTE: u32 = 60;

/// The trouble begins just after a scrape, so that Prometheus sees it as late as possible.
const TROUBLE_BEGINS: u32 = 5 * MINUTE + 1;

const TIMELINE_ENDS: u32 = 40 * MINUTE;

/// How long after the trouble has ended an alert may still start.
const MAX_DELAY: u32 = 2 * MINUTE;

/// Trouble that lasts this long must start every alert.
const LONGEST_TROUBLE: u32 = 25 * MINUTE;

/// The values of a series, while the shop is healthy and during the trouble.
#[derive(Clone, Copy)]
enum Values {
    Gauge(u32, u32),
    /// How much a counter grows each second.
    Counter(u32, u32),
}

#[rustfmt::skip]
const SERIES: [(&str, Values); 16] = [
    (r#"up{job="stock"}"#, Gauge(1, 0)),
    (r#"stock_database_up{instance="a", host="db1"}"#, Gauge(1, 0)),
    (r#"stock_database_up{instance="b", host="db1"}"#, Gauge(1, 0)),
    (r#"stock_database_up{instance="b", host="db2"}"#, Gauge(1, 1)),
    (r#"stock_database_writable{instance="b"}"#, Gauge(1, 0)),
    ("stock_database_primaries", Gauge(1, 2)),
    ("redlock_node_votes", Gauge(1, 0)),
    (r#"stock_http_requests_total{method="POST", route="/v1/stocks", status="200"}"#, Counter(10, 0)),
    (r#"stock_http_requests_total{method="POST", route="/v1/stocks", status="503"}"#, Counter(0, 100)),
    (r#"stock_http_request_seconds_bucket{method="POST", le="0.5"}"#, Counter(10, 0)),
    (r#"stock_http_request_seconds_bucket{method="POST", le="1"}"#, Counter(10, 10)),
    (r#"stock_http_request_seconds_bucket{method="POST", le="+Inf"}"#, Counter(10, 10)),
    (r#"stock_http_problems_total{code="overloaded"}"#, Counter(0, 10)),
    (r#"stock_sweeps_total{outcome="done"}"#, Counter(1, 0)),
    ("stock_cache_connected", Gauge(1, 0)),
    ("stock_diverged_total", Counter(0, 1)),
];

impl Values {
    fn sample(self, now: u32, trouble_lasts: u32) -> u32 {
        let troubled_for = now.saturating_sub(TROUBLE_BEGINS).min(trouble_lasts);
        let is_troubled = (TROUBLE_BEGINS..TROUBLE_BEGINS + trouble_lasts).contains(&now);
        match self {
            Gauge(_, troubled) if is_troubled => troubled,
            Gauge(healthy, _) => healthy,
            Counter(healthy, troubled) => healthy * (now - troubled_for) + troubled * troubled_for,
        }
    }
}

/// A check that exactly these alerts start at `time` or later, and each only once.
fn started_since(time: u32, interval: u32, alerts: &[&str]) -> Value {
    let firing = r#"ALERTS{alertstate="firing"}"#;
    let starts = format!("({firing} unless {firing} offset {interval}s)");
    let range = TIMELINE_ENDS - time;
    let once = |alert| json!({"labels": format!(r#"{{alertname="{alert}"}}"#), "value": 1});
    json!({
        "expr": format!("sum by (alertname) (count_over_time({starts}[{range}s:{interval}s]))"),
        "eval_time": format!("{TIMELINE_ENDS}s"),
        "exp_samples": Vec::from_iter(alerts.iter().map(once)),
    })
}

/// A case for `promtool`, in which Prometheus scrapes at this interval.
fn timeline(trouble_lasts: u32, interval: u32, alerts: &[&str]) -> Value {
    let series = SERIES.map(|(name, values)| {
        let times = (0..=TIMELINE_ENDS / interval).map(|scrape| scrape * interval);
        let samples = times.map(|now| values.sample(now, trouble_lasts).to_string());
        json!({"series": name, "values": Vec::from_iter(samples).join(" ")})
    });
    let too_late = TROUBLE_BEGINS + trouble_lasts + MAX_DELAY + 1;
    let mut checks = vec![started_since(too_late, interval, &[])];
    if trouble_lasts == LONGEST_TROUBLE {
        checks.push(started_since(0, interval, alerts));
    }
    json!({
        "name": format!("trouble for {trouble_lasts} s, with a scrape every {interval} s"),
        "interval": format!("{interval}s"),
        "input_series": series,
        "promql_expr_test": checks,
    })
}

#[test]
fn every_alert_starts_in_long_trouble_and_none_over_two_minutes_after_its_trouble() {
    let rules = std::fs::read_to_string(RULES).unwrap();
    let alerts = rules
        .lines()
        .filter_map(|line| line.trim().strip_prefix("- alert: "));
    let alerts = Vec::from_iter(alerts);
    for interval in [15, MINUTE] {
        let durations = [30, 60, 150, 240, 360, 540, 990, LONGEST_TROUBLE];
        let cases = durations.map(|lasts| timeline(lasts, interval, &alerts));
        assert_cases_pass(&cases, interval);
    }
}

#[test]
fn failures_at_the_documented_distance_start_their_alert_at_every_scrape_interval() {
    let manual = include_str!("../../../docs/monitoring.md");
    let (_, limit) = manual.split_once("Failures over ").unwrap();
    let (seconds, _) = limit.split_once(" seconds apart").unwrap();
    let distance: u32 = seconds.parse().unwrap();
    // From 41 s on, a window of two minutes sometimes has only two samples.
    let cases = [15, 41, MINUTE].map(|interval| {
        let times = (0..=TIMELINE_ENDS / interval).map(|scrape| scrape * interval);
        let failures = Vec::from_iter(times.map(|now| (now / distance).to_string()));
        let series = r#"stock_http_requests_total{status="503"}"#;
        json!({
            "name": format!("a scrape every {interval} s"),
            "interval": format!("{interval}s"),
            "input_series": [{"series": series, "values": failures.join(" ")}],
            "promql_expr_test": [started_since(0, 7, &["StockNoInstanceUp", "StockRequestsFail"])],
        })
    });
    // The evaluations drift against the scrapes, so some see as few samples as possible.
    assert_cases_pass(&cases, 7);
}

fn assert_cases_pass(cases: &[Value], evaluation_interval: u32) {
    let cases = json!({
        "rule_files": [RULES],
        "evaluation_interval": format!("{evaluation_interval}s"),
        "tests": cases,
    });
    let file = tempfile::NamedTempFile::new().unwrap();
    // JSON is valid YAML.
    std::fs::write(&file, cases.to_string()).unwrap();
    assert_succeeds(
        Command::new("promtool")
            .args(["test", "rules"])
            .arg(file.path()),
    );
}

/// Prometheus evaluates only once a minute by default, so `for: 1m` could take two.
#[test]
fn the_sample_configuration_evaluates_the_alerts_as_often_as_it_scrapes() {
    let configuration = include_str!("../../../../config/prometheus.yml");
    let value = |name| {
        configuration
            .lines()
            .find_map(|line| line.trim().strip_prefix(name))
            .expect(name)
    };
    assert_eq!(value("evaluation_interval:"), value("scrape_interval:"));
}
