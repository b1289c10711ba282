//! The guide's consumer of partitions.

use redlock::Redlock;

use crate::support::topic::Topic;

/// Every worker runs this.
pub(crate) async fn consume(
    redlock: &Redlock,
    topic: &Topic,
    shutdown: impl Future,
) -> anyhow::Result<()> {
    redlock
        .distribute((0..12).map(|number| format!("orders:{number}")))
        .until(shutdown)
        .run(async |partition| {
            let mut cursor = topic.claim(partition.name(), partition.fence()).await?;
            while !partition.is_stopping() {
                cursor.process_batch().await?;
            }
            cursor.checkpoint().await // the partition is still ours
        })
        .await? // the lock's errors; those of a task are returned
}
