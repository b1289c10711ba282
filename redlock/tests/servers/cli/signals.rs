//! Signals to the command, to a process that still waits, and from the terminal.

use std::os::unix::process::ExitStatusExt as _;
use std::process::Stdio;

use rustix::process::Signal;
use testkit::{RedisServer, eventually};
use tokio::io::AsyncWriteExt as _;
use tokio::process::{Child, Command};

use crate::support::cli::{
    Notes, assert_status, ended, manager, output, script, send, state, unconfigured_command,
};
use crate::support::lock_keys;

#[tokio::test]
async fn signals_are_passed_on_to_the_command() {
    let servers = RedisServer::fleet(1).await.unwrap();
    for (name, signal) in [
        ("HUP", Signal::HUP),
        ("INT", Signal::INT),
        ("QUIT", Signal::QUIT),
        ("TERM", Signal::TERM),
        ("USR1", Signal::USR1),
        ("USR2", Signal::USR2),
    ] {
        let notes = Notes::new();
        let work = format!(
            "trap 'exit 7' {name}; echo up > {}; {}",
            notes.quoted("up"),
            notes.until_end()
        );
        let child = script(&servers, &[], &work).spawn().unwrap();
        notes.lines("up", 1).await;
        send(&child, signal);
        assert_status(&ended(child).await, 7);
        assert_eq!(lock_keys(&servers).await, [""; 0], "after {name}");
    }
}

#[tokio::test]
async fn run_dies_of_a_forwarded_signal_and_exits_with_128_plus_any_other_signal() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let notes = Notes::new();
    let work = format!("echo up > {}; exec sleep 300", notes.quoted("up"));
    let child = script(&servers, &[], &work).spawn().unwrap();
    notes.lines("up", 1).await;
    send(&child, Signal::TERM);
    assert_died_of(child, Signal::TERM).await;
    let child = script(&servers, &[], "kill -KILL $$").spawn().unwrap();
    assert_status(&ended(child).await, 137);
}

#[tokio::test]
async fn sigterm_ends_a_run_that_waits_for_a_lock_and_leaves_no_key() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let holder = manager(&servers);
    let held = holder.lock("job").await.unwrap();
    let child = script(&servers, &["--wait", "forever"], "true")
        .spawn()
        .unwrap();
    let pid = child.id().unwrap().to_string();
    eventually(|| async { listens_for(&pid, Signal::TERM) }).await;
    send(&child, Signal::TERM);
    assert_died_of(child, Signal::TERM).await;
    held.release().await.unwrap();
    // A release returns as soon as a quorum has responded.
    assert!(holder.close(testkit::PATIENCE).await);
    assert_eq!(lock_keys(&servers).await, [""; 0]);
}

#[tokio::test]
async fn run_and_its_job_keep_ignoring_a_sighup_that_the_caller_ignores() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let notes = Notes::new();
    let work = format!(
        "echo up > {}; {}; exit 4",
        notes.quoted("up"),
        notes.until_end()
    );
    let redlock = script(&servers, &[], &work);
    let mut command = Command::new("sh");
    command
        .args(["-c", "trap '' HUP; exec \"$@\"", "sh"])
        .arg(redlock.as_std().get_program());
    command
        .args(redlock.as_std().get_args())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    command.envs(
        redlock
            .as_std()
            .get_envs()
            .filter_map(|(name, value)| Some((name, value?))),
    );
    let child = command.spawn().unwrap();
    notes.lines("up", 1).await;
    send(&child, Signal::HUP);
    notes.end();
    assert_status(&ended(child).await, 4);
}

#[tokio::test]
async fn the_job_gets_the_default_sigpipe_action_although_the_caller_ignores_it() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let program = env!("CARGO_BIN_EXE_redlock");
    let caller = format!("trap '' PIPE; '{program}' run inner -- sh -c 'kill -PIPE $$'");
    assert_status(&output(script(&servers, &[], &caller)).await, 128 + 13);
}

#[tokio::test]
async fn sigtstp_stops_run_and_its_job_and_sigcont_resumes_both() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let notes = Notes::new();
    // The work is one long command. A shell that is stopped while it starts a short command does
    // not appear as stopped.
    let work = format!("echo $$ > {}; exec sleep 300", notes.quoted("pid"));
    let child = script(&servers, &["--ttl", "60s", "--max-ttl", "60s"], &work)
        .spawn()
        .unwrap();
    let command = notes.lines("pid", 1).await.remove(0);
    let own = child.id().unwrap().to_string();
    send(&child, Signal::TSTP);
    eventually(|| async { state(&own) == Some('T') && state(&command) == Some('T') }).await;
    send(&child, Signal::CONT);
    eventually(|| async { state(&own) != Some('T') && state(&command) != Some('T') }).await;
    send(&child, Signal::TERM);
    assert_died_of(child, Signal::TERM).await;
}

/// `script` runs the command in the foreground of a new terminal.
#[tokio::test]
async fn a_job_in_a_terminal_reads_keyboard_input_and_gets_ctrl_c_once() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let notes = Notes::new();
    let log = notes.quoted("log");
    let work = format!(
        "trap 'echo interrupted >> {log}' INT; read line; echo \"$line\" >> {log}; {}; exit 6",
        notes.until_end()
    );
    std::fs::write(notes.path("work.sh"), work).unwrap();
    let program = env!("CARGO_BIN_EXE_redlock");
    let redlock = format!(
        "exec '{program}' run -r job -- sh {}",
        notes.quoted("work.sh")
    );
    let mut command = Command::new("script");
    command
        .args(["--quiet", "--return", "--command", &redlock, "/dev/null"])
        .kill_on_drop(true);
    command
        .env("REDLOCK_NODES", servers[0].url())
        .env("REDLOCK_RESTART_GUARD", "off");
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let mut keyboard = child.stdin.take().unwrap();
    keyboard.write_all(b"typed\n").await.unwrap();
    assert_eq!(notes.lines("log", 1).await, ["typed"]);
    keyboard.write_all(b"\x03").await.unwrap();
    notes.lines("log", 2).await;
    notes.end();
    assert_status(&ended(child).await, 6);
    assert_eq!(notes.lines("log", 2).await, ["typed", "interrupted"]);
    drop(keyboard);
}

#[tokio::test]
async fn sigint_ends_a_run_that_waits_for_unreachable_nodes() {
    let mut command =
        unconfigured_command(&["run", "-r", "job", "--wait", "forever", "--", "true"]);
    let child = command
        .env("REDLOCK_NODES", "redis://127.0.0.1:1")
        .spawn()
        .unwrap();
    let pid = child.id().unwrap().to_string();
    eventually(|| async { listens_for(&pid, Signal::INT) }).await;
    send(&child, Signal::INT);
    assert_died_of(child, Signal::INT).await;
}

async fn assert_died_of(child: Child, signal: Signal) {
    let output = ended(child).await;
    assert_eq!(output.status.signal(), Some(signal.as_raw()), "{output:?}");
}

/// Whether a process has blocked `signal`, in order to read it.
fn listens_for(pid: &str, signal: Signal) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let blocked = status.lines().find_map(|line| line.strip_prefix("SigBlk:"));
    let blocked = blocked
        .and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok())
        .unwrap_or(0);
    blocked & (1 << (signal.as_raw() - 1)) != 0
}
