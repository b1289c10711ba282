//! Consumers of the change feed, which measure how soon a change reaches them.
//!
//! The id of each request ends with the time at which it was sent.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::ensure;
use serde::Deserialize;
use stock::RequestId;
use testkit::measure::Times;
use tokio::task::JoinSet;

use crate::connection::Connection;
use crate::request;
use crate::tally::Tally;

const CONSUMERS: usize = 3;

/// Consumers that follow the feed of one instance.
pub(crate) struct Consumers {
    address: SocketAddr,
    tasks: JoinSet<anyhow::Result<Times>>,
}

#[derive(Deserialize)]
struct ChangeList {
    items: Vec<Change>,
    next_cursor: String,
}

#[derive(Deserialize)]
struct Change {
    request_id: String,
}

/// A request whose id has the microseconds since the `start` of the measurement. In the warm-up it
/// has no time.
pub(crate) fn timed_lock(variant: u64, start: Instant) -> String {
    let id = RequestId::generate();
    match Instant::now().checked_duration_since(start) {
        Some(sent) => request::lock(variant, format!("{id}-at-{}", sent.as_micros())),
        None => request::lock(variant, id),
    }
}

impl Consumers {
    /// Starts consumers at the present end of the feed. The measurement begins at `start`.
    pub(crate) async fn start(address: SocketAddr, start: Instant) -> anyhow::Result<Self> {
        let mut tasks = JoinSet::new();
        for _ in 0..CONSUMERS {
            let mut connection = Connection::open(address).await?;
            let cursor = changes(&mut connection, "").await?.next_cursor;
            tasks.spawn(follow(connection, cursor, start));
        }
        Ok(Self { address, tasks })
    }

    /// Sends a last request, and waits until all consumers have its change.
    pub(crate) async fn finish(self, variant: u64) -> anyhow::Result<Tally> {
        let mut connection = Connection::open(self.address).await?;
        let last = request::lock(variant, format!("{variant}-at-end"));
        let (status, _) = connection.ask(&last).await?;
        ensure!(status == 200, "the last request has the status {status}");
        let mut tally = Tally {
            done: 1,
            ..Tally::default()
        };
        for delays in self.tasks.join_all().await {
            tally.feed_delays.add(delays?);
        }
        Ok(tally)
    }
}

/// Reads the feed until the last request's change has arrived. Returns the delay of each change.
async fn follow(
    mut connection: Connection,
    mut cursor: String,
    start: Instant,
) -> anyhow::Result<Times> {
    let mut delays = Times::default();
    loop {
        let list = changes(&mut connection, &format!("?wait=60&after={cursor}")).await?;
        ensure!(!list.items.is_empty(), "the feed has stopped at {cursor}");
        let received = start.elapsed();
        for change in list.items {
            match change.request_id.rsplit_once("-at-") {
                Some((_, "end")) => return Ok(delays),
                Some((_, micros)) => {
                    let sent = Duration::from_micros(micros.parse()?);
                    delays.record(received.saturating_sub(sent));
                }
                None => {}
            }
        }
        cursor = list.next_cursor;
    }
}

async fn changes(connection: &mut Connection, query: &str) -> anyhow::Result<ChangeList> {
    let (status, body) = connection
        .ask(&request::get(&format!("changes{query}")))
        .await?;
    ensure!(status == 200, "{status}: {}", String::from_utf8_lossy(body));
    Ok(serde_json::from_slice(body)?)
}
