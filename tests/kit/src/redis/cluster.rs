//! A Redis Cluster of three primaries, or of one.

use std::ops::RangeInclusive;

use crate::error::{FaultError, StartError};
use crate::eventually::eventually;
use crate::port::Port;
use crate::redis::{RedisBuilder, RedisServer, Restart};
use crate::resp::Reply;

/// The slots of each shard at the start.
const SLOTS: [RangeInclusive<u16>; 3] = [0..=5460, 5461..=10922, 10923..=16383];

/// A running cluster. Its servers are stopped when this value is dropped.
///
/// The methods panic if a server rejects a command, or does not answer.
#[derive(Debug)]
pub struct RedisCluster {
    shards: Vec<RedisServer>,
    /// The configuration epoch of the server that was added last.
    epoch: u32,
    /// The settings that all servers have in common.
    builder: RedisBuilder,
    /// The TLS port of each server, in the order of their start. `None` for a cluster without TLS.
    tls_ports: Option<Vec<Port>>,
}

impl RedisCluster {
    /// Starts three primaries without replicas, and returns when each serves its slots.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::start`].
    pub async fn start() -> Result<Self, StartError> {
        Self::empty().with_shards(&SLOTS).await
    }

    /// Starts three primaries with the settings of `builder`.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::start`].
    pub async fn with(builder: RedisBuilder) -> Result<Self, StartError> {
        let cluster = Self {
            builder,
            ..Self::empty()
        };
        cluster.with_shards(&SLOTS).await
    }

    /// Starts three primaries that use TLS for their clients and for each other. `builder` must
    /// have the certificates. [`RedisServer::command`] still uses a port without TLS.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::start`].
    pub async fn with_tls(builder: RedisBuilder) -> Result<Self, StartError> {
        let cluster = Self {
            builder: builder.arg("--tls-cluster").arg("yes"),
            tls_ports: Some(Vec::new()),
            ..Self::empty()
        };
        cluster.with_shards(&SLOTS).await
    }

    /// Starts one primary that has all slots.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::start`].
    pub async fn of_one_shard() -> Result<Self, StartError> {
        Self::of_one_shard_with(RedisServer::builder()).await
    }

    /// The same with the settings of `builder`.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::start`].
    pub async fn of_one_shard_with(builder: RedisBuilder) -> Result<Self, StartError> {
        let all_slots = 0..=16383;
        let cluster = Self {
            builder,
            ..Self::empty()
        };
        cluster.with_shards(&[all_slots]).await
    }

    /// Starts a cluster whose only server has all slots.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::start`].
    pub async fn single_shard() -> Result<RedisServer, StartError> {
        Ok(Self::of_one_shard().await?.shards.remove(0))
    }

    /// Replaces `server`, a member of a cluster, with a new process at the same address. That
    /// process is the only server of another cluster, and has all of its slots.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::restart`].
    pub async fn reuse_address_of(server: &RedisServer) -> Result<(), FaultError> {
        // A primary accepts the reset only if it is empty. A replica empties itself, and rejects
        // `FLUSHALL`.
        let _ = server.command(&["FLUSHALL"]).await;
        run(server, "CLUSTER RESET HARD").await;
        run(server, "CLUSTER SAVECONFIG").await;
        server.restart(Restart::Empty).await?;
        run(server, "FLUSHALL").await;
        add_slots(server, 0..=16383).await;
        until_shown(server, "CLUSTER INFO", "cluster_state:ok").await;
        Ok(())
    }

    /// Whether `voter` is ready to vote for `replica` in a failover. False if either is down.
    ///
    /// A replica that loses an election cannot hold another one for a minute, so wait for this
    /// first. The voter must have heard whose replica it is, which takes seconds. The voter must
    /// also have an answer to its last ping. Otherwise it may be reconnecting, and drop its vote.
    pub async fn can_elect(voter: &RedisServer, replica: &RedisServer) -> bool {
        let (Ok(own), Ok(known)) = tokio::join!(
            replica.command(&["CLUSTER", "NODES"]),
            voter.command(&["CLUSTER", "NODES"])
        ) else {
            return false;
        };
        let Some(own) = members(&own).find(|member| member.flags == "myself,slave") else {
            return false;
        };
        members(&known)
            .any(|known| known.id == own.id && known.primary == own.primary && known.has_answered)
    }

    /// Waits until every shard [can elect](Self::can_elect) `replica`.
    pub async fn until_electable(&self, replica: &RedisServer) {
        for shard in &self.shards {
            eventually(|| Self::can_elect(shard, replica)).await;
        }
    }

    fn empty() -> Self {
        Self {
            shards: Vec::new(),
            epoch: 0,
            builder: RedisServer::builder(),
            tls_ports: None,
        }
    }

    async fn with_shards(mut self, ranges: &[RangeInclusive<u16>]) -> Result<Self, StartError> {
        for range in ranges {
            let shard = self.add_server().await?;
            add_slots(&shard, range.clone()).await;
            self.shards.push(shard);
        }
        for shard in &self.shards {
            until_shown(shard, "CLUSTER INFO", "cluster_slots_ok:16384").await;
            until_shown(shard, "CLUSTER INFO", "cluster_state:ok").await;
        }
        Ok(self)
    }

    /// The primaries, in the order of their slots.
    #[must_use]
    pub fn shards(&self) -> &[RedisServer] {
        &self.shards
    }

    /// Returns the primaries, for a caller that changes the cluster by itself.
    #[must_use]
    pub fn into_shards(self) -> Vec<RedisServer> {
        self.shards
    }

    /// The URLs of the primaries.
    #[must_use]
    pub fn urls(&self) -> Vec<String> {
        self.shards.iter().map(RedisServer::url).collect()
    }

    /// The `redis+cluster://` or `rediss+cluster://` URL of the whole cluster, without a password.
    #[must_use]
    pub fn url(&self) -> String {
        let (scheme, addresses): (_, Vec<_>) = match &self.tls_ports {
            Some(ports) => ("rediss", ports.iter().map(Port::addr).collect()),
            None => ("redis", self.shards.iter().map(RedisServer::addr).collect()),
        };
        let hosts: Vec<_> = addresses.iter().map(ToString::to_string).collect();
        format!("{scheme}+cluster://{}", hosts.join(","))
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

    /// Starts a primary without slots, and returns its number once it and the others know each
    /// other.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::start`].
    pub async fn add_shard(&mut self) -> Result<usize, StartError> {
        let shard = self.add_server().await?;
        until_shown(&shard, "CLUSTER INFO", "cluster_slots_ok:16384").await;
        until_shown(&shard, "CLUSTER INFO", "cluster_state:ok").await;
        let id = run(&shard, "CLUSTER MYID").await;
        for other in &self.shards {
            until_shown(other, "CLUSTER NODES", &id).await;
        }
        self.shards.push(shard);
        Ok(self.shards.len() - 1)
    }

    /// Moves `slot` with its `keys` from shard number `from` to shard number `to`, as a resharding
    /// does.
    pub async fn move_slot(&self, slot: u16, keys: &[&str], from: usize, to: usize) {
        self.begin_move(slot, keys, from, to).await;
        let target_id = run(&self.shards[to], "CLUSTER MYID").await;
        for shard in [&self.shards[to], &self.shards[from]] {
            run(shard, &format!("CLUSTER SETSLOT {slot} NODE {target_id}")).await;
        }
    }

    /// The same without the last step. The slot stays on the move, as after an interrupted
    /// resharding.
    pub async fn begin_move(&self, slot: u16, keys: &[&str], from: usize, to: usize) {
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
    }

    /// Starts a server without slots, and introduces it to the shards.
    async fn add_server(&mut self) -> Result<RedisServer, StartError> {
        let mut builder = self.builder.clone().in_cluster();
        for (name, value) in [
            // By default, all shards refuse commands once one of them has failed.
            ("--cluster-require-full-coverage", "no"),
            ("--repl-diskless-sync-delay", "0"),
        ] {
            builder = builder.arg(name).arg(value);
        }
        let mut tls_port = None;
        if let Some(ports) = &mut self.tls_ports {
            let port = Port::draw_for_cluster()?;
            builder = builder.arg("--tls-port").arg(port.number().to_string());
            tls_port = Some(port.number());
            ports.push(port);
        }
        let server = builder.start().await?;
        // Servers with equal epochs would still be raising them while a test moves a slot.
        self.epoch += 1;
        run(&server, &format!("CLUSTER SET-CONFIG-EPOCH {}", self.epoch)).await;
        let meet = format!(
            "CLUSTER MEET 127.0.0.1 {}",
            tls_port.unwrap_or(server.port())
        );
        for shard in &self.shards {
            run(shard, &meet).await;
        }
        Ok(server)
    }
}

/// A line of `CLUSTER NODES`.
struct Member<'a> {
    id: &'a str,
    flags: &'a str,
    primary: &'a str,
    /// Whether the member is connected, and no ping to it is outstanding.
    has_answered: bool,
}

fn members(nodes: &Reply) -> impl Iterator<Item = Member<'_>> {
    let lines = nodes.text().unwrap_or_default().lines();
    lines.filter_map(|line| match Vec::from_iter(line.split(' '))[..] {
        [id, _, flags, primary, ping_sent, _, _, link, ..] => Some(Member {
            id,
            flags,
            primary,
            has_answered: ping_sent == "0" && link == "connected",
        }),
        _ => None,
    })
}

async fn add_slots(server: &RedisServer, range: RangeInclusive<u16>) {
    // Redis 6.2 has no ADDSLOTSRANGE.
    let slots: Vec<_> = range.map(|slot| slot.to_string()).collect();
    run(server, &format!("CLUSTER ADDSLOTS {}", slots.join(" "))).await;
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
    eventually(|| async { run(server, command).await.contains(text) }).await;
}
