//! Starts the command, and observes it.

use std::path::PathBuf;
use std::process::{Output, Stdio};

use redlock::{Redlock, RestartGuard};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use testkit::{PATIENCE, RedisServer, eventually};
use tokio::process::{Child, Command};

use crate::support::NODE_TIMEOUT;

/// Runs the command with `--json`, checks its exit status, and parses its output.
pub(crate) async fn json(servers: &[RedisServer], args: &[&str], status: i32) -> Value {
    let output = output(redlock(servers, &[args, &["--json"]].concat())).await;
    assert_status(&output, status);
    serde_json::from_str(&stdout(&output)).unwrap()
}

/// The command with `servers`. They have just started and hold no lock, so the restart guard is
/// off.
pub(crate) fn redlock(servers: &[RedisServer], args: &[&str]) -> Command {
    let mut command = with_node_timeout(args);
    let urls: Vec<_> = servers.iter().map(RedisServer::url).collect();
    command
        .env("REDLOCK_NODES", urls.join(","))
        .env("REDLOCK_RESTART_GUARD", "off");
    command
}

/// The command with [`NODE_TIMEOUT`], unless `args` set a node timeout.
pub(crate) fn with_node_timeout(args: &[&str]) -> Command {
    if args.contains(&"--node-timeout") {
        return unconfigured_command(args);
    }
    let (verb, rest) = args.split_at(1);
    let timeout = format!("{}s", NODE_TIMEOUT.as_secs());
    unconfigured_command(&[verb, &["--node-timeout", timeout.as_str()], rest].concat())
}

/// The command without any settings.
pub(crate) fn unconfigured_command(args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_redlock"));
    command
        .args(args)
        .env_remove("REDLOCK_NODES")
        .env_remove("REDLOCK_KEY_PREFIX")
        .env_remove("REDLOCK_IGNORE_LOST_KEYS")
        .env_remove("REDLOCK_MAX_TTL")
        .env_remove("REDLOCK_RESTART_GUARD");
    command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    command
}

/// `redlock run` of a shell script under the lock on `job`.
pub(crate) fn script(servers: &[RedisServer], options: &[&str], script: &str) -> Command {
    let mut args = vec!["run", "--resource", "job"];
    args.extend(options);
    args.extend(["--", "sh", "-c", script]);
    redlock(servers, &args)
}

pub(crate) async fn output(mut command: Command) -> Output {
    tokio::time::timeout(PATIENCE, command.output())
        .await
        .expect("it ends within a minute")
        .unwrap()
}

pub(crate) async fn ended(child: Child) -> Output {
    tokio::time::timeout(PATIENCE, child.wait_with_output())
        .await
        .expect("it ends within a minute")
        .unwrap()
}

pub(crate) fn stdout(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).unwrap()
}

pub(crate) fn stderr(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

/// Checks the exit status. Otherwise shows all output.
#[track_caller]
pub(crate) fn assert_status(output: &Output, status: i32) {
    assert_eq!(
        output.status.code(),
        Some(status),
        "{}{}",
        stdout(output),
        stderr(output)
    );
}

/// A lock manager on the same servers.
pub(crate) fn manager(servers: &[RedisServer]) -> Redlock {
    let builder = Redlock::builder().nodes(servers.iter().map(RedisServer::url));
    builder
        .node_timeout(NODE_TIMEOUT)
        .restart_guard(RestartGuard::Off)
        .build()
        .unwrap()
}

/// A folder in which a script writes files for the test.
pub(crate) struct Notes(tempfile::TempDir);

impl Notes {
    pub(crate) fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// The quoted path of a file, for a script.
    pub(crate) fn quoted(&self, name: &str) -> String {
        format!("'{}'", self.path(name).display())
    }

    /// A shell loop that waits for [`Self::end`]. It also ends with this folder, so a failed test
    /// leaves no process.
    pub(crate) fn until_end(&self) -> String {
        format!(
            "while [ -d {} ] && [ ! -e {} ]; do sleep 0.02; done",
            self.quoted(""),
            self.quoted("end")
        )
    }

    /// Ends the loop of [`Self::until_end`].
    pub(crate) fn end(&self) {
        std::fs::write(self.path("end"), "").unwrap();
    }

    pub(crate) fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap_or_default()
    }

    /// Waits until the file has this many lines.
    pub(crate) async fn lines(&self, name: &str, count: usize) -> Vec<String> {
        eventually(|| async { self.read(name).lines().count() >= count }).await;
        self.read(name).lines().map(str::to_owned).collect()
    }
}

/// The state letter of a process in `/proc`. `None` if it has ended or is a zombie.
pub(crate) fn state(pid: &str) -> Option<char> {
    let stat = std::fs::read(format!("/proc/{pid}/stat")).ok()?;
    let stat = String::from_utf8_lossy(&stat);
    let state = stat.rsplit_once(')')?.1.trim_start().chars().next()?;
    (state != 'Z').then_some(state)
}

/// Sends a signal to a child process.
pub(crate) fn send(child: &Child, signal: Signal) {
    let pid = i32::try_from(child.id().unwrap()).unwrap();
    kill_process(Pid::from_raw(pid).unwrap(), signal).unwrap();
}
