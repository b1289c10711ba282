//! The guide's consumer of partitions.

use redlock::{Assignment, Redlock};

use crate::support::topic::Topic;

/// Every worker runs this.
pub(crate) async fn work(
    redlock: &Redlock,
    topic: &Topic,
    shutdown: impl Future,
) -> anyhow::Result<()> {
    redlock
        .distribute((0..12).map(|number| format!("orders:{number}")))
        .until(shutdown)
        .run(async |partition| {
            if let Err(error) = consume(topic, partition).await {
                eprintln!("{} starts again: {error}", partition.name());
            }
            Ok(()) // an `Err` would stop the whole worker
        })
        .await?
}

async fn consume(topic: &Topic, partition: &Assignment) -> anyhow::Result<()> {
    let mut cursor = topic.claim(partition.name(), partition.fence()).await?;
    while !partition.is_stopping() {
        cursor.process_batch().await?;
    }
    cursor.checkpoint().await // the partition is still ours
}
