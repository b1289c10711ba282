//! Accidents in which a shard of a cluster loses a held lock, and the check that no rival gets that
//! lock. The clients come from [`accidents`](super::accidents).

use futures_util::future::join_all;
use testkit::{ClusterBus, Proxy, RedisBuilder, RedisCluster, RedisServer, Restart, eventually};
use tokio::time::sleep;

use crate::support::accidents::{
    KEY, Rival, client, evict_lock, replacement_gives_second_holder, set_policy,
};
use crate::support::topologies::{move_slots_of, until_replicated, until_replication_shows};
use crate::support::{SECOND, command};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Accident {
    EmptyRestart,
    RestartFromSnapshot,
    Flush,
    Eviction,
    /// The primary dies, and a replica without the lock takes over.
    LossyFailover,
    /// A replica without the lock takes over from a primary that runs.
    ForcedFailover,
    /// The primary is cut off with a holder that renews. The replica takes over by itself.
    CutOff,
    /// The same, but an operator promotes the replica while the primary still takes writes.
    CutOffAndTakeover,
    /// The slots of the lock and of the marker move to another shard, which is then flushed.
    FlushAfterResharding,
    /// The same with a shard that has never had a slot.
    FlushOfNewShard,
}

/// Which URL the clients have.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Setup {
    /// `redis+cluster://`, with three shards.
    ThreeShards,
    /// `redis://`, with an address that follows the only shard's primary.
    OneShard,
}

/// Runs `accidents` with each rival, and requires that none gives the lock a second holder. They
/// run side by side, because each waits for two restart guards.
pub(crate) async fn assert_no_second_holder(
    builder: RedisBuilder,
    setup: Setup,
    accidents: &[Accident],
) {
    let cases = accidents
        .iter()
        .flat_map(|&accident| Rival::ALL.map(|rival| (accident, rival)));
    let run = async |(accident, rival): (Accident, Rival)| {
        let scene = Scene::start(builder.clone(), setup).await;
        let overlaps = Box::pin(scene.gives_second_holder(accident, rival)).await;
        overlaps.then(|| format!("{accident:?}, {rival:?}"))
    };
    let failed = Vec::from_iter(join_all(cases.map(run)).await.into_iter().flatten());
    assert!(failed.is_empty(), "two holders after: {failed:#?}");
}

/// Requires the same of a cluster with one shard that another one replaces.
pub(crate) async fn assert_no_second_holder_after_replacement() {
    let cases = Rival::ALL.map(async |rival| {
        let (old, new) = tokio::join!(RedisCluster::single_shard(), RedisCluster::single_shard());
        replacement_gives_second_holder(&old.unwrap(), &new.unwrap(), rival).await
    });
    assert_eq!(join_all(cases).await, [false; 2]);
}

/// A cluster whose first shard has a replica, and a marker that is older than the restart guard.
struct Scene {
    cluster: RedisCluster,
    replica: RedisServer,
    /// The address of a cluster with one shard.
    address: Option<Proxy>,
    url: String,
}

impl Scene {
    async fn start(builder: RedisBuilder, setup: Setup) -> Self {
        let mut cluster = match setup {
            Setup::ThreeShards => RedisCluster::with(builder).await.unwrap(),
            Setup::OneShard => RedisCluster::of_one_shard_with(builder).await.unwrap(),
        };
        let replica = cluster.add_replica(0).await.unwrap();
        let (address, url) = match setup {
            Setup::ThreeShards => (None, cluster.url()),
            Setup::OneShard => {
                let address = Proxy::start(cluster.shards()[0].addr()).await;
                let url = format!("redis://{}", address.addr());
                (Some(address), url)
            }
        };
        Self {
            cluster,
            replica,
            address,
            url,
        }
    }

    fn primary(&self) -> &RedisServer {
        &self.cluster.shards()[0]
    }

    async fn gives_second_holder(mut self, accident: Accident, rival: Rival) -> bool {
        if accident == Accident::FlushOfNewShard {
            self.cluster.add_shard().await.unwrap();
        }
        let (primary, url) = (self.primary(), &self.url);
        client(url)
            .lock(KEY)
            .await
            .unwrap()
            .release()
            .await
            .unwrap();
        until_replicated(primary, &self.replica).await;
        let restart = async { primary.restart(Restart::Empty).await.unwrap() };
        match accident {
            Accident::EmptyRestart => rival.overlaps(url, restart).await,
            Accident::RestartFromSnapshot => {
                command(primary, &["SAVE"]).await;
                rival.overlaps(url, restart).await
            }
            Accident::Flush => rival.overlaps(url, flush(primary)).await,
            Accident::Eviction => {
                set_policy(primary, "volatile-ttl").await;
                rival.overlaps(url, evict_lock(primary)).await
            }
            Accident::LossyFailover | Accident::ForcedFailover => {
                self.cluster.until_electable(&self.replica).await;
                primary.allow_replication(false).await.unwrap();
                rival.overlaps(url, self.fail_over(accident)).await
            }
            Accident::CutOff | Accident::CutOffAndTakeover => {
                self.cut_gives_second_holder(accident, rival).await
            }
            Accident::FlushAfterResharding | Accident::FlushOfNewShard => {
                let target = self.cluster.shards().len() - 1;
                let accident = async {
                    let mut keys = primary.keys("redlock:marker:{*}").await;
                    keys.truncate(4);
                    keys.push(KEY.to_owned());
                    move_slots_of(&self.cluster, &keys, 0, target).await;
                    flush(&self.cluster.shards()[target]).await;
                };
                rival.overlaps(url, accident).await
            }
        }
    }

    async fn fail_over(&self, accident: Accident) {
        if accident == Accident::LossyFailover {
            self.primary().kill().await.unwrap();
        }
        // A single shard has no other primaries that could elect the replica.
        let has_election = accident == Accident::ForcedFailover && self.address.is_none();
        let how = if has_election { "FORCE" } else { "TAKEOVER" };
        command(&self.replica, &["CLUSTER", "FAILOVER", how]).await;
        until_replication_shows(&self.replica, "role:master").await;
        if let Some(address) = &self.address {
            address.lead_to(self.replica.addr());
        }
    }

    async fn cut_gives_second_holder(&self, accident: Accident, rival: Rival) -> bool {
        let servers = Vec::from_iter(self.cluster.shards().iter().chain([&self.replica]));
        let bus = ClusterBus::through_proxies(&servers).await;
        self.cluster.until_electable(&self.replica).await;
        for server in &servers {
            command(
                server,
                &["ACL", "SETUSER", "holder", "on", ">secret", "~*", "+@all"],
            )
            .await;
        }
        let holder = client(&self.url.replace("//", "//holder:secret@"));
        let held = holder.lock(KEY).await.unwrap();
        let cut = async {
            bus.cut_off(self.primary()).await;
            self.primary().allow_replication(false).await.unwrap();
            for server in &servers[1..] {
                command(server, &["ACL", "DELUSER", "holder"]).await;
            }
            if accident == Accident::CutOffAndTakeover {
                sleep(10 * SECOND).await;
                command(&self.replica, &["CLUSTER", "FAILOVER", "TAKEOVER"]).await;
            }
            let role = async || command(&self.replica, &["INFO", "replication"]).await;
            eventually(async || role().await.text().unwrap().contains("role:master")).await;
        };
        rival.overlaps_with(&held, &self.url, cut).await
    }
}

async fn flush(server: &RedisServer) {
    command(server, &["FLUSHALL"]).await;
}
