//! A real browser, in headless mode.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use reqwest::Method;
use serde_json::{Value, json};
use testkit::{Port, Process};

use super::http::http_client;

/// The name under which WebDriver returns an element's id.
const ELEMENT: &str = "element-6066-11e4-a52e-4f735466cecf";

/// Chromium and its driver. Both end when this value is dropped.
pub(crate) struct Browser {
    http: reqwest::Client,
    /// The URL of the WebDriver session.
    session: String,
    _driver: Process,
    _port: Port,
    _profile: tempfile::TempDir,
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
        let mut browser = Self {
            http: http_client(),
            session: format!("http://127.0.0.1:{}/session", port.number()),
            _driver: driver,
            _port: port,
            _profile: profile,
        };
        let request = json!({"capabilities": {"alwaysMatch": capabilities}});
        let opened = browser.post("", request).await;
        browser.session += &format!("/{}", opened["sessionId"].as_str().unwrap());
        browser
    }

    async fn post(&self, path: &str, body: Value) -> Value {
        self.command(Method::POST, path, Some(body)).await
    }

    /// Sends a WebDriver command, which must succeed. Returns its value.
    async fn command(&self, method: Method, path: &str, body: Option<Value>) -> Value {
        let mut request = self.http.request(method, format!("{}{path}", self.session));
        if let Some(body) = body {
            request = request.json(&body);
        }
        let response = request.send().await.unwrap();
        let status = response.status();
        let mut body: Value = response.json().await.unwrap();
        assert!(status.is_success(), "{path}: {body}");
        body["value"].take()
    }

    /// Loads a page.
    pub(crate) async fn goto(&self, url: &str) {
        self.post("/url", json!({"url": url})).await;
    }

    pub(crate) async fn refresh(&self) {
        self.post("/refresh", json!({})).await;
    }

    /// Runs a script. Returns its result.
    pub(crate) async fn run(&self, script: &str) -> Value {
        self.post("/execute/sync", json!({"script": script, "args": []}))
            .await
    }

    /// Types into the element that has the focus.
    pub(crate) async fn press(&self, keys: &str) {
        let element = self.element("document.activeElement").await;
        self.post(&format!("{element}/value"), json!({"text": keys}))
            .await;
    }

    /// Empties the field with this id, and types into it.
    pub(crate) async fn fill(&self, id: &str, keys: &str) {
        let element = self
            .element(&format!("document.getElementById('{id}')"))
            .await;
        self.post(&format!("{element}/clear"), json!({})).await;
        self.post(&format!("{element}/value"), json!({"text": keys}))
            .await;
    }

    /// Returns the path of the element that this expression finds.
    async fn element(&self, expression: &str) -> String {
        let found = self.run(&format!("return {expression}")).await;
        format!("/element/{}", found[ELEMENT].as_str().expect(expression))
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
        let log = self.post("/se/log", json!({"type": "browser"})).await;
        let entries = log.as_array().cloned().unwrap_or_default();
        let is_bad = |entry: &&Value| entry["level"] == "SEVERE" || entry["level"] == "WARNING";
        entries
            .iter()
            .filter(is_bad)
            .map(|entry| entry["message"].to_string())
            .collect()
    }

    /// Returns the page as a PNG file.
    pub(crate) async fn screenshot(&self) -> Vec<u8> {
        let encoded = self.command(Method::GET, "/screenshot", None).await;
        BASE64_STANDARD.decode(encoded.as_str().unwrap()).unwrap()
    }

    /// Saves a screenshot.
    pub(crate) async fn save_screenshot(&self, name: &str) {
        let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("control-room");
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join(format!("{name}.png")), self.screenshot().await).unwrap();
    }

    /// Closes the browser. Ending the driver would only kill it.
    pub(crate) async fn close(self) {
        self.command(Method::DELETE, "", None).await;
    }
}
