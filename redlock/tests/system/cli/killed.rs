//! `redlock` or a part of its job gets a signal, and there is no terminal.

use std::os::unix::process::ExitStatusExt as _;

use rustix::process::{Pid, Signal, kill_process};
use testkit::{RedisServer, eventually};

use crate::support::cli::{assert_status, ended, output, state, stderr};
use crate::support::jobs::{Jobs, kill};

async fn jobs() -> (RedisServer, Jobs) {
    let server = RedisServer::builder().start().await.unwrap();
    let jobs = Jobs::new(&server.url());
    (server, jobs)
}

#[tokio::test]
async fn after_sigterm_redlock_run_keeps_the_lock_until_child_processes_have_finished() {
    let server = RedisServer::builder().start().await.unwrap();
    for line in ["./script 600", "sh -c 'setsid ./work 600; true'"] {
        let jobs = Jobs::new(&server.url());
        let first = jobs.detached(&format!("./locked -- {line}")).spawn();
        jobs.until("started").await;
        kill("TERM", &jobs.pid("redlock").await).await;
        jobs.until("got TERM").await;
        assert_status(&output(jobs.second(&server.url(), "1s")).await, 75);
        jobs.notes.end();
        let status = ended(first.unwrap()).await.status;
        assert_eq!(status.signal(), Some(Signal::TERM.as_raw()));
        assert_status(&output(jobs.second(&server.url(), "0")).await, 0);
    }
}

#[tokio::test]
async fn the_whole_job_dies_when_timeout_kills_redlock() {
    let (server, jobs) = jobs().await;
    // The program is an orphan, in a session of its own.
    jobs.write("daemon", "#!/bin/sh\n(setsid ./work 0 &)\nexec sleep 60\n");
    let mut first = jobs.detached("timeout -s KILL 60 ./locked -- ./daemon");
    let first = first.spawn().unwrap();
    jobs.until("started").await;
    // The time is up.
    kill("ALRM", &first.id().unwrap().to_string()).await;
    let log = jobs.log_with_second(&server.url()).await;
    assert_eq!(log, ["started", "second job"]);
}

#[tokio::test]
async fn the_job_dies_when_its_watchdog_is_killed() {
    let (server, jobs) = jobs().await;
    jobs.write(
        "job",
        "#!/bin/sh\necho $PPID > watchdog.pid\nsetsid ./work 0\n",
    );
    let first = jobs.detached("./locked -- ./job").spawn().unwrap();
    jobs.until("started").await;
    kill("KILL", &jobs.pid("watchdog").await).await;
    let log = jobs.log_with_second(&server.url()).await;
    assert_eq!(log, ["started", "second job"]);
    let first = ended(first).await;
    assert_status(&first, 71);
    assert!(stderr(&first).contains("the command was killed"));
}

#[tokio::test]
async fn sigterm_to_every_process_of_a_run_lets_the_job_finish_under_the_lock() {
    let (server, jobs) = jobs().await;
    jobs.write("job", "#!/bin/sh\necho $PPID > watchdog.pid\n./work 5\n");
    let _first = jobs.detached("./locked -- ./job").spawn().unwrap();
    jobs.until("started").await;
    for process in ["watchdog", "work", "redlock"] {
        kill("TERM", &jobs.pid(process).await).await;
    }
    let log = jobs.log_with_second(&server.url()).await;
    assert_eq!(log, ["started", "got TERM", "finished", "second job"]);
}

#[tokio::test]
async fn the_child_of_a_killed_job_script_finishes_under_the_lock() {
    let (server, jobs) = jobs().await;
    jobs.write("job", "#!/bin/sh\necho $$ > job.pid\n./work 3\ntrue\n");
    let first = jobs.detached("./locked -- ./job").spawn().unwrap();
    jobs.until("started").await;
    kill("KILL", &jobs.pid("job").await).await;
    let log = jobs.log_with_second(&server.url()).await;
    assert_eq!(log, ["started", "got TERM", "finished", "second job"]);
    assert_status(&ended(first).await, 137);
}

#[tokio::test]
async fn a_command_that_succeeds_after_usr1_leaves_its_background_processes_alone() {
    let (_server, jobs) = jobs().await;
    let job = "#!/bin/sh\ntrap 'exit 0' USR1\nsetsid ./work 0 > /dev/null 2>&1 &\nwait\n";
    jobs.write("job", job);
    let first = jobs.detached("./locked -- ./job").spawn().unwrap();
    jobs.until("started").await;
    kill("USR1", &jobs.pid("redlock").await).await;
    assert_status(&ended(first).await, 0);
    assert_eq!(jobs.log(), ["started"]);
    assert!(state(&jobs.pid("work").await).is_some());
}

#[tokio::test]
async fn sigstop_and_sigcont_to_redlock_run_stop_and_continue_its_job() {
    let (_server, jobs) = jobs().await;
    let mut first = jobs.detached("./locked --ttl 2m --max-ttl 2m -- ./script 0");
    let first = first.spawn().unwrap();
    jobs.until("started").await;
    let redlock = jobs.pid("redlock").await;
    kill("STOP", &redlock).await;
    jobs.until_stopped("work").await;
    jobs.notes.end();
    kill("CONT", &redlock).await;
    assert_status(&ended(first).await, 0);
    assert_eq!(jobs.log(), ["started", "finished", "script goes on"]);
}

#[tokio::test]
async fn a_job_continues_after_a_sigstop_that_used_most_of_the_lease() {
    let (server, jobs) = jobs().await;
    let first = jobs.detached("./locked --grace 5s -- ./work 0").spawn();
    jobs.until("started").await;
    let (redlock, key) = (jobs.pid("redlock").await, jobs.key());
    kill("STOP", &redlock).await;
    let left = async || server.command(&["PTTL", &key]).await.unwrap().int();
    eventually(async || left().await < Some(4_500)).await;
    kill("CONT", &redlock).await;
    eventually(async || left().await > Some(5_000)).await;
    jobs.notes.end();
    assert_status(&ended(first.unwrap()).await, 0);
    assert_eq!(jobs.log(), ["started", "finished"]);
}

#[tokio::test]
async fn the_whole_job_dies_when_its_script_is_killed_by_name_as_with_pkill() {
    let (server, jobs) = jobs().await;
    let job = "#!/bin/sh\necho $PPID > watchdog.pid\necho $$ > nightly.pid\n./work 0\ntrue\n";
    jobs.write("nightly", job);
    let _first = jobs.detached("./locked -- ./nightly").spawn().unwrap();
    jobs.until("started").await;
    // As `pkill -KILL -f nightly` does, but only among the processes of this test.
    let mut named = Vec::new();
    for process in ["redlock", "watchdog", "nightly"] {
        let pid = jobs.pid(process).await;
        let line = std::fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap();
        if line.contains("./nightly") {
            named.push(Pid::from_raw(pid.parse().unwrap()).unwrap());
        }
    }
    // Stopped first, so that none of them can act on the death of another.
    for signal in [Signal::STOP, Signal::KILL] {
        for pid in &named {
            let _ = kill_process(*pid, signal);
        }
    }
    let log = jobs.log_with_second(&server.url()).await;
    assert_eq!(log, ["started", "second job"]);
}
