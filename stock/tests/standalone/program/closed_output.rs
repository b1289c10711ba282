//! Commands whose reader has gone, as behind `| head`.

use std::io::PipeWriter;

use tempfile::TempDir;
use testkit::{Port, eventually};

use crate::support::command::command;
use crate::support::http::http_client;

fn closed_pipe() -> PipeWriter {
    let (_, writer) = std::io::pipe().unwrap();
    writer
}

#[tokio::test]
async fn commands_succeed_without_messages_if_standard_output_is_closed() {
    let folder = TempDir::new().unwrap();
    for args in [
        &["--help"][..],
        &["config"],
        &["config", "--json"],
        &["migrate"],
        &["export"],
        &["backup", "monday.db"],
        &["restore", "monday.db"],
        &["locks", "adopt"],
        &["logs", "prune", "--before", "90d"],
    ] {
        let mut command = command(&folder, args);
        command.stdout(closed_pipe());
        let child = command.stderr(std::process::Stdio::piped()).spawn();
        let output = child.unwrap().wait_with_output().await.unwrap();
        let is_quiet = output.status.success() && output.stderr.is_empty();
        assert!(is_quiet, "{args:?}: {output:?}");
    }
}

#[tokio::test]
async fn a_failed_command_keeps_its_exit_status_if_standard_error_is_closed() {
    let folder = TempDir::new().unwrap();
    for (args, status) in [
        (&["restore", "missing.db"][..], 1),
        (&["restore", "missing.db", "--log-format", "json"], 1),
        (&["migrate", "--database-url", "nonsense"], 2),
        (&["migrate", "mysql://stock:secret@db/stock"], 2),
    ] {
        let mut command = command(&folder, args);
        let mut child = command.stderr(closed_pipe()).spawn().unwrap();
        assert_eq!(child.wait().await.unwrap().code(), Some(status), "{args:?}");
    }
}

#[tokio::test]
async fn stock_serve_and_stock_health_work_with_stdout_and_stderr_closed() {
    let folder = TempDir::new().unwrap();
    let port = Port::draw().unwrap();
    let address = port.addr().to_string();
    let start = |name: &str| {
        let mut command = command(&folder, &[name, "--bind", &address]);
        command.stdout(closed_pipe()).stderr(closed_pipe());
        command.spawn().unwrap()
    };
    let mut service = start("serve");
    let is_ready = async || {
        let response = http_client().get(format!("http://{address}/readyz")).send();
        response.await.is_ok_and(|it| it.status().is_success())
    };
    eventually(is_ready).await;
    assert!(start("health").wait().await.unwrap().success());
    assert_eq!(service.try_wait().unwrap(), None);
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_command_exits_with_1_if_its_output_goes_to_a_full_disk() {
    let folder = TempDir::new().unwrap();
    let full = std::fs::File::options().write(true).open("/dev/full");
    let mut command = command(&folder, &["config"]);
    command.stdout(full.unwrap()).stderr(closed_pipe());
    let status = command.spawn().unwrap().wait().await.unwrap();
    assert_eq!(status.code(), Some(1));
}
