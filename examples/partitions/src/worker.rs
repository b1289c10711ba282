//! One worker. It consumes its share of the partitions until its standard input is closed.

use std::time::Duration;

use redlock::{Assignment, Builder, Redlock};
use tokio::io::AsyncReadExt as _;
use tokio::time::sleep;

pub const TOPIC: &str = "orders:";
pub const PARTITIONS: usize = 12;

/// The partitions of a killed worker move after this time, and those for a new one after half of
/// it.
const TTL: Duration = Duration::from_secs(4);

pub fn builder(nodes: &str) -> Builder {
    Redlock::builder().nodes([nodes]).ttl(TTL).max_ttl(TTL)
}

pub async fn run(name: &str, nodes: &str) -> anyhow::Result<()> {
    let redlock = builder(nodes).owner(name).build()?;
    // A service would wait for SIGTERM here.
    let shutdown = async { tokio::io::stdin().read_u8().await };
    redlock
        .distribute((0..PARTITIONS).map(|number| format!("{TOPIC}{number}")))
        .until(shutdown)
        .run(consume)
        .await?
}

/// The sleeps stand for real work, which would pass `partition.fence()` to its database.
async fn consume(partition: &Assignment) -> anyhow::Result<()> {
    while !partition.is_stopping() {
        sleep(Duration::from_millis(100)).await; // processes a batch
    }
    sleep(Duration::from_millis(200)).await; // saves its position
    Ok(())
}
