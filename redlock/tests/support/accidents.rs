//! Accidents in which a node loses a held lock, and the check that no rival gets that lock. All
//! clients have the default settings, except for a node timeout that suits a busy machine.

use futures_util::future::join_all;
use redlock::{Guard, Redlock};
use testkit::{PATIENCE, Proxy, RedisServer, Restart, eventually};
use tokio::time::sleep;

use crate::support::topologies::{primary_and_replica, until_replication_shows};
use crate::support::{NODE_TIMEOUT, SECOND, command};

/// The lock. In a cluster of three shards, it is on the first.
pub(crate) const KEY: &str = "{b}job";

/// The client that asks for the lock after the accident.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Rival {
    NewProcess,
    AlreadyWaiting,
}

impl Rival {
    pub(crate) const ALL: [Self; 2] = [Self::NewProcess, Self::AlreadyWaiting];

    /// Takes the lock at `url`, and lets `accident` lose it. Returns whether this rival then gets
    /// the lock while the first lease is valid. Panics if it never gets the lock.
    pub(crate) async fn overlaps(self, url: &str, accident: impl Future<Output = ()>) -> bool {
        let holder = client(url);
        let held = holder.lock(KEY).renew(false).await.unwrap();
        self.overlaps_with(&held, url, accident).await
    }

    /// The same for a lease that is already `held`.
    pub(crate) async fn overlaps_with(
        self,
        held: &Guard,
        url: &str,
        accident: impl Future<Output = ()>,
    ) -> bool {
        let rival = client(url);
        let overlaps = async |held: &Guard| {
            let _second = rival.lock(KEY).await.unwrap();
            held.is_valid()
        };
        if self == Self::NewProcess {
            accident.await;
            return overlaps(held).await;
        }
        assert!(rival.ready(PATIENCE).await);
        assert!(rival.try_lock(KEY).await.unwrap_err().is_contended());
        tokio::join!(overlaps(held), accident).0
    }
}

pub(crate) fn client(url: &str) -> Redlock {
    let builder = Redlock::builder().nodes([url]).node_timeout(NODE_TIMEOUT);
    builder.wait(PATIENCE).build().unwrap()
}

#[derive(Clone, Copy, Debug)]
enum Accident {
    /// This command runs on a majority of this many nodes.
    Command(&'static str, usize),
    Eviction(&'static str),
    /// The policy evicts only for a moment.
    PolicyChangesBack,
    /// With or without `CONFIG RESETSTAT` afterwards.
    DeletionOfAllKeys {
        resets_statistics: bool,
    },
    RestartWithoutInfo,
    /// A server that `preflight` has checked takes over the address. The holder reconnects first.
    Replacement,
    Failover,
    /// The new primary rejects writes at first, because it has no replica yet.
    FailoverWithMinReplicas,
    FailoverAndBack,
    /// A server that has never had the data takes over, and the old primary becomes its replica.
    FailoverBeforeFirstSync,
}

const ACCIDENTS: [Accident; 15] = [
    Accident::Command("FLUSHDB", 1),
    Accident::Command("FLUSHALL", 1),
    Accident::Command("SWAPDB 0 1", 1),
    Accident::Command("FLUSHALL", 3),
    Accident::Eviction("volatile-lru"),
    Accident::Eviction("volatile-ttl"),
    Accident::PolicyChangesBack,
    Accident::DeletionOfAllKeys {
        resets_statistics: false,
    },
    Accident::DeletionOfAllKeys {
        resets_statistics: true,
    },
    Accident::RestartWithoutInfo,
    Accident::Replacement,
    Accident::Failover,
    Accident::FailoverWithMinReplicas,
    Accident::FailoverAndBack,
    Accident::FailoverBeforeFirstSync,
];

/// Runs every accident with each rival, and requires that none gives the lock a second holder. They
/// run side by side, because each waits for two restart guards.
pub(crate) async fn assert_no_accident_gives_a_second_holder() {
    let cases = ACCIDENTS
        .iter()
        .flat_map(|&accident| Rival::ALL.map(|rival| (accident, rival)));
    let run = async |(accident, rival): (Accident, Rival)| {
        let overlaps = accident.gives_second_holder(rival).await;
        overlaps.then(|| format!("{accident:?}, {rival:?}"))
    };
    let failed = Vec::from_iter(join_all(cases.map(run)).await.into_iter().flatten());
    assert!(failed.is_empty(), "two holders after: {failed:#?}");
}

impl Accident {
    async fn gives_second_holder(self, rival: Rival) -> bool {
        match self {
            Self::Command(line, nodes) => {
                let servers = RedisServer::fleet(nodes).await.unwrap();
                let urls = Vec::from_iter(servers.iter().map(RedisServer::url));
                let accident = async {
                    for server in &servers[..=nodes / 2] {
                        command(server, &Vec::from_iter(line.split(' '))).await;
                    }
                };
                rival.overlaps(&urls.join(","), accident).await
            }
            Self::Eviction(policy) => {
                let server = RedisServer::start().await.unwrap();
                set_policy(&server, policy).await;
                rival.overlaps(&server.url(), evict_lock(&server)).await
            }
            Self::PolicyChangesBack => {
                let server = RedisServer::start().await.unwrap();
                let accident = async {
                    set_policy(&server, "volatile-ttl").await;
                    evict_lock(&server).await;
                    set_policy(&server, "noeviction").await;
                };
                rival.overlaps(&server.url(), accident).await
            }
            Self::DeletionOfAllKeys { resets_statistics } => {
                let server = RedisServer::start().await.unwrap();
                let accident = async {
                    let script = "return redis.call('DEL', unpack(redis.call('KEYS', '*')))";
                    command(&server, &["EVAL", script, "0"]).await;
                    if resets_statistics {
                        command(&server, &["CONFIG", "RESETSTAT"]).await;
                    }
                };
                rival.overlaps(&server.url(), accident).await
            }
            Self::RestartWithoutInfo => {
                let user = "--user locks on >secret ~* &* +@all -info".split(' ');
                let builder = user.fold(RedisServer::builder(), |builder, word| builder.arg(word));
                let server = builder.start().await.unwrap();
                let url = format!("redis://locks:secret@{}", server.addr());
                let accident = async { server.restart(Restart::Empty).await.unwrap() };
                rival.overlaps(&url, accident).await
            }
            Self::Replacement => {
                let [old, new] = RedisServer::fleet(2).await.unwrap().try_into().unwrap();
                replacement_gives_second_holder(&old, &new, rival).await
            }
            Self::FailoverBeforeFirstSync => {
                let [old, new] = RedisServer::fleet(2).await.unwrap().try_into().unwrap();
                old.allow_replication(false).await.unwrap();
                command(&new, &["REPLICAOF", "127.0.0.1", &old.port().to_string()]).await;
                let address = Proxy::start(old.addr()).await;
                let accident = async {
                    command(&new, &["REPLICAOF", "NO", "ONE"]).await;
                    command(&old, &["REPLICAOF", "127.0.0.1", &new.port().to_string()]).await;
                    until_replication_shows(&new, "master_replid2:00000000").await;
                    address.lead_to(new.addr());
                };
                rival
                    .overlaps(&format!("redis://{}", address.addr()), accident)
                    .await
            }
            Self::Failover | Self::FailoverWithMinReplicas | Self::FailoverAndBack => {
                self.failover_gives_second_holder(rival).await
            }
        }
    }

    async fn failover_gives_second_holder(self, rival: Rival) -> bool {
        let [primary, replica] = primary_and_replica().await;
        let address = Proxy::start(primary.addr()).await;
        let set_min_replicas = async |count| {
            command(&replica, &["CONFIG", "SET", "min-replicas-to-write", count]).await;
        };
        let accident = async {
            // The replica takes over with everything but the lock.
            eventually(async || replica.keys(KEY).await == [KEY]).await;
            command(&replica, &["REPLICAOF", "NO", "ONE"]).await;
            command(&replica, &["DEL", KEY]).await;
            if matches!(self, Self::FailoverAndBack) {
                let port = replica.port().to_string();
                command(
                    &replica,
                    &["CONFIG", "SET", "repl-diskless-sync-delay", "0"],
                )
                .await;
                command(&primary, &["REPLICAOF", "127.0.0.1", &port]).await;
                until_replication_shows(&primary, "master_link_status:up").await;
                eventually(async || primary.keys(KEY).await.is_empty()).await;
                command(&primary, &["REPLICAOF", "NO", "ONE"]).await;
                return;
            }
            if matches!(self, Self::FailoverWithMinReplicas) {
                set_min_replicas("1").await;
            }
            primary.kill().await.unwrap();
            address.lead_to(replica.addr());
        };
        let allow_writes = async {
            if matches!(self, Self::FailoverWithMinReplicas) {
                let errors = async || command(&replica, &["INFO", "errorstats"]).await;
                eventually(async || errors().await.text().unwrap().contains("NOREPLICAS")).await;
                // Let both clients meet the rejection.
                sleep(2 * SECOND).await;
                set_min_replicas("0").await;
            }
        };
        let url = format!("redis://{}", address.addr());
        tokio::join!(rival.overlaps(&url, accident), allow_writes).0
    }
}

/// Lets `new` take over the address of `old`, after `preflight` has given it a marker.
pub(crate) async fn replacement_gives_second_holder(
    old: &RedisServer,
    new: &RedisServer,
    rival: Rival,
) -> bool {
    let observer = Redlock::builder().nodes([new.url()]).observer();
    let observer = observer.node_timeout(NODE_TIMEOUT).build().unwrap();
    let _ = observer.preflight().await;
    let address = Proxy::start(old.addr()).await;
    let accident = async {
        // The replacement must be older than a restart guard, even if the clocks differ.
        sleep(2 * SECOND).await;
        address.lead_to(new.addr());
        old.kill().await.unwrap();
        eventually(async || !new.keys("redlock:max_ttl").await.is_empty()).await;
    };
    let url = format!("redis://{}", address.addr());
    rival.overlaps(&url, accident).await
}

pub(crate) async fn set_policy(server: &RedisServer, policy: &str) {
    command(server, &["CONFIG", "SET", "maxmemory-policy", policy]).await;
}

/// Lets `server` evict keys until the lock is among them.
pub(crate) async fn evict_lock(server: &RedisServer) {
    let left = command(server, &["PTTL", KEY]).await.int();
    eventually(async || {
        server.evict().await.unwrap();
        // A longer ttl means that a rival has already taken the lock.
        server.keys(KEY).await.is_empty() || command(server, &["PTTL", KEY]).await.int() > left
    })
    .await;
}
