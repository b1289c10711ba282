//! A lock name that is the key of an application's data.

use std::net::SocketAddr;

use serde_json::Value;
use testkit::{Mode, Proxy, RedisServer, Reply, Restart, eventually};
use tokio::net::TcpSocket;

use crate::support::cli::{
    assert_status, ended, json, manager, output, redlock, script, stderr, stdout,
};
use crate::support::{SECOND, command};

const DATA: &str = r#"{"rows":17}"#;

/// Three nodes, of which the first `count` have data under the key `report`.
async fn with_data(count: usize) -> Vec<RedisServer> {
    let servers = RedisServer::fleet(3).await.unwrap();
    for server in &servers[..count] {
        command(server, &["SET", "report", DATA]).await;
    }
    servers
}

async fn has_data(server: &RedisServer) -> bool {
    command(server, &["GET", "report"]).await == Reply::from(DATA)
}

#[tokio::test]
async fn run_fails_and_never_skips_when_its_lock_key_holds_application_data() {
    let servers = with_data(2).await;
    for options in [
        &["--at-least", "5s", "--if-held", "skip"][..],
        &["--wait", "0"],
        &["--wait", "0", "--json"],
        &["--wait", "forever"],
    ] {
        let args = [&["run", "report"], options, &["--", "true"]].concat();
        let refused = output(redlock(&servers, &args)).await;
        assert_status(&refused, 75);
        let said = stderr(&refused);
        assert!(said.contains("never expires"), "{said}");
        assert!(said.contains("--key-prefix"), "{said}");
        assert!(!said.contains("rows"), "{said}");
    }
    let apart = ["run", "report", "--key-prefix", "lock:", "--", "true"];
    assert_status(&output(redlock(&servers, &apart)).await, 0);
}

#[tokio::test]
async fn inspect_and_release_show_or_delete_application_data_only_with_include_data() {
    for count in [1, 3] {
        let servers = with_data(count).await;
        for args in [
            &["inspect", "report"][..],
            &["inspect", "report", "--json"],
            &["release", "--force", "report"],
            &["release", "--force", "report", "--json"],
        ] {
            let done = output(redlock(&servers, args)).await;
            let is_refused = args[0] == "release" && count == 3;
            assert_status(&done, if is_refused { 75 } else { 0 });
            let said = stdout(&done) + &stderr(&done);
            assert!(!said.contains("rows"), "{said}");
            assert!(has_data(&servers[0]).await, "{args:?}");
        }
        let hidden = json(&servers, &["inspect", "report"], 0).await;
        assert_eq!(hidden["nodes"][0]["value"], Value::Null);

        let shown = output(redlock(&servers, &["inspect", "report", "--include-data"])).await;
        assert!(stdout(&shown).contains("rows"), "{}", stdout(&shown));
        json(
            &servers,
            &["release", "--force", "report", "--include-data"],
            0,
        )
        .await;
        assert!(!has_data(&servers[0]).await);
    }
}

#[tokio::test]
async fn run_still_skips_a_held_lock_when_one_node_has_application_data_at_its_key() {
    let servers = with_data(1).await;
    let _held = manager(&servers).lock("report").await.unwrap();
    let skip = ["run", "report", "--if-held", "skip", "--", "false"];
    assert_status(&output(redlock(&servers, &skip)).await, 0);
}

#[tokio::test]
async fn lock_errors_and_inspections_do_not_reveal_application_data() {
    let servers = with_data(3).await;
    let redlock = manager(&servers);
    let error = redlock.try_lock("report").await.unwrap_err();
    assert!(error.is_contended());
    for said in [
        error.to_string(),
        redlock.inspect("report").await.to_string(),
    ] {
        assert!(said.contains("never expires"), "{said}");
        assert!(!said.contains("rows"), "{said}");
    }
}

#[tokio::test]
async fn run_reports_both_a_key_with_application_data_and_a_dead_node() {
    let servers = with_data(1).await;
    let (dead, _reserved) = closed_port();
    let nodes = format!("{},{},redis://{dead}", servers[0].url(), servers[1].url());
    // The second time, the attempt of another client is on the free node.
    for _ in 0..2 {
        for options in [&["--if-held", "skip"][..], &[]] {
            let run = ["run", "report", "--nodes", &nodes, "--wait", "0"];
            let args = [&run, options, &["--", "true"]].concat();
            let refused = output(redlock(&servers, &args)).await;
            assert_status(&refused, 69);
            let said = stderr(&refused);
            assert!(said.contains(&format!("{dead}: no connection")), "{said}");
            assert!(said.contains("never expires"), "{said}");
            assert!(!said.contains("rows"), "{said}");
        }
        command(&servers[1], &["SET", "report", "theirs", "EX", "600"]).await;
    }
}

#[tokio::test]
async fn run_reports_application_data_even_when_its_node_responds_last() {
    let servers = with_data(1).await;
    command(&servers[1], &["SET", "report", "theirs", "EX", "600"]).await;
    let slow = Proxy::start(servers[0].addr()).await;
    slow.set(Mode::Delay(SECOND / 20));
    let (dead, _reserved) = closed_port();
    let taken = servers[1].url();
    let nodes = format!("redis://{},{taken},redis://{dead}", slow.addr());
    let run = ["run", "report", "--nodes", &nodes, "--wait", "0"];
    let refused = output(redlock(&servers, &[&run[..], &["--", "true"]].concat())).await;
    assert_status(&refused, 69);
    assert!(stderr(&refused).contains("never expires"), "{refused:?}");
}

/// Returns an address that refuses connections, and the socket that reserves it.
fn closed_port() -> (SocketAddr, TcpSocket) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    (socket.local_addr().unwrap(), socket)
}

#[tokio::test]
async fn run_if_held_skip_waits_for_a_dead_node_when_another_has_application_data() {
    let servers = with_data(1).await;
    servers[2].kill().await.unwrap();
    let args = ["run", "report", "--if-held", "skip", "--", "echo", "done"];
    let child = redlock(&servers, &args).spawn().unwrap();
    // The first attempt leaves a counter on the free node.
    eventually(|| async { !servers[1].keys("redlock:fence:*").await.is_empty() }).await;
    servers[2].restart(Restart::Empty).await.unwrap();
    let done = ended(child).await;
    assert_status(&done, 0);
    assert_eq!(stdout(&done), "done\n");
}

#[tokio::test]
async fn commands_report_a_key_of_the_wrong_type_and_do_not_delete_it() {
    let servers = RedisServer::fleet(1).await.unwrap();
    command(&servers[0], &["HSET", "h", "a", "b"]).await;
    for args in [
        &["run", "h", "--if-held", "skip", "--wait", "0", "--", "true"][..],
        &["inspect", "h"],
        &["release", "--force", "h", "--include-data"],
    ] {
        let refused = output(redlock(&servers, args)).await;
        assert_status(&refused, 69);
        assert!(stderr(&refused).contains("wrong type"), "{refused:?}");
    }
    assert_eq!(servers[0].keys("h").await, ["h"]);
}

#[tokio::test]
async fn the_key_prefix_comes_from_the_flag_or_else_from_its_variable() {
    let servers = RedisServer::fleet(1).await.unwrap();
    for flag in [&[][..], &["--key-prefix", "flag:"], &["--key-prefix", ""]] {
        let mut run = script(&servers, &[&["--at-least", "1h"], flag].concat(), "true");
        run.env("REDLOCK_KEY_PREFIX", "variable:");
        assert_status(&output(run).await, 0);
    }
    assert_eq!(
        servers[0].keys("*job").await,
        ["flag:job", "job", "variable:job"]
    );
}
