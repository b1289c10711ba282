//! The servers of a cluster, and the steps of its maintenance as `redis-cli --cluster` takes them.

use std::sync::Arc;

use anyhow::{Context, bail};
use testkit::{RedisCluster, RedisServer, Reply};

use crate::faults::until;

/// A cluster of three shards with a replica each, and a further server that joins and leaves.
#[derive(Debug)]
pub(crate) struct Members {
    /// The URL with the first three primaries.
    pub(crate) url: String,
    /// The servers that always belong to the cluster.
    pub(crate) servers: Vec<Arc<RedisServer>>,
    pub(crate) guest: Arc<RedisServer>,
}

impl Members {
    pub(crate) async fn start() -> anyhow::Result<Self> {
        // With this setting, a primary that has lost its last slot does not turn into a replica.
        let builder = RedisServer::builder().arg("--cluster-allow-replica-migration");
        let builder = builder.arg("no");
        let mut cluster = RedisCluster::with(builder.clone()).await?;
        let mut replicas = Vec::new();
        for shard in 0..cluster.shards().len() {
            replicas.push(cluster.add_replica(shard).await?);
        }
        let guest = Arc::new(builder.in_cluster().start().await?);
        let url = cluster.url();
        let servers = cluster.into_shards().into_iter().chain(replicas);
        Ok(Self {
            url,
            servers: servers.map(Arc::new).collect(),
            guest,
        })
    }

    pub(crate) async fn slot_of(&self, key: &str) -> anyhow::Result<i64> {
        let slot = run(&self.servers[0], &format!("CLUSTER KEYSLOT {key}")).await?;
        slot.int().context("a slot is no number")
    }

    /// Waits until all servers agree on the primary of `slot`, and returns that primary.
    pub(crate) async fn owner(&self, slot: i64) -> anyhow::Result<Arc<RedisServer>> {
        let agrees = || async { self.agreed_port(slot).await.is_some() };
        until("the servers agree on a slot", agrees).await?;
        let port = port_of_owner(&self.servers[0], slot).await;
        let mut all = self.servers.iter().chain([&self.guest]);
        let owner = all.find(|server| Some(server.port()) == port);
        owner.cloned().context("the slot has no primary")
    }

    async fn agreed_port(&self, slot: i64) -> Option<u16> {
        let port = port_of_owner(&self.servers[0], slot).await?;
        for server in &self.servers[1..] {
            if port_of_owner(server, slot).await != Some(port) {
                return None;
            }
        }
        Some(port)
    }

    /// Waits until `slot` belongs to `primary` for all servers.
    pub(crate) async fn until_owned(&self, slot: i64, primary: &RedisServer) -> anyhow::Result<()> {
        let agrees = || async { self.agreed_port(slot).await == Some(primary.port()) };
        until("all servers know the new primary of a slot", agrees).await
    }

    /// Waits until all servers can elect `replica`.
    pub(crate) async fn until_electable(&self, replica: &RedisServer) -> anyhow::Result<()> {
        for server in &self.servers {
            let can_elect = || RedisCluster::can_elect(server, replica);
            until("all servers can elect a replica", can_elect).await?;
        }
        Ok(())
    }

    /// Returns the servers whose `INFO replication` has `words`.
    pub(crate) async fn showing(&self, words: &str) -> Vec<Arc<RedisServer>> {
        let mut found = Vec::new();
        for server in &self.servers {
            if shows(server, "INFO replication", words).await {
                found.push(Arc::clone(server));
            }
        }
        found
    }

    /// Introduces the guest, and returns when it and the other servers know each other.
    pub(crate) async fn admit_guest(&self) -> anyhow::Result<()> {
        let guest = id(&self.guest).await?;
        for server in &self.servers {
            let meet = format!("CLUSTER MEET 127.0.0.1 {}", server.port());
            run(&self.guest, &meet).await?;
        }
        for server in &self.servers {
            let known = id(server).await?;
            let have_met = || async {
                shows(server, "CLUSTER NODES", &guest).await
                    && shows(&self.guest, "CLUSTER NODES", &known).await
            };
            until("the new shard is known", have_met).await?;
        }
        for state in ["cluster_slots_ok:16384", "cluster_state:ok"] {
            let is_ready = || shows(&self.guest, "CLUSTER INFO", state);
            until("the new shard is ready", is_ready).await?;
        }
        Ok(())
    }

    /// Removes the guest, which has no slots. It keeps running, and responds with `CLUSTERDOWN`.
    pub(crate) async fn remove_guest(&self) -> anyhow::Result<()> {
        let guest = id(&self.guest).await?;
        for server in &self.servers {
            run(server, &format!("CLUSTER FORGET {guest}")).await?;
        }
        // A hard reset gives the guest a new id, with which it may join again at once.
        run(&self.guest, "CLUSTER RESET HARD").await.map(drop)
    }

    /// Ends the other cluster at the guest's address, so that the guest can join again. Returns the
    /// keys that clients have left there.
    pub(crate) async fn end_other_cluster(&self) -> anyhow::Result<Vec<String>> {
        let keys = self.guest.keys("*").await;
        run(&self.guest, "FLUSHALL").await?;
        run(&self.guest, "CLUSTER RESET HARD").await?;
        Ok(keys)
    }

    /// Begins to move `slot` to `target`, and moves at most one of its keys.
    pub(crate) async fn begin_move(&self, slot: i64, target: &RedisServer) -> anyhow::Result<()> {
        let source = self.owner(slot).await?;
        let (from, to) = (id(&source).await?, id(target).await?);
        run(target, &format!("CLUSTER SETSLOT {slot} IMPORTING {from}")).await?;
        run(&source, &format!("CLUSTER SETSLOT {slot} MIGRATING {to}")).await?;
        move_key(slot, &source, target).await.map(drop)
    }

    /// Moves the other keys of `slot`, and gives it to `target`.
    pub(crate) async fn finish_move(&self, slot: i64, target: &RedisServer) -> anyhow::Result<()> {
        let source = self.owner(slot).await?;
        while move_key(slot, &source, target).await? {}
        let assign = format!("CLUSTER SETSLOT {slot} NODE {}", id(target).await?);
        run(target, &assign).await?;
        run(&source, &assign).await?;
        self.until_owned(slot, target).await
    }
}

/// Moves a key of `slot`. False if `source` has none.
async fn move_key(slot: i64, source: &RedisServer, target: &RedisServer) -> anyhow::Result<bool> {
    let Reply::List(keys) = run(source, &format!("CLUSTER GETKEYSINSLOT {slot} 1")).await? else {
        bail!("the keys of a slot are no list");
    };
    let Some(key) = keys.first().and_then(Reply::text) else {
        return Ok(false);
    };
    let migrate = format!("MIGRATE 127.0.0.1 {} {key} 0 5000", target.port());
    run(source, &migrate).await?;
    Ok(true)
}

/// Returns the port of the primary of `slot`, as `server` knows it.
async fn port_of_owner(server: &RedisServer, slot: i64) -> Option<u16> {
    let Ok(Reply::List(ranges)) = run(server, "CLUSTER SLOTS").await else {
        return None;
    };
    ranges.iter().find_map(|range| match range {
        Reply::List(range) => match &range[..] {
            [
                Reply::Int(first),
                Reply::Int(last),
                Reply::List(primary),
                ..,
            ] if (*first..=*last).contains(&slot) => u16::try_from(primary.get(1)?.int()?).ok(),
            _ => None,
        },
        _ => None,
    })
}

async fn id(server: &RedisServer) -> anyhow::Result<String> {
    let id = run(server, "CLUSTER MYID").await?;
    Ok(id.text().context("an id is no text")?.to_owned())
}

/// Whether the response to `command` has `words`.
pub(super) async fn shows(server: &RedisServer, command: &str, words: &str) -> bool {
    let response = run(server, command).await;
    response.is_ok_and(|response| response.text().is_some_and(|text| text.contains(words)))
}

/// Runs `command`, whose words are separated by spaces.
pub(super) async fn run(server: &RedisServer, command: &str) -> anyhow::Result<Reply> {
    let words: Vec<_> = command.split(' ').collect();
    match server.command(&words).await? {
        Reply::Error(error) => bail!("{command}: {error}"),
        reply => Ok(reply),
    }
}
