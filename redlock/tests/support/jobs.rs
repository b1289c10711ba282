//! Jobs for `redlock run` that write what they do into a log, and ways to start them.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use testkit::eventually;
use tokio::io::AsyncWriteExt as _;
use tokio::process::{Child, Command};

use crate::support::SECOND;
use crate::support::cli::{Notes, assert_status, output, state};

/// `work TENTHS` works until it gets a signal. It then needs that many tenths of a second to
/// finish, and dies of the signal. The file `end` ends it at any time, and so does the end of its
/// folder.
const WORK: &str = r#"#!/bin/sh
goes_on() { [ -e work ] && [ ! -e end ]; }
for name in HUP INT QUIT TERM ALRM USR1 USR2; do trap "got=$name" $name; done
echo $$ > work.pid
echo started >> log
while [ -z "$got" ] && goes_on; do sleep 1; done
[ -z "$got" ] || echo "got $got" >> log
left=$1
while [ $((left -= 1)) -ge 0 ] && goes_on; do sleep 0.1; done
echo finished >> log
[ -z "$got" ] || { trap - $got; kill -s $got $$; }
"#;

/// A script that calls `work` without `exec`.
const SCRIPT: &str = "#!/bin/sh\n./work \"$@\"\necho script goes on >> log\n";

/// `locked ARGS` is `redlock run job ARGS`, and notes its process. The node timeout is long,
/// because tests share the processor.
const LOCKED: &str = r#"#!/bin/sh
ulimit -c 0
echo $$ > redlock.pid
exec redlock run job --node-timeout 5s "$@"
"#;

/// A folder with the programs `work`, `script` and `locked`.
pub(crate) struct Jobs {
    pub(crate) notes: Notes,
    url: String,
    /// The key prefix, so that many tests can share a server.
    prefix: String,
    restart_guard: &'static str,
}

impl Jobs {
    /// Jobs whose lock is on the node at `url`.
    pub(crate) fn new(url: &str) -> Self {
        let notes = Notes::new();
        let prefix = notes.path("").display().to_string();
        let url = url.to_owned();
        let jobs = Self {
            notes,
            url,
            prefix,
            restart_guard: "off",
        };
        jobs.write("work", WORK);
        jobs.write("script", SCRIPT);
        let options = format!("--key-prefix '{}' \"$@\"", jobs.prefix);
        jobs.write("locked", &LOCKED.replace("\"$@\"", &options));
        jobs
    }

    /// The same with the default restart guard.
    pub(crate) fn guarded(url: &str) -> Self {
        Self {
            restart_guard: "max-ttl",
            ..Self::new(url)
        }
    }

    /// The key of the lock.
    pub(crate) fn key(&self) -> String {
        format!("{}job", self.prefix)
    }

    /// Adds an executable file.
    pub(crate) fn write(&self, name: &str, text: &str) {
        // A file that this process has open cannot be run while another test is starting a program.
        let mut writer = std::process::Command::new("sh");
        writer.args(["-c", "printf %s \"$1\" > \"$0\""]);
        let path = self.notes.path(name);
        assert!(writer.arg(&path).arg(text).status().unwrap().success());
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Runs a simple command in a new session without a terminal, as cron or a service manager
    /// does.
    pub(crate) fn detached(&self, line: &str) -> Command {
        self.command(&["setsid", "sh", "-c", &format!("exec {line}")])
    }

    /// Runs a command line in a new pseudo-terminal. Its standard input is the keyboard.
    pub(crate) fn in_terminal(&self, line: &str) -> Command {
        let mut command = self.command(&["script", "--quiet", "--return", "--flush", "-c", line]);
        command.arg("screen").stdin(Stdio::piped());
        command.stdout(Stdio::null());
        command
    }

    fn command(&self, words: &[&str]) -> Command {
        let programs = Path::new(env!("CARGO_BIN_EXE_redlock")).parent().unwrap();
        let path = format!("{}:{}", programs.display(), std::env::var("PATH").unwrap());
        let mut command = Command::new("env");
        command
            .arg("--default-signal")
            .args(words)
            .current_dir(self.notes.path(""))
            .envs([("PATH", &*path), ("SHELL", "/bin/sh"), ("TERM", "dumb")])
            .envs([
                ("REDLOCK_NODES", &*self.url),
                ("REDLOCK_RESTART_GUARD", self.restart_guard),
            ])
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true);
        command
    }

    /// A second client of the node at `url`, whose job writes `second job` into the log.
    pub(crate) fn second(&self, url: &str, wait: &str) -> Command {
        let mut command = self.command(&["redlock", "run", "job", "--node-timeout", "5s"]);
        command
            .args(["--key-prefix", &self.prefix, "--nodes", url, "--wait", wait])
            .args(["--", "sh", "-c", "echo second job >> log"]);
        command
    }

    /// Runs the second job as soon as the lock allows. Returns the log when the first job is over
    /// too.
    pub(crate) async fn log_with_second(&self, url: &str) -> Vec<String> {
        assert_status(&output(self.second(url, "50s")).await, 0);
        // A job that is still there continues, and writes its last line now.
        self.notes.end();
        let work = self.pid("work").await;
        let _ = kill_process(Pid::from_raw(work.parse().unwrap()).unwrap(), Signal::CONT);
        self.until_state("work", None).await;
        self.log()
    }

    pub(crate) fn log(&self) -> Vec<String> {
        self.notes.read("log").lines().map(str::to_owned).collect()
    }

    /// Waits until the log has this line.
    pub(crate) async fn until(&self, line: &str) {
        let is_there = async || self.log().iter().any(|logged| logged == line);
        self.wait_for(line, is_there).await;
    }

    /// Returns the process id in `NAME.pid`.
    pub(crate) async fn pid(&self, name: &str) -> String {
        self.notes.lines(&format!("{name}.pid"), 1).await.remove(0)
    }

    /// Waits until the process in `NAME.pid` has this state. `None` is its end.
    pub(crate) async fn until_state(&self, name: &str, wanted: Option<char>) {
        let pid = self.pid(name).await;
        let what = format!("{name} in state {wanted:?}");
        self.wait_for(&what, async || state(&pid) == wanted).await;
    }

    /// Waits until the process in `NAME.pid` is stopped.
    pub(crate) async fn until_stopped(&self, name: &str) {
        let pid = self.pid(name).await;
        let what = format!("{name} stopped");
        self.wait_for(&what, async || is_stopped(&pid)).await;
    }

    async fn wait_for(&self, what: &str, condition: impl AsyncFn() -> bool) {
        let waiting = tokio::time::timeout(40 * SECOND, eventually(|| condition()));
        let is_met = waiting.await.is_ok();
        let screen = self.notes.read("screen");
        assert!(is_met, "no `{what}`; log: {:?}\n{screen}", self.log());
    }
}

/// An interactive `bash` in a pseudo-terminal.
pub(crate) struct Shell<'a> {
    jobs: &'a Jobs,
    terminal: Child,
    prompts: usize,
}

impl<'a> Shell<'a> {
    pub(crate) async fn start(jobs: &'a Jobs) -> Self {
        let mut command = jobs.in_terminal("exec bash --norc --noediting -i");
        command.env("PROMPT_COMMAND", "echo $? >> prompts");
        let mut shell = Self {
            jobs,
            terminal: command.env("HISTFILE", "/dev/null").spawn().unwrap(),
            prompts: 0,
        };
        shell.prompt().await;
        shell
    }

    pub(crate) async fn press(&mut self, keys: &str) {
        let keyboard = self.terminal.stdin.as_mut().unwrap();
        keyboard.write_all(keys.as_bytes()).await.unwrap();
    }

    /// Waits for the next prompt, and returns the status of the command before it.
    pub(crate) async fn prompt(&mut self) -> u8 {
        let (jobs, next) = (self.jobs, self.prompts);
        let status = || {
            Some(
                jobs.notes
                    .read("prompts")
                    .lines()
                    .nth(next)?
                    .parse()
                    .unwrap(),
            )
        };
        jobs.wait_for("prompt", async || status().is_some()).await;
        self.prompts += 1;
        status().unwrap()
    }
}

/// A failed test shows what its terminal did.
impl Drop for Shell<'_> {
    fn drop(&mut self) {
        println!("{}", self.jobs.notes.read("screen"));
    }
}

/// Whether a process is stopped, or will be before it runs again.
pub(crate) fn is_stopped(pid: &str) -> bool {
    // In `vfork`, a shell waits for its stopped child, and its own SIGSTOP stays pending.
    has_pending_stop(pid) || state(pid) == Some('T')
}

fn has_pending_stop(pid: &str) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("ShdPnd:"));
    let mask = mask.map_or(0, |mask| u64::from_str_radix(mask.trim(), 16).unwrap());
    mask & (1 << (Signal::STOP.as_raw() - 1)) != 0
}

/// Sends the signal with this name to a process, or to the group `-ID`.
pub(crate) async fn kill(signal: &str, target: &str) {
    let mut command = Command::new("bash");
    command.args(["-c", "kill -s \"$0\" -- \"$1\"", signal, target]);
    assert_status(&output(command).await, 0);
}
