//! With `STOCK_LOG_FORMAT=json`, each line on standard error is JSON.

use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;
use testkit::eventually;

use crate::support::command::run;
use crate::support::program::Service;

const JSON: (&str, &str) = ("STOCK_LOG_FORMAT", "json");

fn lines(log: &str) -> Vec<Value> {
    let parse = |line| serde_json::from_str(line).unwrap_or_else(|_| panic!("no JSON: {line}"));
    log.lines().map(parse).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_json_log_has_the_address_and_the_database() {
    let service = Service::start(&[JSON]).await;
    let is_logged = async || {
        lines(&service.said()).iter().any(|line| {
            line["fields"]["url"] == service.url() && line["fields"]["database"].is_string()
        })
    };
    eventually(Duration::from_secs(20), is_logged).await;
}

#[tokio::test]
async fn the_error_that_ends_the_program_is_json_too() {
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
            &["serve"],
            &[JSON, ("STOCK_CONFIG", "a")],
            2,
            "STOCK_CONFIG",
        ),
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
