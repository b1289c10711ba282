//! `run` on a node that has lost keys, or keeps losing them.

use std::process::Output;
use std::time::Instant;

use futures_util::future::join_all;
use testkit::{RedisServer, Restart};

use crate::support::accidents::set_policy;
use crate::support::cli::{assert_status, output, script, stderr};
use crate::support::{SECOND, command};

/// Runs a job that exits with 3, under a restart guard of about two seconds.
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
            assert!(started.elapsed() >= 2 * SECOND, "{ran:?}");
            assert!(stderr(&ran).contains("may have lost keys"), "{ran:?}");
        }
        let ran = run(&server, options, "false").await;
        assert_status(&ran, 3);
        assert_eq!(stderr(&ran), "");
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
