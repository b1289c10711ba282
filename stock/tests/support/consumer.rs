//! A consumer of the change feed that restarts again and again, and continues with its cursor at a
//! random instance. It fails at any error status but 503, and so at 410.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use reqwest::{Method, StatusCode};
use serde_json::Value;
use testkit::eventually_within;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::support::service::Client;

/// The pause after a failure and between polls, which leaves the processors to the servers.
const PAUSE: Duration = Duration::from_millis(50);

/// How a consumer reads the feed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reading {
    Polls,
    LongPolls,
    Events,
}

/// The tally of a consumer.
#[derive(Debug, Default)]
pub(crate) struct Received {
    /// The number, variant and version of each change, in the order of their arrival.
    pub(crate) changes: Vec<[u64; 3]>,
    /// How many requests have failed without a status.
    pub(crate) broken_connections: usize,
    cursor: Option<String>,
}

pub(crate) struct Consumer {
    received: Arc<Mutex<Received>>,
    task: JoinHandle<()>,
}

impl Consumer {
    /// Starts with the oldest change.
    pub(crate) fn start(urls: Vec<String>, reading: Reading) -> Self {
        let received = Arc::<Mutex<Received>>::default();
        let kept = received.clone();
        let task = tokio::spawn(async move {
            loop {
                // Uses a new client each time, like a new process.
                let client = Client::new(&urls[rand::random_range(0..urls.len())]);
                match timeout(Duration::from_secs(5), read(&client, reading, &kept)).await {
                    Ok(Ok(())) if reading != Reading::Polls => continue,
                    Ok(Err(error)) => match error.status() {
                        Some(status) => assert_eq!(status, StatusCode::SERVICE_UNAVAILABLE),
                        None => kept.lock().unwrap().broken_connections += 1,
                    },
                    _ => {}
                }
                sleep(PAUSE).await;
            }
        });
        Self { received, task }
    }

    pub(crate) async fn until_received(&self, changes: usize, within: Duration) {
        eventually_within(within, async || {
            assert!(!self.task.is_finished(), "the consumer has failed");
            self.received.lock().unwrap().changes.len() >= changes
        })
        .await;
    }

    pub(crate) async fn end(self) -> Received {
        self.task.abort();
        assert!(self.task.await.unwrap_err().is_cancelled());
        std::mem::take(&mut *self.received.lock().unwrap())
    }
}

impl Received {
    /// The versions of a variant, in the order of their arrival.
    pub(crate) fn versions(&self, variant: u64) -> Vec<u64> {
        let changes = self.changes.iter().filter(|change| change[1] == variant);
        changes.map(|change| change[2]).collect()
    }

    /// Adds the changes of a response or an event, and moves the cursor.
    fn add(&mut self, text: &str) {
        let list: Value = serde_json::from_str(text).unwrap();
        for item in list["items"].as_array().unwrap() {
            let change = ["id", "variant_id", "version"].map(|name| item[name].as_u64().unwrap());
            self.changes.push(change);
        }
        self.cursor = Some(list["next_cursor"].as_str().unwrap().to_owned());
    }
}

/// Reads one response, or some events.
async fn read(client: &Client, reading: Reading, kept: &Mutex<Received>) -> reqwest::Result<()> {
    let after = kept.lock().unwrap().cursor.clone();
    let after = after.as_deref().unwrap_or("0");
    let get = |query: &str| client.ask(Method::GET, &format!("/v1/changes{query}"));
    let request = match reading {
        Reading::Polls => get(&format!("?after={after}")),
        Reading::LongPolls => get(&format!("?wait=1&after={after}")),
        Reading::Events => get("")
            .header("accept", "text/event-stream")
            .header("last-event-id", after),
    };
    let mut response = request.send().await?.error_for_status()?;
    if reading != Reading::Events {
        let text = response.text().await?;
        kept.lock().unwrap().add(&text);
        return Ok(());
    }
    let (mut text, mut left) = (String::new(), 5_i32);
    while left > 0
        && let Some(part) = response.chunk().await?
    {
        text.push_str(&String::from_utf8_lossy(&part));
        while let Some((event, rest)) = text.split_once("\n\n") {
            if let Some(data) = event.lines().find_map(|line| line.strip_prefix("data: ")) {
                kept.lock().unwrap().add(data);
                left -= 1;
            }
            text = rest.to_owned();
        }
    }
    Ok(())
}
