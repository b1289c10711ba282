//! Runs the program `stock` with settings of the test.

use std::process::{Output, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use testkit::SilentHost;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};

use crate::support::http::http_client;

/// The path of the program under test.
pub(crate) const STOCK: &str = env!("CARGO_BIN_EXE_stock");

/// A running `stock serve`. It is killed when dropped.
pub(crate) struct Service {
    child: Child,
    _folder: TempDir,
    url: String,
    said: Arc<Mutex<String>>,
}

impl Service {
    pub(crate) async fn start(settings: &[(&str, &str)]) -> Self {
        Self::launch(Command::new(STOCK), settings).await
    }

    /// The same for a service that knows this host name.
    pub(crate) async fn start_with_host(host: &SilentHost, settings: &[(&str, &str)]) -> Self {
        Self::launch(host.command(STOCK), settings).await
    }

    /// The same after these `ulimit` commands of the shell.
    pub(crate) async fn start_with_limits(limits: &str, settings: &[(&str, &str)]) -> Self {
        let mut shell = Command::new("/bin/sh");
        let script = format!("set -e; {limits}; exec \"$@\"");
        shell.args(["-c", &script, "sh", STOCK]);
        Self::launch(shell, settings).await
    }

    async fn launch(program: Command, settings: &[(&str, &str)]) -> Self {
        let folder = TempDir::new().unwrap();
        let mut command = prepared(program, &["serve", "--bind", "127.0.0.1:0"], settings);
        command
            .current_dir(&folder)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let said = Arc::new(Mutex::new(String::new()));
        let (mut errors, kept) = (
            BufReader::new(child.stderr.take().unwrap()).lines(),
            said.clone(),
        );
        tokio::spawn(async move {
            while let Ok(Some(line)) = errors.next_line().await {
                kept.lock().unwrap().push_str(&format!("{line}\n"));
            }
        });
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let line = tokio::time::timeout(Duration::from_secs(30), lines.next_line())
            .await
            .unwrap()
            .unwrap();
        let line = line.unwrap_or_else(|| panic!("it has ended: {}", said.lock().unwrap()));
        let url = line
            .strip_prefix("listening on ")
            .unwrap_or_else(|| panic!("{line}"))
            .to_owned();
        Self {
            child,
            _folder: folder,
            url,
            said,
        }
    }

    /// Its log so far.
    pub(crate) fn said(&self) -> String {
        self.said.lock().unwrap().clone()
    }

    /// Begins a graceful shutdown.
    pub(crate) fn terminate(&self) {
        self.signal(Signal::TERM);
    }

    pub(crate) fn signal(&self, signal: Signal) {
        let id = i32::try_from(self.child.id().unwrap()).unwrap();
        kill_process(Pid::from_raw(id).unwrap(), signal).unwrap();
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    pub(crate) async fn get(&self, path: &str) -> reqwest::Response {
        http_client()
            .get(format!("{}{path}", self.url))
            .send()
            .await
            .unwrap()
    }

    /// Sends a JSON body.
    pub(crate) async fn post(&self, path: &str, body: &serde_json::Value) -> reqwest::Response {
        http_client()
            .post(format!("{}{path}", self.url))
            .json(body)
            .send()
            .await
            .unwrap()
    }

    /// One of its metrics. Zero if it was never reported.
    pub(crate) async fn figure(&self, name: &str) -> f64 {
        let figures = self.get("/metrics").await.text().await.unwrap();
        let value = figures
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        value.map_or(0.0, |value| value.parse().unwrap())
    }
}

/// Runs the program to its end.
pub(crate) async fn run(args: &[&str], settings: &[(&str, &str)]) -> Output {
    prepared(Command::new(STOCK), args, settings)
        .output()
        .await
        .unwrap()
}

fn prepared(mut program: Command, args: &[&str], settings: &[(&str, &str)]) -> Command {
    program
        .args(args)
        .env_clear()
        .envs(settings.iter().copied())
        .kill_on_drop(true);
    program
}
