//! A consumer of the change feed that restarts again and again, and continues with its cursor at a
//! random instance.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::Value;
use testkit::eventually;
use tokio::task::JoinHandle;

use crate::support::http::http_client;

/// Number, variant and version of a change.
pub(crate) type Change = [u64; 3];

pub(crate) struct Consumer {
    received: Arc<Mutex<Vec<Change>>>,
    task: JoinHandle<()>,
}

impl Consumer {
    /// Starts with the oldest change. Uses long polls or events.
    pub(crate) fn start(urls: Vec<String>, by_events: bool) -> Self {
        let received = Arc::<Mutex<Vec<Change>>>::default();
        let kept = received.clone();
        let task = tokio::spawn(async move {
            let mut cursor = "0".to_owned();
            loop {
                // Uses a new client each time, like a new process.
                let url = &urls[rand::random_range(0..urls.len())];
                let read = read(url, &mut cursor, by_events, &kept);
                if !matches!(
                    tokio::time::timeout(Duration::from_secs(5), read).await,
                    Ok(Ok(()))
                ) {
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
            }
        });
        Self { received, task }
    }

    pub(crate) async fn until_received(&self, changes: usize) {
        eventually(Duration::from_secs(100), async || {
            self.received.lock().unwrap().len() >= changes
        })
        .await;
    }

    /// Stops the consumer. Returns all changes that it has received, in order.
    pub(crate) async fn end(self) -> Vec<Change> {
        self.task.abort();
        let _ = self.task.await;
        std::mem::take(&mut *self.received.lock().unwrap())
    }
}

/// Reads one answer, or some events.
async fn read(
    url: &str,
    cursor: &mut String,
    by_events: bool,
    kept: &Mutex<Vec<Change>>,
) -> reqwest::Result<()> {
    let after = cursor.clone();
    let mut keep = |text: &str| {
        let list: Value = serde_json::from_str(text).unwrap();
        let number = |item: &Value, field: &str| item[field].as_u64().unwrap();
        let change =
            |item: &Value| ["id", "variant_id", "version"].map(|field| number(item, field));
        kept.lock()
            .unwrap()
            .extend(list["items"].as_array().unwrap().iter().map(change));
        *cursor = list["next_cursor"].as_str().unwrap().to_owned();
    };
    let http = http_client();
    if !by_events {
        let answer = http
            .get(format!("{url}/v1/changes?wait=1&after={after}"))
            .send()
            .await?
            .error_for_status()?;
        keep(&answer.text().await?);
        return Ok(());
    }
    let request = http
        .get(format!("{url}/v1/changes"))
        .header("accept", "text/event-stream");
    let mut events = request
        .header("last-event-id", after)
        .send()
        .await?
        .error_for_status()?;
    let (mut text, mut left) = (String::new(), 5_i32);
    while left > 0
        && let Some(part) = events.chunk().await?
    {
        text.push_str(&String::from_utf8_lossy(&part));
        while let Some((event, rest)) = text.split_once("\n\n") {
            if let Some(data) = event.lines().find_map(|line| line.strip_prefix("data: ")) {
                keep(data);
                left -= 1;
            }
            text = rest.to_owned();
        }
    }
    Ok(())
}
