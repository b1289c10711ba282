//! `redlock run` on a system without `/proc`, such as macOS. A mount namespace hides it.

use testkit::RedisServer;

use crate::support::cli::{assert_status, ended};
use crate::support::jobs::{Jobs, Shell, kill};

/// Linux's `ps` needs `/proc` itself, so it fails in here. With `--ps`, another one is first in
/// `PATH`.
const WITHOUT_PROC: &str = r#"#!/bin/sh
[ "$1" = --ps ] && shift && PATH=$PWD/system:$PATH
exec unshare --map-root-user --mount sh -c 'mount -t tmpfs none /proc && exec "$@"' sh "$@"
"#;
const PS: &str = r#"#!/bin/sh
exec unshare --mount --propagation unchanged sh -c 'umount -n /proc && exec /bin/ps "$@"' sh "$@"
"#;

fn jobs(server: &RedisServer) -> Jobs {
    let jobs = Jobs::new(&server.url());
    std::fs::create_dir(jobs.notes.path("system")).unwrap();
    jobs.write("system/ps", PS);
    jobs.write("without-proc", WITHOUT_PROC);
    jobs
}

/// With `ps`, a job is found outside its process group too.
const SYSTEMS: [(&str, &str); 2] = [
    ("./without-proc", "./script"),
    ("./without-proc --ps", "sh -c 'setsid ./work $0; true'"),
];

#[tokio::test]
async fn without_procfs_a_descendant_that_outlasts_the_grace_period_is_killed() {
    let server = RedisServer::builder().start().await.unwrap();
    for (system, job) in SYSTEMS {
        let jobs = jobs(&server);
        let line = format!("{system} ./locked --ttl 6s --grace 2s -- {job} 600");
        let _first = jobs.detached(&line).spawn().unwrap();
        jobs.until("started").await;
        server.command(&["DEL", &jobs.key()]).await.unwrap();
        jobs.until_state("redlock", None).await;
        let log = jobs.log_with_second(&server.url()).await;
        assert_eq!(log, ["started", "got TERM", "second job"], "{system}");
    }
}

#[tokio::test]
async fn without_procfs_a_job_ends_before_the_next_one_after_sigterm_or_sigkill() {
    let server = RedisServer::builder().start().await.unwrap();
    let check = async |(system, job): (&str, &str), signal: &str, expected: &[&str]| {
        let jobs = jobs(&server);
        let line = format!("{system} ./locked -- {job} 10");
        let _first = jobs.detached(&line).spawn().unwrap();
        jobs.until("started").await;
        kill(signal, &jobs.pid("redlock").await).await;
        let log = jobs.log_with_second(&server.url()).await;
        assert_eq!(log, expected, "{system}, {signal}");
    };
    let checks = SYSTEMS.map(async |system| {
        let in_good_order = ["started", "got TERM", "finished", "second job"];
        check(system, "TERM", &in_good_order).await;
        check(system, "KILL", &["started", "second job"]).await;
    });
    futures_util::future::join_all(checks).await;
}

#[tokio::test]
async fn without_procfs_nohup_protects_the_job_from_sighup() {
    let server = RedisServer::builder().start().await.unwrap();
    let jobs = jobs(&server);
    let mut first = jobs.detached("./without-proc nohup ./locked -- ./script 0");
    let first = first.spawn().unwrap();
    jobs.until("started").await;
    kill("HUP", &jobs.pid("redlock").await).await;
    kill("HUP", &jobs.pid("work").await).await;
    jobs.notes.end();
    assert_status(&ended(first).await, 0);
    assert_eq!(jobs.log(), ["started", "finished", "script goes on"]);
}

#[tokio::test]
async fn without_procfs_a_job_reads_terminal_input_and_finishes_after_ctrl_c() {
    let server = RedisServer::builder().start().await.unwrap();
    for (system, _) in SYSTEMS {
        let jobs = jobs(&server);
        // Ctrl-C ends the script at once, and makes the program an orphan.
        let job = "#!/bin/sh\nread answer\nenv --default-signal ./work \"$answer\" &\nwait\n";
        jobs.write("job", job);
        let mut shell = Shell::start(&jobs).await;
        shell
            .press(&format!("{system} ./locked -- ./job\n10\n"))
            .await;
        jobs.until("started").await;
        shell.press("\x03").await;
        assert_eq!(shell.prompt().await, 130, "{system}");
        assert_eq!(jobs.log(), ["started", "got INT", "finished"], "{system}");
    }
}
