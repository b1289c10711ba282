//! How the command is started: as `execvp` would, and with all that `redlock` has inherited.

use testkit::RedisServer;

use crate::support::cli::{assert_status, output, stderr, stdout};
use crate::support::jobs::Jobs;

#[tokio::test]
async fn a_script_without_a_first_line_for_its_interpreter_runs() {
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
async fn a_script_that_cannot_start_is_refused_with_its_cause() {
    let server = RedisServer::builder().start().await.unwrap();
    let jobs = Jobs::new(&server.url());
    jobs.write("job", "");
    for (text, cause) in [
        ("#! /no/python -u\n", "interpreter `/no/python` does not"),
        ("#!/bin/sh\r\ntrue\r\n", "Windows line ends"),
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
async fn the_command_has_the_files_and_signal_settings_of_its_caller() {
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
