//! `run` on a node that has lost keys, or keeps losing them.

use std::process::Output;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use testkit::{RedisCluster, RedisServer, Reply, Restart, eventually};

use crate::support::accidents::set_policy;
use crate::support::cli::{assert_status, output, script, stderr, stdout};
use crate::support::users::run_with_url;
use crate::support::{SECOND, command};

/// Runs a job that exits with 3, under the shortest default restart guard.
async fn run(server: &RedisServer, options: &str, switch: &str) -> Output {
    let options = format!("--ttl 1s --max-ttl 1s --restart-guard max-ttl {options}");
    let options = Vec::from_iter(options.split_whitespace());
    let mut run = script(std::slice::from_ref(server), &options, "exit 3");
    run.env("REDLOCK_IGNORE_LOST_KEYS", switch);
    output(run).await
}

/// Starts a server whose policy evicts, and waits for a restart guard that only its start causes.
async fn aged_server() -> RedisServer {
    let server = RedisServer::start().await.unwrap();
    set_policy(&server, "volatile-ttl").await;
    assert_status(&run(&server, "--ignore-lost-keys", "").await, 3);
    assert_eq!(server.keys("*marker*").await, [""; 0]);
    // With less than that, the marker would count as part of the start.
    tokio::time::sleep(SECOND).await;
    server
}

async fn keep_evicting(server: &RedisServer) -> ! {
    loop {
        server.evict().await.unwrap();
        tokio::time::sleep(SECOND / 10).await;
    }
}

#[tokio::test]
async fn a_lone_job_waits_once_for_a_node_that_lost_keys_however_short_its_wait() {
    let cases = ["--wait 0", "--wait 100ms", "--wait 0 --if-held skip"].map(async |options| {
        let server = aged_server().await;
        for is_flush in [true, false] {
            if is_flush {
                command(&server, &["FLUSHALL"]).await;
            } else {
                server.evict().await.unwrap();
            }
            let started = Instant::now();
            let ran = run(&server, options, "").await;
            assert_status(&ran, 3);
            assert!(started.elapsed() >= 6 * SECOND, "{ran:?}");
            assert!(stderr(&ran).contains("may have lost keys"), "{ran:?}");
        }
        let ran = run(&server, options, "false").await;
        assert_status(&ran, 3);
        assert_eq!(stderr(&ran), "");
    });
    join_all(cases).await;
}

#[tokio::test]
async fn a_lone_job_runs_although_the_node_evicts_again_as_it_connects_and_while_it_waits() {
    let server = aged_server().await;
    server.evict().await.unwrap();
    let marker = async || command(&server, &["GET", "redlock:fence:marker:0"]).await;
    let evictions = async {
        eventually(async || marker().await != Reply::Nil).await;
        for pause in [Duration::ZERO, 3 * SECOND] {
            tokio::time::sleep(pause).await;
            let before = marker().await;
            server.evict().await.unwrap();
            eventually(async || marker().await != before).await;
        }
    };
    let (ran, ()) = tokio::join!(run(&server, "--wait 0", ""), evictions);
    assert_status(&ran, 3);
}

#[tokio::test]
async fn a_run_does_not_wait_for_another_applications_longer_guard() {
    let server = aged_server().await;
    command(&server, &["FLUSHALL"]).await;
    command(&server, &["SET", "redlock:max_ttl", "3600000"]).await;
    // The marker must be much younger than the server, or the start would explain it.
    tokio::time::sleep(SECOND).await;
    for options in ["--wait 0", "--wait 0 --if-held skip"] {
        let failed = run(&server, options, "").await;
        assert_status(&failed, 69);
        let said = stderr(&failed);
        assert!(
            said.contains("max_ttl of 3600s") && !said.contains("despite"),
            "{said}"
        );
    }
}

#[tokio::test]
async fn a_lone_job_waits_for_a_flushed_shard_and_a_skipping_one_sees_its_holder() {
    let cluster = RedisCluster::start().await.unwrap();
    let run = async |line: &str| {
        let line = format!("run {line} --ttl 1s --max-ttl 1s --restart-guard max-ttl -- false");
        run_with_url(&cluster.url(), &Vec::from_iter(line.split(' '))).await
    };
    assert_status(&run("b").await, 1);
    let shard = &cluster.shards()[0];
    command(shard, &["FLUSHALL"]).await;
    hold(shard, "{b}:held").await;
    assert_status(&run("{b}:held --if-held skip").await, 0);
    let preflight =
        run_with_url(&cluster.url(), &["preflight", "--restart-guard", "max-ttl"]).await;
    assert_status(&preflight, 69);
    assert!(
        stdout(&preflight).contains("some or all locks must wait"),
        "{preflight:?}"
    );
    let ran = run("b --wait 0").await;
    assert_status(&ran, 1);
    assert!(stderr(&ran).contains("despite --wait"), "{ran:?}");
}

/// Another client's lock, which no eviction under `volatile-ttl` reaches.
async fn hold(server: &RedisServer, name: &str) {
    let value = "host-a:_rtIYy_tZhciEruJu2R77x_dY6o";
    command(server, &["SET", name, value, "EX", "86400"]).await;
}

/// The ways to give way to a holder, each with its exit status.
const GIVING_WAY: [(&str, i32); 4] = [
    ("--if-held skip", 0),
    ("--if-held skip --wait 0", 0),
    ("--wait 0", 75),
    ("--wait 0 --shared", 75),
];

#[tokio::test]
async fn a_run_gives_way_at_once_to_a_holder_on_a_node_that_has_evicted_another_key() {
    let server = aged_server().await;
    hold(&server, "job").await;
    server.evict().await.unwrap();
    let servers = [server];
    for (options, status) in GIVING_WAY.into_iter().chain([("--wait 100ms", 75)]) {
        // The guard outlasts the test's patience, so a run that waits for it fails the test.
        let options = format!("{options} --restart-guard 600");
        let options = Vec::from_iter(options.split(' '));
        let ended = output(script(&servers, &options, "exit 3")).await;
        assert_status(&ended, status);
        let names_holder = stderr(&ended).contains("`job` is held by host-a");
        assert_eq!(names_holder, status == 75, "{ended:?}");
    }
}

#[tokio::test]
async fn a_run_that_waits_for_lost_keys_gives_way_to_a_holder_that_appears_meanwhile() {
    let cases = GIVING_WAY.map(async |(options, status)| {
        let server = aged_server().await;
        server.evict().await.unwrap();
        // With less uptime than that, the node would count as having just started.
        tokio::time::sleep(2 * SECOND).await;
        let options = format!("{options} --restart-guard 600");
        let options = Vec::from_iter(options.split(' '));
        let run = output(script(std::slice::from_ref(&server), &options, "exit 3"));
        let holder = async {
            eventually(async || !server.keys("*marker*").await.is_empty()).await;
            tokio::time::sleep(2 * SECOND).await;
            hold(&server, "job").await;
        };
        assert_status(&tokio::join!(run, holder).0, status);
    });
    join_all(cases).await;
}

#[tokio::test]
async fn a_node_that_keeps_evicting_grants_locks_only_with_the_switch_that_the_error_names() {
    let server = aged_server().await;
    server.evict().await.unwrap();
    let runs = async {
        let fails = ["--wait 0", "--wait 5s", "--if-held skip"].map(async |options| {
            let failed = run(&server, options, "").await;
            assert_status(&failed, 69);
            let said = stderr(&failed);
            let error = said.lines().last().unwrap();
            assert!(
                error.contains("evict") && error.contains("--ignore-lost-keys"),
                "{said}"
            );
            assert!(said.matches("despite --wait").count() <= 1, "{said}");
        });
        join_all(fails).await;
    };
    tokio::select! {
        () = runs => {}
        never = keep_evicting(&server) => match never {},
    }

    for (flag, variable) in [("--ignore-lost-keys", ""), ("", "true")] {
        server.evict().await.unwrap();
        let ran = run(&server, &format!("--wait 0 {flag}"), variable).await;
        assert_status(&ran, 3);
        assert_eq!(stderr(&ran), "");
    }
}

#[tokio::test]
async fn a_restart_fails_a_run_that_does_not_wait_with_or_without_the_switch() {
    let servers = RedisServer::fleet(1).await.unwrap();
    for switch in [&[][..], &["--ignore-lost-keys"]] {
        servers[0].restart(Restart::Empty).await.unwrap();
        let options = [&["--wait", "0", "--restart-guard", "600"], switch].concat();
        let failed = output(script(&servers, &options, "exit 3")).await;
        assert_status(&failed, 69);
        assert!(stderr(&failed).contains("started recently"), "{failed:?}");
    }
}
