//! `redlock run`: exit statuses, and the variables of the command.

use serde_json::Value;
use testkit::{RedisServer, eventually};

use crate::support::cli::{
    Notes, assert_status, ended, manager, output, redlock, script, state, stderr, stdout,
};
use crate::support::{SECOND, lock_keys};

#[tokio::test]
async fn run_passes_the_fencing_token_to_the_job_and_returns_its_exit_status() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let before = manager(&servers).lock("job").await.unwrap();
    let token = before.fence().get();
    before.release().await.unwrap();

    let output = output(script(
        &servers,
        &[],
        "echo $REDLOCK_RESOURCE $REDLOCK_FENCE; exit 3",
    ))
    .await;
    assert_status(&output, 3);
    let answer = stdout(&output);
    let (resource, fence) = answer.trim().split_once(' ').unwrap();
    assert_eq!(resource, "job");
    assert!(
        fence.parse::<u64>().unwrap() > token,
        "{fence} after {token}"
    );
    assert_eq!(stderr(&output), "");
    assert_eq!(lock_keys(&servers).await, [""; 0]);
}

#[tokio::test]
async fn the_lock_is_held_and_renewed_while_the_command_runs() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let notes = Notes::new();
    let work = format!("echo up > {}; {}", notes.quoted("up"), notes.until_end());
    let options = ["--ttl", "6s", "--grace", "1s", "--owner", "nightly"];
    let child = script(&servers, &options, &work).spawn().unwrap();
    notes.lines("up", 1).await;
    let holder = || async {
        let inspection = manager(&servers).inspect("job").await;
        inspection
            .nodes
            .iter()
            .filter_map(|node| node.state.value().map(<[u8]>::to_vec))
            .collect::<Vec<_>>()
    };
    // A node may answer after the lock was granted.
    eventually(|| async { holder().await.len() == 3 }).await;
    let first = holder().await;
    assert!(
        first.iter().all(|value| value.starts_with(b"nightly")),
        "{first:?}"
    );
    // Longer than the lease, so the lease must have been renewed.
    tokio::time::sleep(7 * SECOND).await;
    assert_eq!(holder().await, first);
    notes.end();
    assert_status(&ended(child).await, 0);
    assert_eq!(lock_keys(&servers).await, [""; 0]);
}

#[tokio::test]
async fn several_resources_are_locked_all_or_none() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let held = manager(&servers).lock("b").await.unwrap();
    let args = ["run", "-r", "a", "-r", "b", "--wait", "0", "--", "true"];
    assert_status(&output(redlock(&servers, &args)).await, 75);
    assert_eq!(lock_keys(&servers).await, ["b"]);
    held.release().await.unwrap();
    let args = [
        "run",
        "-r",
        "a",
        "-r",
        "b",
        "--",
        "sh",
        "-c",
        "echo \"$REDLOCK_RESOURCE\"",
    ];
    let output = output(redlock(&servers, &args)).await;
    assert_status(&output, 0);
    assert_eq!(stdout(&output), "a\nb\n");
}

#[tokio::test]
async fn run_accepts_the_lock_name_as_a_positional_argument() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let args = [
        "run",
        "backup",
        "--wait",
        "5",
        "--",
        "sh",
        "-c",
        "echo $REDLOCK_RESOURCE",
    ];
    let output = output(redlock(&servers, &args)).await;
    assert_status(&output, 0);
    assert_eq!(
        (stdout(&output).as_str(), stderr(&output).as_str()),
        ("backup\n", "")
    );
}

#[tokio::test]
async fn run_warns_that_two_nodes_tolerate_no_more_failures_than_one() {
    let servers = RedisServer::fleet(2).await.unwrap();
    let output = output(script(&servers, &[], "true")).await;
    assert_status(&output, 0);
    assert!(
        stderr(&output).contains("2 nodes tolerate no more failures than 1 would"),
        "{output:?}"
    );
}

#[tokio::test]
async fn run_prints_the_holder_or_the_unavailable_nodes_during_a_long_wait() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let held = manager(&servers).lock("job").await.unwrap();
    let waits = ["--wait", "2s"];
    let contended = output(script(&servers, &waits, "true")).await;
    assert_status(&contended, 75);
    let lines = stderr(&contended);
    assert!(
        lines
            .lines()
            .next()
            .unwrap()
            .contains("waiting for `job`, held by "),
        "{lines}"
    );
    held.release().await.unwrap();
    let just_started = RedisServer::fleet(3).await.unwrap();
    let fresh = output(script(
        &just_started,
        &["--wait", "2s", "--restart-guard", "max-ttl"],
        "true",
    ))
    .await;
    assert_status(&fresh, 69);
    let lines = stderr(&fresh);
    let first = lines.lines().next().unwrap();
    assert!(
        first.contains("waiting for lock nodes") && first.contains("does not vote for another"),
        "{lines}"
    );
    assert!(first.contains("`--restart-guard off`"), "{lines}");
}

#[tokio::test]
async fn run_with_quiet_drops_the_notice_about_a_holder_and_nothing_else() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let held = manager(&servers).lock("job").await.unwrap();
    let quiet = |wait, job| script(&servers, &["--quiet", "--wait", wait], job);
    let waiting = quiet("forever", "echo done").spawn().unwrap();
    // This run starts later, and waits long enough for both to reach the notice.
    let timed_out = output(quiet("2s", "true")).await;
    assert_status(&timed_out, 75);
    assert_eq!(stderr(&timed_out).lines().count(), 1, "{timed_out:?}");
    held.release().await.unwrap();
    let waited = ended(waiting).await;
    assert_eq!((&*stdout(&waited), &*stderr(&waited)), ("done\n", ""));

    let release = format!("{} release --force job", env!("CARGO_BIN_EXE_redlock"));
    let lost = output(quiet("forever", &release)).await;
    assert_status(&lost, 76);
    assert!(stderr(&lost).contains("lost"), "{lost:?}");
    servers[0].kill().await.unwrap();
    let outage = output(quiet("2s", "true")).await;
    assert_status(&outage, 69);
    assert!(
        stderr(&outage).contains("waiting for lock nodes"),
        "{outage:?}"
    );
}

#[tokio::test]
async fn run_exits_with_75_and_never_starts_the_job_when_the_lock_is_held() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let _held = manager(&servers).lock("job").await.unwrap();
    for wait in ["0", "200ms"] {
        let output = output(script(&servers, &["--wait", wait], "echo started")).await;
        assert_status(&output, 75);
        assert_eq!(stdout(&output), "");
        let holder = format!(":{}; its lease runs another ", std::process::id());
        assert!(
            stderr(&output).contains("`job` is held by ") && stderr(&output).contains(&holder),
            "{output:?}"
        );
    }
    let output = output(script(&servers, &["--wait", "0", "--json"], "echo started")).await;
    let error: Value = serde_json::from_str(stderr(&output).trim()).unwrap();
    assert_eq!(
        (&error["event"], &error["code"], &error["status"]),
        (&"error".into(), &"contended".into(), &75.into())
    );
    assert!(error["retry_after_ms"].as_u64().unwrap() > 1_000, "{error}");
}

#[tokio::test]
async fn run_waits_for_a_held_lock_and_starts_the_job_after_its_release() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let held = manager(&servers).lock("job").await.unwrap();
    let child = script(&servers, &["--wait", "forever"], "exit 5")
        .spawn()
        .unwrap();
    tokio::time::sleep(SECOND / 2).await;
    held.release().await.unwrap();
    assert_status(&ended(child).await, 5);
}

#[tokio::test]
async fn run_without_a_quorum_exits_with_69_and_reports_each_failed_node() {
    let servers = RedisServer::fleet(3).await.unwrap();
    servers[0].kill().await.unwrap();
    assert_status(&output(script(&servers, &["--wait", "0"], "true")).await, 0);
    servers[1].kill().await.unwrap();
    let output = output(script(&servers, &["--wait", "0", "--json"], "echo started")).await;
    assert_status(&output, 69);
    assert_eq!(stdout(&output), "");
    let error: Value = serde_json::from_str(stderr(&output).trim()).unwrap();
    let nodes = error["nodes"].as_array().unwrap();
    assert_eq!(nodes.len(), 2, "{error}");
    for server in &servers[..2] {
        let node = nodes
            .iter()
            .find(|node| node["node"] == server.url())
            .unwrap();
        assert_eq!(node["cause"], "refused");
    }
}

#[tokio::test]
async fn run_kills_the_job_and_exits_with_76_when_a_majority_of_nodes_hangs() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let notes = Notes::new();
    let work = format!("echo $$ > {}; exec sleep 300", notes.quoted("pid"));
    let child = script(&servers, &["--ttl", "2s", "--node-timeout", "2s"], &work)
        .spawn()
        .unwrap();
    let pid = notes.lines("pid", 1).await.remove(0);
    assert!(state(&pid).is_some());
    for server in &servers[1..] {
        server.pause().await.unwrap();
    }
    let output = ended(child).await;
    assert_status(&output, 76);
    assert_eq!(state(&pid), None);
    let message = stderr(&output);
    assert!(
        message.contains(
            "the lock on `job` was lost: its validity ran out; the command was terminated"
        ),
        "{message}"
    );
}

#[tokio::test]
async fn run_exits_with_76_when_the_job_exceeds_max_hold() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let output = output(script(
        &servers,
        &[
            "--max-hold",
            "300ms",
            "--ttl",
            "10m",
            "--max-ttl",
            "10m",
            "--json",
        ],
        "exec sleep 300",
    ))
    .await;
    assert_status(&output, 76);
    let last = stderr(&output).lines().last().unwrap().to_owned();
    let error: Value = serde_json::from_str(&last).unwrap();
    assert_eq!(
        (&error["code"], &error["reason"]),
        (&"lost".into(), &"max-hold".into())
    );
    eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
}

/// The command fills the pipe of standard error, and the test does not read it.
#[tokio::test]
async fn a_full_stderr_pipe_does_not_keep_the_job_alive_after_the_lock_is_lost() {
    let (servers, notes) = (RedisServer::fleet(1).await.unwrap(), Notes::new());
    let work = format!(
        "head -c 2000000 /dev/zero >&2 & echo $$ > {}; {}",
        notes.quoted("pid"),
        notes.until_end()
    );
    let child = script(&servers, &[], &work).spawn().unwrap();
    let pid = notes.lines("pid", 1).await.remove(0);
    servers[0].command(&["DEL", "job"]).await.unwrap();
    eventually(|| async { state(&pid).is_none() }).await;
    assert_eq!(ended(child).await.status.code(), Some(76));
}

#[tokio::test]
async fn run_exits_with_76_when_the_job_finishes_after_its_lock_was_taken_away() {
    let servers = RedisServer::fleet(1).await.unwrap();
    // The command ends before a renewal could notice the loss.
    let program = env!("CARGO_BIN_EXE_redlock");
    let output = output(script(
        &servers,
        &[],
        &format!("'{program}' release --force job >&2"),
    ))
    .await;
    assert_status(&output, 76);
    assert!(
        stderr(&output).contains("the command had already exited with status 0"),
        "{}",
        stderr(&output)
    );
}

#[tokio::test]
async fn run_exits_with_127_or_126_when_the_job_cannot_be_started() {
    let servers = RedisServer::fleet(1).await.unwrap();
    for (program, status, reason) in [
        ("redlock-no-such-command", 127, "not found\n"),
        ("true && true", 127, "sh -c"),
        ("NAME=secret", 127, "not use a shell"),
        ("-c", 127, "not use a shell"),
        (&"true; ".repeat(50), 126, "not use a shell"),
        ("/dev/null", 126, "cannot be started"),
    ] {
        let output = output(redlock(&servers, &["run", "-r", "job", "--", program])).await;
        assert_status(&output, status);
        let message = stderr(&output);
        assert!(
            message.contains(&program.replace("secret", "***")) && message.contains(reason),
            "{message}"
        );
        assert_eq!(lock_keys(&servers).await, [""; 0]);
    }
}

#[tokio::test]
async fn run_writes_json_events_to_stderr_and_leaves_stdout_to_the_job() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let output = output(script(&servers, &["--json"], "echo $REDLOCK_FENCE")).await;
    let events: Vec<Value> = stderr(&output)
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let names: Vec<_> = events
        .iter()
        .map(|event| event["event"].as_str().unwrap())
        .collect();
    assert_eq!(names, ["acquired", "released"]);
    assert_eq!(events[0]["fence"].to_string(), stdout(&output).trim());
    assert_eq!(events[0]["resources"], serde_json::json!(["job"]));
}

#[tokio::test]
async fn names_that_only_resemble_part_of_an_option_are_locked() {
    let servers = RedisServer::fleet(2).await.unwrap();
    let (one, other) = (servers[0].url(), servers[1].url());
    for line in [
        &format!("run job --nodes {one} --resource {other}"),
        &format!("run job --nodes {one} https://example.com"),
        &format!("run job {other}"),
        "run --wait 0 day",
        "run job h --wait 1",
        "run job --wait 1 --resource h",
        "run --wait 1 job 2027",
        "run job --wait 1s hourly",
        "run -sr job -rother",
    ] {
        let args = Vec::from_iter(line.split(' ').chain(["--", "echo", "-shared", "1", "h"]));
        let ran = output(redlock(&servers[..1], &args)).await;
        assert_status(&ran, 0);
        assert_eq!(
            (&*stdout(&ran), &*stderr(&ran)),
            ("-shared 1 h\n", ""),
            "{line}"
        );
    }
}
