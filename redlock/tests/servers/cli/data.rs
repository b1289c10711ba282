//! A lock name that is the key of an application's data.

use std::fs::File;
use std::net::SocketAddr;

use serde_json::Value;
use testkit::{Mode, Proxy, RedisServer, Reply, Restart, eventually};
use tokio::net::TcpSocket;

use crate::support::cli::{
    Notes, assert_status, ended, json, manager, output, redlock, script, stderr, stdout,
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
async fn a_cache_entry_under_the_name_of_a_lock_is_neither_shown_nor_taken_for_a_holder() {
    for count in [1, 3] {
        let servers = RedisServer::fleet(count).await.unwrap();
        // `list` finds only names that have been locked before.
        assert_status(
            &output(redlock(&servers, &["run", "report", "--", "true"])).await,
            0,
        );
        for server in &servers {
            command(server, &["SET", "report", DATA, "EX", "3600"]).await;
        }
        for (line, status) in [
            ("run report --if-held skip -- true", 75),
            ("run report --if-held skip --shared -- true", 75),
            ("run report --wait 0 --json -- true", 75),
            ("run report --wait 1500ms -- true", 75),
            ("inspect report", 0),
            ("inspect report --json", 0),
            ("list", 0),
            ("release --force report", 75),
        ] {
            let done = output(redlock(&servers, &Vec::from_iter(line.split(' ')))).await;
            let said = stdout(&done) + &stderr(&done);
            assert_eq!(done.status.code(), Some(status), "{line}: {said}");
            assert!(
                said.contains("report") && !said.contains("rows"),
                "{line}: {said}"
            );
            assert!(
                status == 0 || said.contains("--key-prefix"),
                "{line}: {said}"
            );
        }
        assert!(has_data(&servers[0]).await);

        let client = manager(&servers);
        let error = client.try_lock("report").await.unwrap_err();
        let state = client.watch("report").changed().await;
        let said = format!(
            "{error} {error:?} {state} {}",
            client.inspect("report").await
        );
        assert!(error.is_contended() && !said.contains("rows"), "{said}");
        let shown = output(redlock(&servers, &["inspect", "report", "--include-data"])).await;
        assert!(stdout(&shown).contains("rows"), "{shown:?}");
    }
}

/// Under cron, `--owner "$HOSTNAME"` is empty.
#[tokio::test]
async fn a_lock_that_an_empty_owner_keeps_for_an_hour_is_not_taken_for_data() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let options = ["--owner", "", "--at-least", "1h", "--if-held", "skip"];
    assert_status(&output(script(&servers, &options, "true")).await, 0);
    assert_status(&output(script(&servers, &options, "exit 3")).await, 0);
}

#[tokio::test]
async fn run_waits_for_a_long_lock_of_another_library_and_skips_one_within_max_ttl() {
    let servers = RedisServer::fleet(1).await.unwrap();
    command(&servers[0], &["SET", "job", "theirs", "EX", "600"]).await;
    let options = ["--if-held", "skip", "--max-ttl", "10m"];
    assert_status(&output(script(&servers, &options, "exit 3")).await, 0);

    let notes = Notes::new();
    let mut run = script(&servers, &["--wait", "forever"], "exit 3");
    run.stderr(File::create(notes.path("log")).unwrap());
    let run = run.spawn().unwrap();
    assert!(notes.lines("log", 1).await[0].contains("held by an unknown client"));
    command(&servers[0], &["DEL", "job"]).await;
    assert_status(&ended(run).await, 3);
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
