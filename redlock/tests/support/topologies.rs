//! Sentinels and clusters for tests.

use rcgen::IsCa;
use testkit::{Port, RedisCluster, RedisServer, Reply, Sentinel, eventually, eventually_within};

use crate::support::tls::{Certificate, TlsServer};
use crate::support::users::{rules_of_the_guide, user};
use crate::support::{SECOND, command};

/// Lets `sentinel` promote `replica`, and returns when that is a primary.
pub(crate) async fn fail_over(sentinel: &Sentinel, replica: &RedisServer) {
    eventually_within(90 * SECOND, || sentinel.begins_failover()).await;
    until_replication_shows(replica, "role:master").await;
}

/// Runs `CLUSTER FAILOVER` on `replica`, and returns when the first shard's primary follows it.
/// Redis gives up a failover after five seconds, so this repeats the command.
pub(crate) async fn fail_over_shard(cluster: &RedisCluster, replica: &RedisServer) {
    let primary = &cluster.shards()[0];
    cluster.until_electable(replica).await;
    let repeat = async {
        loop {
            // The command fails on a replica that has just been promoted.
            replica.command(&["CLUSTER", "FAILOVER"]).await.unwrap();
            tokio::time::sleep(6 * SECOND).await;
        }
    };
    tokio::select! {
        () = until_replication_shows(primary, "role:slave") => {}
        () = repeat => {}
    }
}

/// Starts a primary and its replica, and returns when the replica has the data.
pub(crate) async fn primary_and_replica() -> [RedisServer; 2] {
    let [primary, replica] = RedisServer::fleet(2).await.unwrap().try_into().unwrap();
    command(
        &primary,
        &["CONFIG", "SET", "repl-diskless-sync-delay", "0"],
    )
    .await;
    command(
        &replica,
        &["REPLICAOF", "127.0.0.1", &primary.port().to_string()],
    )
    .await;
    until_replication_shows(&replica, "master_link_status:up").await;
    [primary, replica]
}

/// Waits for `line` in `INFO replication`. A Sentinel may close the connection meanwhile.
pub(crate) async fn until_replication_shows(server: &RedisServer, line: &str) {
    eventually_within(90 * SECOND, || async {
        let info = server.command(&["INFO", "replication"]).await;
        info.is_ok_and(|info| info.text().unwrap().contains(line))
    })
    .await;
}

/// A cluster with TLS and a password. Its user has the permissions that the guide lists.
pub(crate) struct SecureCluster {
    pub(crate) cluster: RedisCluster,
    pub(crate) certificate: Certificate,
    pub(crate) url: String,
}

impl SecureCluster {
    pub(crate) async fn start() -> Self {
        let certificate = Certificate::new(IsCa::NoCa);
        let builder = certificate.server("no").arg("--requirepass").arg("admin");
        let cluster = RedisCluster::with_tls(builder).await.unwrap();
        let mut rules = rules_of_the_guide();
        rules.push("+cluster|slots".to_owned());
        for shard in cluster.shards() {
            user(shard, &rules).await;
        }
        Self {
            url: cluster.url().replace("//", "//locks:secret@"),
            cluster,
            certificate,
        }
    }
}

/// A primary and a Sentinel with TLS. Each has its own user and password.
pub(crate) struct SecureSentinel {
    pub(crate) primary: TlsServer,
    pub(crate) url: String,
    _sentinel: Sentinel,
    _tls_port: Port,
}

impl SecureSentinel {
    pub(crate) async fn start() -> Self {
        let (primary, tls_port) = (TlsServer::start().await, Port::draw().unwrap());
        user(&primary.server, &rules_of_the_guide()).await;
        // Enough for the Sentinel and the test, but not for a lock.
        command(
            &primary.server,
            &["ACL", "SETUSER", "default", "-@scripting"],
        )
        .await;
        let TlsServer { cert, key, url, .. } = &primary;
        let (_, primary_port) = url.rsplit_once(':').unwrap();
        let settings = format!(
            "tls-port {}\ntls-cert-file '{cert}'\ntls-key-file '{key}'\ntls-ca-cert-file '{cert}'\n\
             tls-auth-clients no\ntls-replication yes\n\
             user default off\nuser watcher on >a+b/c&d allchannels +@all\n\
             sentinel monitor locks 127.0.0.1 {primary_port} 1",
            tls_port.number()
        );
        let login = "sentinel_username=watcher&sentinel_password=a+b/c%26d";
        Self {
            url: format!(
                "rediss+sentinel://locks:secret@{}/locks?{login}",
                tls_port.addr()
            ),
            _sentinel: Sentinel::start(&settings).await.unwrap(),
            primary,
            _tls_port: tls_port,
        }
    }
}

/// Waits until `replica` has everything that `primary` has now.
pub(crate) async fn until_replicated(primary: &RedisServer, replica: &RedisServer) {
    let keys = primary.keys("*").await;
    eventually(async || {
        let replicated = replica.keys("*").await;
        keys.iter().all(|key| replicated.contains(key))
    })
    .await;
}

pub(crate) async fn slot_of(server: &RedisServer, key: &str) -> u16 {
    let slot = command(server, &["CLUSTER", "KEYSLOT", key]).await;
    slot.int().unwrap().try_into().unwrap()
}

/// Moves the slot of each of `keys` from one shard to another, with all of the slot's keys.
pub(crate) async fn move_slots_of(cluster: &RedisCluster, keys: &[String], from: usize, to: usize) {
    let source = &cluster.shards()[from];
    for key in keys {
        let slot = slot_of(source, key).await;
        let list = ["CLUSTER", "GETKEYSINSLOT", &slot.to_string(), "100"];
        let Reply::List(keys) = command(source, &list).await else {
            panic!("slot {slot} has no list of keys")
        };
        let keys = Vec::from_iter(keys.iter().filter_map(Reply::text));
        cluster.move_slot(slot, &keys, from, to).await;
    }
}
