//! Runs the program `stock` with settings of the test.

use std::ops::Deref;
use std::process::{Command, Output};
use std::time::Duration;

use rustix::process::Signal;
use tempfile::TempDir;
use testkit::{SilentHost, StockServer};

use crate::support::http::http_client;
use crate::support::service::Client;

/// The path of the program under test.
pub(crate) const STOCK: &str = env!("CARGO_BIN_EXE_stock");

/// A running `stock serve`, and a client without a token. The process is killed when dropped.
pub(crate) struct Service {
    server: StockServer,
    pub(crate) client: Client,
    /// Its working folder, unless the test owns the folder.
    _folder: Option<TempDir>,
}

impl Service {
    /// Starts the service in an empty folder.
    pub(crate) async fn start(settings: &[(&str, &str)]) -> Self {
        Self::in_new_folder(Command::new(STOCK), settings).await
    }

    /// The same for a service that knows this host name.
    pub(crate) async fn start_with_host(host: &SilentHost, settings: &[(&str, &str)]) -> Self {
        Self::in_new_folder(host.command(STOCK).into_std(), settings).await
    }

    /// The same after these commands of the shell, such as `ulimit`.
    pub(crate) async fn start_with_limits(limits: &str, settings: &[(&str, &str)]) -> Self {
        let mut shell = Command::new("/bin/sh");
        let script = format!("set -e; {limits}; exec \"$@\"");
        shell.args(["-c", &script, "sh", STOCK]);
        Self::in_new_folder(shell, settings).await
    }

    /// The same for a service whose working folder is a file system of this size, such as `2m`.
    /// Other processes reach that folder as `/proc/PID/cwd`.
    pub(crate) async fn start_on_disk(size: &str) -> Self {
        let mut shell = Command::new("/usr/bin/unshare");
        let script =
            format!(r#"mount -t tmpfs -o size={size} none "$PWD" && cd "$PWD" && exec "$@""#);
        shell.args(["--map-root-user", "--mount"]);
        shell.args(["/bin/sh", "-c", &script, "sh", STOCK]);
        Self::in_new_folder(shell, &[]).await
    }

    /// Starts the service in a folder of the test. By default, it does not drain after SIGTERM.
    pub(crate) async fn start_in(folder: &TempDir, settings: &[(&str, &str)]) -> Self {
        let mut command = StockServer::command(STOCK);
        command.current_dir(folder).env("STOCK_DRAIN", "0");
        Self::launch(command, settings, None).await
    }

    /// Starts the service in an empty folder, with a command that ends in `stock`.
    pub(crate) async fn in_new_folder(program: Command, settings: &[(&str, &str)]) -> Self {
        let folder = TempDir::new().unwrap();
        let mut command = StockServer::command_from(program);
        command.current_dir(&folder);
        Self::launch(command, settings, Some(folder)).await
    }

    async fn launch(
        mut command: Command,
        settings: &[(&str, &str)],
        folder: Option<TempDir>,
    ) -> Self {
        command.envs(settings.iter().copied());
        let server = StockServer::start(&mut command).await.unwrap();
        Self {
            client: Client::new(&server.url()),
            server,
            _folder: folder,
        }
    }

    pub(crate) fn signal(&self, signal: Signal) {
        self.server.signal(signal).unwrap();
    }

    /// Freezes the process, and waits until it has stopped.
    pub(crate) async fn pause(&self) {
        self.server.pause().await.unwrap();
    }

    /// Waits for its end, and returns the exit status.
    pub(crate) async fn ended(&self) -> Option<i32> {
        let status = self.server.ended(Duration::from_secs(30)).await;
        status.unwrap().code()
    }

    pub(crate) fn id(&self) -> u32 {
        self.server.id()
    }

    pub(crate) fn url(&self) -> &str {
        self.client.url()
    }

    /// Sends a `GET` on a new connection.
    pub(crate) async fn get(&self, path: &str) -> reqwest::Response {
        let request = http_client().get(format!("{}{path}", self.url()));
        request.send().await.unwrap()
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

impl Deref for Service {
    type Target = StockServer;

    fn deref(&self) -> &StockServer {
        &self.server
    }
}

/// Runs the program to its end.
pub(crate) async fn run(args: &[&str], settings: &[(&str, &str)]) -> Output {
    let mut command = tokio::process::Command::new(STOCK);
    command.args(args).env_clear().kill_on_drop(true);
    command
        .envs(settings.iter().copied())
        .output()
        .await
        .unwrap()
}
