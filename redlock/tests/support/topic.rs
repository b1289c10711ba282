//! A store of partitions, for the guide's consumer. It checks the fencing tokens, and fails the
//! first claim of each partition as if it had an outage.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::ensure;
use redlock::FencingToken;
use redlock::internals::Mutex;

use crate::support::millis;

pub(crate) type Partitions = Arc<Mutex<BTreeMap<String, Partition>>>;

/// One worker's view of the partitions.
pub(crate) struct Topic {
    pub(crate) partitions: Partitions,
    pub(crate) worker: usize,
}

#[derive(Debug, Default)]
pub(crate) struct Partition {
    is_up: bool,
    fence: u64,
    /// The worker that has claimed it, and has not yet saved its checkpoint.
    pub(crate) worker: Option<usize>,
    /// How many batches were processed, and how many the last checkpoint knows of.
    pub(crate) processed: u64,
    pub(crate) checkpoint: u64,
}

pub(crate) struct Cursor<'a> {
    topic: &'a Topic,
    name: &'a str,
    fence: u64,
    position: u64,
}

impl Topic {
    pub(crate) async fn claim<'a>(
        &'a self,
        name: &'a str,
        fence: FencingToken,
    ) -> anyhow::Result<Cursor<'a>> {
        tokio::task::yield_now().await;
        let (fence, mut partitions) = (fence.get(), self.partitions.lock());
        let partition = partitions.entry(name.to_owned()).or_default();
        assert!(partition.fence < fence && partition.worker.is_none());
        let was_down = !std::mem::replace(&mut partition.is_up, true);
        ensure!(!was_down, "the store is down");
        (partition.fence, partition.worker) = (fence, Some(self.worker));
        Ok(Cursor {
            topic: self,
            name,
            fence,
            position: partition.checkpoint,
        })
    }
}

impl Cursor<'_> {
    pub(crate) async fn process_batch(&mut self) -> anyhow::Result<()> {
        self.position += 1;
        self.write(|partition| partition.processed += 1).await
    }

    pub(crate) async fn checkpoint(&self) -> anyhow::Result<()> {
        self.write(|partition| (partition.checkpoint, partition.worker) = (self.position, None))
            .await
    }

    async fn write(&self, change: impl FnOnce(&mut Partition)) -> anyhow::Result<()> {
        tokio::time::sleep(millis(20)).await;
        let mut partitions = self.topic.partitions.lock();
        let partition = partitions.get_mut(self.name).unwrap();
        assert_eq!(partition.fence, self.fence);
        change(partition);
        Ok(())
    }
}
