//! A Redis Cluster of three primaries, or of one.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::error::StartError;
use crate::eventually::eventually;
use crate::redis::RedisServer;
use crate::resp::Reply;

/// The slots of each shard at the start.
const SLOTS: [RangeInclusive<u16>; 3] = [0..=5460, 5461..=10922, 10923..=16383];
/// How long the servers may take to find each other.
const GOSSIP: Duration = Duration::from_secs(60);

/// A running cluster. Its servers are stopped when this value is dropped.
///
/// The methods panic if a server rejects a command, or does not answer.
#[derive(Debug)]
pub struct RedisCluster {
    shards: Vec<RedisServer>,
    /// The configuration epoch of the server that was added last.
    epoch: u32,
}

impl RedisCluster {
    /// Starts three primaries without replicas, and returns when each serves its slots.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::start`].
    pub async fn start() -> Result<Self, StartError> {
        Self::with_shards(&SLOTS).await
    }

    /// Starts a cluster whose only server has all slots.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::start`].
    pub async fn single_shard() -> Result<RedisServer, StartError> {
        let mut cluster = Self::with_shards(&[0..=16383]).await?;
        Ok(cluster.shards.remove(0))
    }

    async fn with_shards(ranges: &[RangeInclusive<u16>]) -> Result<Self, StartError> {
        let mut cluster = Self {
            shards: Vec::new(),
            epoch: 0,
        };
        for range in ranges {
            let shard = cluster.add_server().await?;
            // Redis 6.2 has no ADDSLOTSRANGE.
            let slots: Vec<_> = range.clone().map(|slot| slot.to_string()).collect();
            run(&shard, &format!("CLUSTER ADDSLOTS {}", slots.join(" "))).await;
            cluster.shards.push(shard);
        }
        for shard in &cluster.shards {
            until_shown(shard, "CLUSTER INFO", "cluster_slots_ok:16384").await;
            until_shown(shard, "CLUSTER INFO", "cluster_state:ok").await;
        }
        Ok(cluster)
    }

    /// The primaries, in the order of their slots.
    #[must_use]
    pub fn shards(&self) -> &[RedisServer] {
        &self.shards
    }

    /// The URLs of the primaries.
    #[must_use]
    pub fn urls(&self) -> Vec<String> {
        self.shards.iter().map(RedisServer::url).collect()
    }

    /// Starts a replica of shard number `shard`, and returns it when it has the shard's data.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::start`].
    pub async fn add_replica(&mut self, shard: usize) -> Result<RedisServer, StartError> {
        let replica = self.add_server().await?;
        let primary = run(&self.shards[shard], "CLUSTER MYID").await;
        until_shown(&replica, "CLUSTER INFO", "cluster_slots_ok:16384").await;
        run(&replica, &format!("CLUSTER REPLICATE {primary}")).await;
        until_shown(&replica, "INFO replication", "master_link_status:up").await;
        Ok(replica)
    }

    /// Moves `slot` with its `keys` from shard number `from` to shard number `to`, as a resharding does.
    pub async fn move_slot(&self, slot: u16, keys: &[&str], from: usize, to: usize) {
        let (source, target) = (&self.shards[from], &self.shards[to]);
        let source_id = run(source, "CLUSTER MYID").await;
        let target_id = run(target, "CLUSTER MYID").await;
        run(
            target,
            &format!("CLUSTER SETSLOT {slot} IMPORTING {source_id}"),
        )
        .await;
        run(
            source,
            &format!("CLUSTER SETSLOT {slot} MIGRATING {target_id}"),
        )
        .await;
        for key in keys {
            run(
                source,
                &format!("MIGRATE 127.0.0.1 {} {key} 0 5000", target.port()),
            )
            .await;
        }
        for shard in [target, source] {
            run(shard, &format!("CLUSTER SETSLOT {slot} NODE {target_id}")).await;
        }
    }

    /// Starts a server without slots, and introduces it to the shards.
    async fn add_server(&mut self) -> Result<RedisServer, StartError> {
        let mut builder = RedisServer::builder().in_cluster();
        for (name, value) in [
            // By default, all shards refuse commands once one of them has failed.
            ("--cluster-require-full-coverage", "no"),
            ("--repl-diskless-sync-delay", "0"),
        ] {
            builder = builder.arg(name).arg(value);
        }
        let server = builder.start().await?;
        // Servers with equal epochs would still be raising them while a test moves a slot.
        self.epoch += 1;
        run(&server, &format!("CLUSTER SET-CONFIG-EPOCH {}", self.epoch)).await;
        let meet = format!("CLUSTER MEET 127.0.0.1 {}", server.port());
        for shard in &self.shards {
            run(shard, &meet).await;
        }
        Ok(server)
    }
}

/// Runs `command`, whose words are separated by spaces, and returns the text of the reply.
async fn run(server: &RedisServer, command: &str) -> String {
    let words: Vec<_> = command.split(' ').collect();
    match server.command(&words).await {
        Ok(Reply::Text(text)) => String::from_utf8_lossy(&text).into_owned(),
        other => panic!("{command}: {other:?}"),
    }
}

async fn until_shown(server: &RedisServer, command: &str, text: &str) {
    eventually(GOSSIP, || async {
        run(server, command).await.contains(text)
    })
    .await;
}
