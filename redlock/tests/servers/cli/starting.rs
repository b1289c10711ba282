//! How the command is started: as `execvp` would, and with all that `redlock` has inherited.

use testkit::{RedisServer, eventually};

use crate::support::cli::{assert_status, output, stderr, stdout};
use crate::support::jobs::Jobs;

#[tokio::test]
async fn run_executes_a_script_that_has_no_shebang_line() {
    let server = RedisServer::builder().start().await.unwrap();
    let jobs = Jobs::new(&server.url());
    jobs.write("plain", "echo \"$#: $1\"; exit 3\n");
    for line in [
        "./locked -- ./plain 'a b' c",
        "env PATH=\"$PWD:$PATH\" ./locked -- plain 'a b' c",
    ] {
        let output = output(jobs.detached(line)).await;
        assert_status(&output, 3);
        assert_eq!(stdout(&output), "2: a b\n");
    }
}

#[tokio::test]
async fn run_exits_with_126_and_the_cause_when_a_script_cannot_be_executed() {
    let server = RedisServer::builder().start().await.unwrap();
    let jobs = Jobs::new(&server.url());
    jobs.write("job", "");
    for (text, cause) in [
        ("#! /no/python -u\n", "interpreter `/no/python` does not"),
        ("#!/bin/sh\r\ntrue\r\n", "Windows line endings"),
        ("#!/dev/null\n", "`/dev/null`: Permission denied"),
        ("\x7fELF\\0\\0\n", "Exec format error"),
    ] {
        let line = "sh -c 'printf \"$TEXT\" > job; exec ./locked -- ./job'";
        let mut command = jobs.detached(line);
        command.env("TEXT", text);
        let output = output(command).await;
        assert!(stderr(&output).contains(cause), "{output:?}");
        assert_status(&output, 126);
    }
}

#[tokio::test]
async fn the_job_inherits_the_file_descriptors_and_signal_settings_of_the_caller() {
    let server = RedisServer::builder().start().await.unwrap();
    let jobs = Jobs::new(&server.url());
    jobs.write("input", "typed\n");
    for job in [
        "cat - /dev/fd/7",
        "ls /proc/self/fd",
        r#"sh -c 'printf "%s|" "$@" | od -c' sh "$(printf '\377\n.')" '' --"#,
        // The C library keeps some higher signals for itself.
        r"sed -En 's/^(SigBlk|SigIgn):.*(.{7})$/\1 \2/p' /proc/self/status",
    ] {
        let run = async |wrapper: &str| {
            let line = format!("nohup {wrapper} {job} < input 7< input");
            let output = output(jobs.detached(&line)).await;
            assert_status(&output, 0);
            stdout(&output)
        };
        assert_eq!(run("./locked --").await, run("").await, "{job}");
    }
}

/// The node's token counter shows whether a host has held the lock, if only for a moment.
#[tokio::test]
async fn a_command_that_cannot_start_keeps_no_lock_and_makes_no_other_host_skip() {
    let server = RedisServer::start().await.unwrap();
    for (program, status, is_foreseeable) in [
        ("./missing", 127, true),
        ("missing-in-path", 127, true),
        ("''", 127, true),
        ("./not-executable", 126, true),
        ("not-executable", 126, true),
        ("/", 126, true),
        ("./no-interpreter", 126, true),
        ("./nested", 126, false),
    ] {
        let jobs = Jobs::new(&server.url());
        std::fs::write(jobs.notes.path("not-executable"), "true\n").unwrap();
        jobs.write("no-interpreter", "#!/no/python\n");
        jobs.write("nested", "#!./no-interpreter\n");
        let programs = r#"$PWD:$(dirname "$(command -v redlock)")"#;
        let fail = async |if_held: &str| {
            let flags = format!("--at-least 1h --if-held {if_held}");
            let line = format!("env PATH=\"{programs}\" ./locked {flags} -- {program}");
            let output = output(jobs.detached(&line)).await;
            assert_status(&output, status);
            let is_free = async || server.keys(&jobs.key()).await.is_empty();
            eventually(is_free).await;
            stderr(&output)
        };
        let message = fail("skip").await;
        let counters = server
            .keys(&format!("redlock:fence:*{}*", jobs.key()))
            .await;
        assert_eq!(counters.is_empty(), is_foreseeable, "{program}");
        assert_eq!(fail("wait").await.lines().last(), message.lines().last());
    }
}

#[tokio::test]
async fn run_with_at_least_keeps_the_lock_even_if_the_started_job_exits_with_127() {
    let server = RedisServer::start().await.unwrap();
    let jobs = Jobs::new(&server.url());
    jobs.write("plain", "exit 127\n");
    let line = "./locked --at-least 1h --if-held skip -- ./plain";
    assert_status(&output(jobs.detached(line)).await, 127);
    assert_status(&output(jobs.detached(line)).await, 0);
}

#[tokio::test]
async fn run_takes_no_lock_when_the_interpreter_of_an_env_shebang_is_missing() {
    let server = RedisServer::start().await.unwrap();
    let jobs = Jobs::new(&server.url());
    for (first_line, status) in [
        ("#!/usr/bin/env no-such-python", 127),
        ("#! /usr/bin/env no-such-python", 127),
        ("#!/usr/bin/env no-such-python ", 127),
        ("#!\t/usr/bin/env \t no-such-python\t", 127),
        ("#!/usr/bin/env no-such-python3.12", 127),
        ("#!/usr/bin/env no-such-python -u", 127),
        ("#!/usr/bin/env /no/python", 127),
        ("#! /usr/bin/env sh ", 3),
        // The lock is held now. These lines pass the check, so the host skips.
        ("#!/usr/bin/env sh", 0),
        ("#!/usr/bin/env -S PATH=/opt no-such-python", 0),
    ] {
        jobs.write("nightly", &format!("{first_line}\nexit 3\n"));
        let line = "./locked --at-least 1h --if-held skip -- ./nightly";
        let output = output(jobs.detached(line)).await;
        assert_eq!(
            output.status.code(),
            Some(status),
            "{first_line:?}: {output:?}"
        );
    }
}
