//! A real browser, in headless mode.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use axum::http::Method;
use hyper_util::client::legacy::connect::HttpConnector;
use serde_json::{Value, json};
use testkit::fantoccini::wd::WebDriverCompatibleCommand;
use testkit::fantoccini::{Client, ClientBuilder};
use testkit::{Port, Process};
use url::{ParseError, Url};

/// Chromium and its driver. Both end when this value is dropped.
pub(crate) struct Browser {
    pub(crate) page: Client,
    _driver: Process,
    _port: Port,
    _profile: tempfile::TempDir,
}

/// The messages on the console since the last call.
#[derive(Debug)]
struct ConsoleLog;

impl WebDriverCompatibleCommand for ConsoleLog {
    fn endpoint(&self, base: &Url, session: Option<&str>) -> Result<Url, ParseError> {
        base.join(&format!("session/{}/se/log", session.unwrap_or_default()))
    }

    fn method_and_body(&self, _: &Url) -> (Method, Option<String>) {
        (Method::POST, Some(json!({"type": "browser"}).to_string()))
    }
}

impl Browser {
    /// Opens a window of this size.
    pub(crate) async fn open(width: u32, height: u32) -> Self {
        let (port, profile) = (Port::draw().unwrap(), tempfile::TempDir::new().unwrap());
        let mut command = Command::new("chromedriver");
        command
            .arg(format!("--port={}", port.number()))
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        let driver = Process::spawn(&mut command).expect("chromium-driver is installed");
        let address = (Ipv4Addr::LOCALHOST, port.number());
        testkit::eventually(async || tokio::net::TcpStream::connect(address).await.is_ok()).await;
        let arguments = [
            "--headless=new".to_owned(),
            // As root and in containers, the sandbox does not work.
            "--no-sandbox".to_owned(),
            // The browser ends when this pipe to its driver closes. With a port, it would outlive
            // a failed test.
            "--remote-debugging-pipe".to_owned(),
            "--disable-dev-shm-usage".to_owned(),
            "--disable-gpu".to_owned(),
            "--hide-scrollbars".to_owned(),
            format!("--window-size={width},{height}"),
            format!("--user-data-dir={}", profile.path().display()),
        ];
        let capabilities = json!({
            "goog:chromeOptions": {
                "args": arguments,
                // Windows cannot be as narrow as a phone, but emulated devices can.
                "mobileEmulation": {"deviceMetrics": {"width": width, "height": height, "pixelRatio": 1.0, "mobile": width < 600}},
            },
            "goog:loggingPrefs": {"browser": "ALL"},
        });
        let mut builder = ClientBuilder::new(HttpConnector::new());
        builder.capabilities(capabilities.as_object().unwrap().clone());
        let page = builder
            .connect(&format!("http://127.0.0.1:{}", port.number()))
            .await
            .unwrap();
        Self {
            page,
            _driver: driver,
            _port: port,
            _profile: profile,
        }
    }

    /// Runs a script. Returns its result.
    pub(crate) async fn run(&self, script: &str) -> Value {
        self.page.execute(script, Vec::new()).await.unwrap()
    }

    /// Waits until this expression is true on the page, for `within` at most.
    pub(crate) async fn until_true(&self, within: Duration, expression: &str) {
        let script = format!("return Boolean({expression})");
        let is_so = async || self.run(&script).await == Value::Bool(true);
        let waited = tokio::time::timeout(within, async {
            while !is_so().await {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        });
        assert!(
            waited.await.is_ok(),
            "not within {within:?}: {expression}\nthe console has: {:#?}",
            self.console_problems().await
        );
    }

    /// Errors and warnings on the console.
    pub(crate) async fn console_problems(&self) -> Vec<String> {
        let log = self.page.issue_cmd(ConsoleLog).await.unwrap();
        let entries = log.as_array().cloned().unwrap_or_default();
        let is_bad = |entry: &&Value| entry["level"] == "SEVERE" || entry["level"] == "WARNING";
        entries
            .iter()
            .filter(is_bad)
            .map(|entry| entry["message"].to_string())
            .collect()
    }

    /// Saves a screenshot.
    pub(crate) async fn save_screenshot(&self, name: &str) {
        let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("control-room");
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(
            folder.join(format!("{name}.png")),
            self.page.screenshot().await.unwrap(),
        )
        .unwrap();
    }

    /// Closes the browser. Ending the driver would only kill it.
    pub(crate) async fn close(self) {
        self.page.close().await.unwrap();
    }
}
