//! The change feed: long backlogs, long polls and event streams.

use std::time::{Duration, Instant};

use reqwest::Method;
use serde_json::json;

use crate::support::changes::{add, after, changes};
use crate::support::own_process::own_process;
use crate::support::service::{Client, Running};

/// Consumers share reads of the log. Each of them still gets all changes after its own cursor.
#[tokio::test(flavor = "multi_thread")]
async fn the_feed_pages_a_long_backlog_without_gaps_or_duplicates() {
    let running = Running::start().await;
    running.client.make(1, 5).await;
    let add = json!({"variant_id": 1, "warehouse_id": 0, "operation": "add", "quantity": 1});
    for _ in 0..3 {
        running
            .client
            .post("/v1/operations", json!({"operations": vec![&add; 700]}))
            .await
            .ok();
    }
    let consumers = (0..12).map(async |number| {
        let first = [0, 500, 2_050][number % 3];
        let (mut path, mut versions) = (format!("/v1/changes?after={first}"), Vec::new());
        loop {
            let list = running.client.get(&path).await.ok();
            let new = changes(&list);
            assert!(new.len() <= 1_000, "{} changes in one answer", new.len());
            if new.is_empty() {
                break;
            }
            versions.extend(new.into_iter().map(|(_, version)| version));
            path = after(&list);
        }
        let count = versions.len();
        assert!(
            versions.into_iter().eq(first..=2_100),
            "{count} changes after {first}: some are missing or come twice"
        );
    });
    futures_util::future::join_all(consumers).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_poll_of_the_feed_returns_when_the_next_change_happens() {
    own_process!();
    let running = Running::start().await;
    let client = running.client.clone();
    client.make(1, 5).await;
    let path = after(&client.get("/v1/changes").await.ok());

    let waiting = tokio::spawn(async move { client.get(&format!("{path}&wait=60")).await.ok() });
    running.client.until_in_flight(1).await;
    add(&running.client, 1).await;
    // The limit is below the 60 s after which the wait ends by itself.
    let list = tokio::time::timeout(Duration::from_secs(40), waiting)
        .await
        .expect("a change ends the wait")
        .unwrap();
    assert_eq!(changes(&list), [(1, 1)]);
}

/// Reads server-sent events until there are `count` changes. Returns them, and the id of the last
/// event.
async fn events(client: &Client, cursor: Option<&str>, count: usize) -> (Vec<(u64, u64)>, String) {
    let mut request = client
        .ask(Method::GET, "/v1/changes")
        .header("accept", "text/event-stream");
    if let Some(cursor) = cursor {
        request = request.header("last-event-id", cursor);
    }
    let mut stream = request.send().await.unwrap();
    assert_eq!(stream.headers()["content-type"], "text/event-stream");
    let (mut text, mut found, mut id) = (String::new(), Vec::new(), String::new());
    let reading = async {
        while found.len() < count || id.is_empty() {
            text.push_str(&String::from_utf8_lossy(
                &stream.chunk().await.unwrap().expect("events have no end"),
            ));
            while let Some((event, rest)) = text.split_once("\n\n") {
                let field = |name: &str| event.lines().find_map(|line| line.strip_prefix(name));
                if let Some(data) = field("data: ") {
                    found.extend(changes(&serde_json::from_str(data).unwrap()));
                    id = field("id: ").expect("each event has an id").to_owned();
                }
                text = rest.to_owned();
            }
        }
    };
    // The limit is below the minute after which the stream reads the log by itself.
    tokio::time::timeout(Duration::from_secs(40), reading)
        .await
        .expect("each change is an event");
    (found, id)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_feeds_event_stream_resumes_after_last_event_id() {
    own_process!();
    let mut running = Running::start().await;
    let client = running.client.clone();
    client.make(1, 5).await;
    let (found, newest) = events(&client, None, 0).await;
    assert_eq!(found, []);
    add(&client, 1).await;
    let (found, id) = events(&client, Some(&newest), 1).await;
    assert_eq!(found, [(1, 1)]);
    let later = tokio::spawn(async move { events(&client, Some(&id), 2).await.0 });
    running.client.until_in_flight(0).await;
    add(&running.client, 1).await;
    add(&running.client, 1).await;
    assert_eq!(later.await.unwrap(), [(1, 2), (1, 3)]);

    let request = running
        .client
        .ask(Method::GET, "/v1/changes")
        .header("accept", "text/event-stream");
    let mut open = request.send().await.unwrap();
    assert!(
        running.service.take().unwrap().close().await,
        "consumers do not hold up the end"
    );
    while open.chunk().await.unwrap().is_some() {}
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_poll_of_the_feed_without_changes_waits_for_the_requested_time() {
    let running = Running::start().await;
    let client = &running.client;
    client.make(1, 5).await;
    let path = after(&client.get("/v1/changes").await.ok());
    let began = Instant::now();
    assert_eq!(
        changes(&client.get(&format!("{path}&wait=1")).await.ok()),
        []
    );
    assert!(
        began.elapsed() > Duration::from_millis(800),
        "it waited for a second: {:?}",
        began.elapsed()
    );
}
