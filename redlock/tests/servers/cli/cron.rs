//! A job that cron starts on several hosts runs on one of them. The others print nothing.

use std::time::Duration;

use testkit::{RedisServer, Restart, eventually};

use crate::support::cli::{Notes, assert_status, ended, manager, output, script, stderr};
use crate::support::{LEFTOVER_LOCK, SECOND, command, scripts_run};

const ONCE: [&str; 4] = ["--at-least", "5s", "--if-held", "skip"];

/// Starts the job on three hosts, one `apart` from the next. Returns how often it ran.
async fn runs(servers: &[RedisServer], apart: Duration) -> usize {
    let notes = Notes::new();
    let job = format!("echo ran >> {}; sleep 0.05", notes.quoted("runs"));
    let mut hosts = Vec::new();
    for _ in 0..3 {
        hosts.push(script(servers, &ONCE, &job).spawn().unwrap());
        tokio::time::sleep(apart).await;
    }
    for host in hosts {
        let output = ended(host).await;
        assert_status(&output, 0);
        assert_eq!(stderr(&output), "", "cron would send it as mail");
    }
    notes.read("runs").lines().count()
}

#[tokio::test]
async fn a_short_job_runs_once_on_three_hosts_whose_clocks_differ() {
    let servers = RedisServer::fleet(3).await.unwrap();
    assert_eq!(runs(&servers, Duration::from_millis(300)).await, 1);
}

/// Each host may get one of three nodes, so that none has a quorum. One of them must still win.
#[tokio::test]
async fn a_short_job_runs_once_on_three_hosts_that_start_at_the_same_moment() {
    let servers = RedisServer::fleet(3).await.unwrap();
    for _ in 0..5 {
        assert_eq!(runs(&servers, Duration::ZERO).await, 1);
        for server in &servers {
            testkit::cli(server.addr(), &["DEL", "job"]).await;
        }
    }
}

/// Two hosts get one node each, and wait for the silent third one until `--wait` is over. Then the
/// other host gives up.
#[tokio::test]
async fn a_job_is_not_skipped_after_one_slow_attempt_without_a_winner() {
    let servers = RedisServer::fleet(3).await.unwrap();
    servers[0]
        .command(&["SET", "job", "another host", "EX", "600"])
        .await
        .unwrap();
    servers[2].pause().await.unwrap();
    let host = script(
        &servers,
        &[
            "--if-held",
            "skip",
            "--wait",
            "1900ms",
            "--node-timeout",
            "2s",
        ],
        "exit 3",
    )
    .spawn()
    .unwrap();
    eventually(async || !servers[1].keys("job").await.is_empty()).await;
    servers[0].command(&["DEL", "job"]).await.unwrap();
    assert_status(&ended(host).await, 3);
}

#[tokio::test]
async fn run_fails_instead_of_skipping_if_no_client_holds_a_majority() {
    let servers = RedisServer::fleet(3).await.unwrap();
    for key in ["job", "job:0"] {
        command(&servers[0], &["SET", key, LEFTOVER_LOCK, "EX", "600"]).await;
    }
    servers[2].kill().await.unwrap();
    for kind in [&[][..], &["--shared"], &["--slots", "1"]] {
        let options = [&["--if-held", "skip", "--wait", "0"], kind].concat();
        let failed = output(script(&servers, &options, "exit 3")).await;
        assert_status(&failed, 75);
        let said = stderr(&failed);
        assert!(said.contains("cannot tell whether `job` is held"), "{said}");
        assert!(said.contains(&servers[2].url()), "{said}");
    }
}

#[tokio::test]
async fn run_if_held_skip_waits_for_quarantined_nodes_but_not_for_the_holder() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let held = manager(&servers).lock("job").await.unwrap();
    let skipped = output(script(&servers, &["--if-held", "skip", "--json"], "exit 3")).await;
    assert_status(&skipped, 0);
    assert!(
        stderr(&skipped).contains(r#""event":"skipped""#),
        "{skipped:?}"
    );
    held.release().await.unwrap();

    // Fresh nodes vote after the longest lease, one second, and the drift.
    let fresh = [
        "--if-held",
        "skip",
        "--restart-guard",
        "max-ttl",
        "--ttl",
        "2s",
        "--max-ttl",
        "2s",
    ];
    let servers = RedisServer::fleet(3).await.unwrap();
    assert_status(&output(script(&servers, &fresh, "exit 3")).await, 3);
}

/// A host that has lost the race still has the third node when the job ends.
#[tokio::test]
async fn a_job_that_won_two_nodes_of_three_does_not_run_again_after_one_restarts() {
    let servers = RedisServer::fleet(3).await.unwrap();
    command(&servers[2], &["SET", "job", "another host", "EX", "3"]).await;
    let nightly = ["--at-least", "1h", "--if-held", "skip"];
    assert_status(&output(script(&servers, &nightly, "exit 3")).await, 3);
    let value = command(&servers[0], &["GET", "job"]).await;
    assert_eq!(command(&servers[2], &["GET", "job"]).await, value);

    servers[0].kill().await.unwrap();
    servers[0].restart(Restart::Empty).await.unwrap();
    assert_status(&output(script(&servers, &nightly, "exit 3")).await, 0);
}

#[tokio::test]
async fn a_shared_run_waits_instead_of_skipping_when_the_reader_limit_is_reached() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let list_readers = async |count: usize| {
        let readers: String = (0..count).map(|it| format!("\nhost:{it}\n0")).collect();
        let list = format!("redlock:shared{readers}");
        command(&servers[0], &["SET", "job", &list, "EX", "600"]).await;
    };
    let reader = |wait| {
        script(
            &servers,
            &["--shared", "--if-held", "skip", "--wait", wait],
            "exit 3",
        )
    };
    list_readers(256).await;
    let rejected = output(reader("1s")).await;
    assert_status(&rejected, 75);
    assert!(stderr(&rejected).contains("256 reading"), "{rejected:?}");

    let before = scripts_run(&servers[0]).await;
    let waiting = reader("1m").spawn().unwrap();
    let has_retried = async || scripts_run(&servers[0]).await > before + 10;
    eventually(has_retried).await;
    list_readers(255).await;
    assert_status(&ended(waiting).await, 3);
}

#[tokio::test]
async fn if_held_skip_still_waits_for_dead_nodes_and_then_exits_as_unavailable() {
    let servers = RedisServer::fleet(3).await.unwrap();
    for server in &servers[1..] {
        server.kill().await.unwrap();
    }
    let started = std::time::Instant::now();
    let out = output(script(
        &servers,
        &["--if-held", "skip", "--wait", "1s"],
        "exit 3",
    ))
    .await;
    assert_status(&out, 69);
    assert!(started.elapsed() >= SECOND, "nodes may come back");
}

#[tokio::test]
async fn a_time_with_a_capital_m_is_accepted_with_a_warning_that_names_minutes() {
    let servers = RedisServer::fleet(1).await.unwrap();
    for (option, advice) in [
        ("--max-hold=30M", Some("`30m`\n")),
        ("--wait=1h30M", Some("`1h30m`\n")),
        ("--max-hold=30m", None),
        ("--max-hold=2months", None),
        ("--owner=30M", None),
    ] {
        let ran = output(script(&servers, &[option], "exit 3")).await;
        assert_status(&ran, 3);
        assert_eq!(stderr(&ran).split("write ").nth(1), advice, "{option}");
    }
}

#[tokio::test]
async fn the_manuals_marker_blocks_the_runs_after_a_failure_until_it_is_released() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let page = include_str!("../../../docs/command.md");
    let program = format!("'{}'", env!("CARGO_BIN_EXE_redlock"));
    let mut steps = page
        .split('`')
        .filter(|code| code.contains(" report:failed"));
    let mut next_step = || {
        let step = steps.next().unwrap().replace("redlock", &program);
        step.replace("report:failed", "report:failed --node-timeout 5s")
    };
    let (mark, unmark) = (next_step(), next_step());
    let night = |job| format!("set -e; {mark}; {job}; {unmark}");
    for (job, status) in [
        (night("true"), 0),
        (night("false"), 1),
        (night("true"), 75),
        (unmark.clone(), 0),
        (night("true"), 0),
    ] {
        assert_status(&output(script(&servers, &[], &job)).await, status);
    }
}
