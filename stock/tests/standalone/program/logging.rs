//! What the log has. With `STOCK_LOG_FORMAT=json`, each line on standard error is JSON.

use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::eventually;

use crate::support::backends::Backend;
use crate::support::command::run;
use crate::support::program::Service;
use crate::support::service::Client;

const JSON: (&str, &str) = ("STOCK_LOG_FORMAT", "json");

fn lines(log: &str) -> Vec<Value> {
    let parse = |line| serde_json::from_str(line).unwrap_or_else(|_| panic!("no JSON: {line}"));
    log.lines().map(parse).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_json_log_has_the_version_the_address_and_the_database() {
    let service = Service::start(&[JSON]).await;
    let is_logged = async || {
        lines(&service.log()).iter().any(|line| {
            line["fields"]["url"] == service.url() && line["fields"]["database"].is_string()
        })
    };
    eventually(is_logged).await;
    let version = env!("CARGO_PKG_VERSION");
    assert_eq!(lines(&service.log())[0]["fields"]["version"], version);
    let metrics = service.get("/metrics").await.text().await.unwrap();
    let build = format!(r#"stock_build_info{{version="{version}"}} 1"#);
    for expected in [&*build, "stock_is_writer 0"] {
        assert!(metrics.lines().any(|line| line == expected), "{metrics}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_request_is_logged_with_its_cause_in_json_and_in_text() {
    for format in ["json", "text"] {
        let (_backend, service) = service_whose_changes_fail(format).await;
        let client = Client::new(service.url());
        let order = client.change(1, "lock", json!({"quantity": 1})).await;
        order.is_problem(500, "store_error");
        let line = line_of_failure(&service).await;
        let (_, causes) = line.split_once("rejected the statement: ").expect(&line);
        assert_eq!(causes.matches("the log is closed").count(), 1, "{line}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_line_has_the_trace_id_and_request_id_that_the_client_sent() {
    let (trace, id) = ("4bf92f3577b34da6a3ce929d0e0e4736", "shop/7+a==");
    let (_backend, service) = service_whose_changes_fail("json").await;
    let order = Client::new(service.url())
        .ask(reqwest::Method::POST, "/v1/stocks/1/0/lock")
        .header("traceparent", format!("00-{trace}-00f067aa0ba902b7-01"))
        .header("x-request-id", id)
        .json(&json!({"quantity": 1, "request_id": "traced"}));
    let response = order.send().await.unwrap();
    let span = &lines(&line_of_failure(&service).await)[0]["span"];
    assert_eq!(
        (&span["trace_id"], &span["id"]),
        (&json!(trace), &json!(id))
    );
    assert_eq!(response.headers()["x-request-id"], id);
}

/// Starts a service with this log format. Its database rejects each change of variant 1.
async fn service_whose_changes_fail(format: &str) -> (Backend, Service) {
    let backend = Backend::sqlite().await;
    let settings = [
        ("DATABASE_URL", &*backend.url),
        ("STOCK_LOG_FORMAT", format),
    ];
    let service = Service::start(&settings).await;
    Client::new(service.url()).make(1, 5).await;
    let trigger = "CREATE TRIGGER closed BEFORE INSERT ON product_stock_logs
        BEGIN SELECT RAISE(ABORT, 'the log is closed'); END";
    backend.run_sql(trigger).await;
    (backend, service)
}

/// Waits for the log line of a failed request.
async fn line_of_failure(service: &Service) -> String {
    let find = || {
        let said = service.log();
        let line = said.lines().find(|line| line.contains("a request failed"));
        line.map(str::to_owned)
    };
    eventually(async || find().is_some()).await;
    find().unwrap()
}

#[tokio::test]
async fn a_fatal_error_is_logged_as_json_if_the_log_format_is_json() {
    let folder = TempDir::new().unwrap();
    let unmigrated = ["serve", "--bind", "127.0.0.1:0", "--no-migrate"];
    for (args, variables, status, cause) in [
        (
            &unmigrated[..],
            &[JSON, ("RUST_LOG", "off")][..],
            1,
            "migrate",
        ),
        (&["serve"], &[JSON, ("STOCK_QUEUE", "0")], 2, "STOCK_QUEUE"),
        (
            &["serve", "--log-format", "json", "--tokens", "a"],
            &[],
            2,
            "STOCK_TOKENS",
        ),
        (&["serve", "--log-format=json", "--quue"], &[], 2, "--quue"),
    ] {
        let output = run(&folder, args, variables).await;
        assert_eq!(output.status.code(), Some(status), "{output:?}");
        let last = lines(str::from_utf8(&output.stderr).unwrap())
            .pop()
            .unwrap();
        assert_eq!(last["level"], "ERROR");
        let message = last["fields"]["message"].as_str().unwrap();
        assert!(message.contains(cause), "{message}");
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn the_log_has_colours_on_a_terminal_unless_no_color_is_set() {
    let folder = TempDir::new().unwrap();
    let line = format!(
        "'{}' serve --database-url sqlite:no/such.db",
        crate::support::program::STOCK
    );
    for (no_color, has_colours) in [("", true), ("1", false)] {
        let mut terminal = tokio::process::Command::new("script");
        terminal
            .args(["--quiet", "-c", &line, "/dev/null"])
            .current_dir(&folder);
        terminal.env_clear().envs([
            ("TERM", "xterm"),
            ("NO_COLOR", no_color),
            ("STOCK_BIND", "127.0.0.1:0"),
        ]);
        let screen = String::from_utf8(terminal.output().await.unwrap().stdout).unwrap();
        assert!(screen.contains("starting"), "{screen}");
        assert_eq!(screen.contains('\x1b'), has_colours, "{screen}");
    }
}
