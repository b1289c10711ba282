//! Which processes of a job get a signal, and how often.

use testkit::RedisServer;

use crate::support::cli::{assert_status, ended};
use crate::support::jobs::{Jobs, kill};

/// A server that logs each signal, and ends only with the file `stop`. Its arguments are a worker.
const SERVER: &str = r#"#!/bin/sh
for name in HUP TERM ALRM USR1; do trap "echo server got $name >> log" $name; done
if [ $# = 0 ]; then echo started >> log; else "$@" & fi
while [ -e server ] && [ ! -e stop ]; do sleep 0.05; done
echo server ends >> log
"#;

fn jobs(node: &RedisServer) -> Jobs {
    let jobs = Jobs::new(&node.url());
    jobs.write("server", SERVER);
    jobs
}

/// Sends a signal to `redlock`, and waits until the server has got it.
async fn signal(jobs: &Jobs, name: &str) {
    kill(name, &jobs.pid("redlock").await).await;
    jobs.until(&format!("server got {name}")).await;
}

#[tokio::test]
async fn in_signal_command_mode_child_processes_are_signalled_after_the_command_exits() {
    let node = RedisServer::start().await.unwrap();
    for (name, is_lost) in [("TERM", false), ("HUP", false), ("TERM", true)] {
        let jobs = jobs(&node);
        let mut run = jobs.detached("./locked --signal command --grace 5s -- ./server ./work 1");
        let run = run.spawn().unwrap();
        jobs.until("started").await;
        signal(&jobs, "USR1").await;
        let got = format!("got {name}");
        let server_got = format!("server {got}");
        if is_lost {
            node.command(&["DEL", &jobs.key()]).await.unwrap();
            jobs.until(&server_got).await;
        } else {
            signal(&jobs, name).await;
        }
        jobs.write("stop", "");
        assert_status(&ended(run).await, if is_lost { 76 } else { 0 });
        let expected = [&server_got, "server ends", &got, "finished"];
        assert_eq!(jobs.log()[2..], expected, "{name}");
    }
}

#[tokio::test]
async fn in_signal_command_mode_sigkill_still_reaches_child_processes() {
    let node = RedisServer::start().await.unwrap();
    let jobs = jobs(&node);
    let mut run = jobs.detached("./locked --signal command --grace 2s -- ./server ./work 1");
    let run = run.spawn().unwrap();
    jobs.until("started").await;
    node.command(&["DEL", &jobs.key()]).await.unwrap();
    assert_status(&ended(run).await, 76);
    jobs.until_state("work", None).await;
    assert_eq!(jobs.log(), ["started", "server got TERM"]);
}

#[tokio::test]
async fn the_job_of_a_nested_redlock_run_gets_each_signal_once() {
    let node = RedisServer::start().await.unwrap();
    for in_background_of_terminal in [false, true] {
        let jobs = jobs(&node);
        let inner = format!("redlock run {}-inner --node-timeout 5s", jobs.key());
        let line = format!("./locked -- {inner} -- ./server");
        // There the inner job shares the process group of the outer command.
        jobs.write("session", &format!("set -m; sh -c '{line}; true' & wait"));
        let mut run = if in_background_of_terminal {
            jobs.in_terminal("exec sh session")
        } else {
            jobs.detached(&line)
        };
        let _run = run.spawn().unwrap();
        jobs.until("started").await;
        let names = ["TERM", "HUP", "ALRM", "USR1"];
        for name in names {
            signal(&jobs, name).await;
        }
        jobs.write("stop", "");
        jobs.until_state("redlock", None).await;
        let log = jobs.log();
        let expected = names.map(|name| format!("server got {name}"));
        assert_eq!(log[1..log.len() - 1], expected);
    }
}
