//! A running `stock serve`, and its HTTP client.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use serde_json::{Map, Value, json};
use testkit::{PATIENCE, StockServer};

use super::TOKEN;

/// The headers that are a part of an answer.
const HEADERS: [&str; 3] = ["content-type", "stock-request-id", "stock-replayed"];

/// A running `stock serve`. It is killed when it is dropped.
#[derive(Debug)]
pub struct Instance {
    pub(super) server: StockServer,
    pub(super) client: reqwest::Client,
}

impl Instance {
    /// Sends a request with `method`, `path`, and perhaps `headers` and `body`. The answer has
    /// `status`, `headers` and `body`. The body of a stream is its first event.
    pub async fn ask(&self, request: &Value) -> anyhow::Result<Value> {
        let text = |name| request[name].as_str().context(name);
        let url = self.server.url() + text("path")?;
        let mut call = self.client.request(text("method")?.parse()?, url);
        if request["headers"].get("Authorization").is_none() {
            call = call.bearer_auth(TOKEN);
        }
        for (name, value) in request["headers"].as_object().into_iter().flatten() {
            call = call.header(name, value.as_str().context("a header is no text")?);
        }
        if let Some(body) = request.get("body") {
            call = call.json(body);
        }
        let response = call.send().await?;
        let mut headers = Map::new();
        for name in HEADERS {
            if let Some(value) = response.headers().get(name) {
                headers.insert(name.to_owned(), value.to_str()?.into());
            }
        }
        let status = response.status().as_u16();
        let body = match headers.get("content-type") {
            Some(kind) if kind == "text/event-stream" => first_event(response).await?,
            _ => parse(&response.text().await?),
        };
        Ok(json!({"status": status, "headers": headers, "body": body}))
    }

    /// Sends a `GET`.
    pub async fn get(&self, path: &str) -> anyhow::Result<Value> {
        self.ask(&json!({"method": "GET", "path": path})).await
    }

    /// Repeats a request for `/readyz` until the status is `ready`, or [`PATIENCE`] is over.
    /// Returns the last answer. The probe has time limits, which a busy machine can exceed.
    pub(crate) async fn ask_until_ready(&self, request: &Value) -> anyhow::Result<Value> {
        let started = Instant::now();
        loop {
            let answer = self.ask(request).await?;
            if answer["body"]["status"] == "ready" || started.elapsed() > PATIENCE {
                return Ok(answer);
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Sends a request that must succeed, and returns the body of its answer.
    pub async fn expect(&self, request: &Value) -> anyhow::Result<Value> {
        let mut answer = self.ask(request).await?;
        let is_done = answer["status"] == 200 || answer["status"] == 201;
        ensure!(is_done, "{request} was refused: {answer}");
        Ok(answer["body"].take())
    }
}

/// Reads server-sent events until one has data, and returns its fields.
async fn first_event(mut response: reqwest::Response) -> anyhow::Result<Value> {
    let mut received = Vec::new();
    loop {
        received.extend(response.chunk().await?.context("the stream has no event")?);
        let text = String::from_utf8_lossy(&received);
        let mut events = text.split_inclusive("\n\n");
        if let Some(event) = events.find(|it| it.ends_with("\n\n") && it.contains("data:")) {
            let fields = event.lines().filter_map(|line| line.split_once(':'));
            return Ok(fields.map(|(name, it)| (name, parse(it.trim()))).collect());
        }
    }
}

/// JSON, or else the text itself.
fn parse(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|_| text.into())
}
