//! The default settings work on each kind of Redis that people run.

use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::future::join_all;
use redlock::{Builder, Redlock, RestartGuard};
use testkit::{Mode, Proxy, RedisCluster, RedisServer, Sentinel};
use tokio::time::sleep;

use crate::support::managed::sharded_database;
use crate::support::recipes::tls::tls_node;
use crate::support::tls::TlsServer;
use crate::support::topologies::{SecureCluster, SecureSentinel};
use crate::support::{SECOND, command, count_lost, lock_keys, millis, renewed, take_many};

/// Checks two managers with the nodes of `add_nodes`. The restart guard is off, because `servers`
/// are new.
async fn works(servers: &[RedisServer], add_nodes: impl Fn(Builder) -> Builder) {
    let builder = || add_nodes(Redlock::builder()).restart_guard(RestartGuard::Off);
    let managers = [builder().build().unwrap(), builder().build().unwrap()];
    let held = managers[0].lock("held").await.unwrap();

    let burst = take_many(&managers[0], 1_000).await;
    assert_eq!(count_lost(&burst), 0);
    drop(burst);

    let counter = AtomicU64::new(0);
    let increment = async |redlock: &Redlock| {
        let guard = redlock.lock("contended").await.unwrap();
        let read = counter.load(Ordering::SeqCst);
        sleep(millis(30)).await;
        counter.store(read + 1, Ordering::SeqCst);
        guard.release().await.unwrap();
    };
    join_all(managers.iter().cycle().take(8).map(increment)).await;
    assert_eq!(counter.into_inner(), 8);

    renewed(&held).await;
    held.release().await.unwrap();
    for redlock in managers {
        // The limit is well below the default ttl, so that the keys cannot expire instead.
        assert!(redlock.close(5 * SECOND).await);
    }
    assert_eq!(lock_keys(servers).await, [""; 0]);
}

#[tokio::test]
async fn default_settings_work_on_one_redis_server() {
    let servers = RedisServer::fleet(1).await.unwrap();
    works(&servers, |it| it.nodes([servers[0].url()])).await;
}

#[tokio::test]
async fn default_settings_work_on_three_redis_servers() {
    let servers = RedisServer::fleet(3).await.unwrap();
    works(&servers, |it| {
        it.nodes(servers.iter().map(RedisServer::url))
    })
    .await;
}

#[tokio::test]
async fn default_settings_work_over_tls_with_a_password() {
    let tls = TlsServer::start().await;
    command(
        &tls.server,
        &[
            "ACL", "SETUSER", "locks", "on", ">secret", "~*", "&*", "+@all",
        ],
    )
    .await;
    command(
        &tls.server,
        &["ACL", "SETUSER", "default", "-@all", "+keys"],
    )
    .await;
    let url = tls.url.replace("//", "//locks:secret@");
    let node = || tls_node(&url, &tls.cert).unwrap();
    works(std::slice::from_ref(&tls.server), |it| it.node(node())).await;
}

#[tokio::test]
async fn default_settings_work_behind_sentinel() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let sentinel = Sentinel::of(&servers[0]).await.unwrap();
    works(&servers, |it| it.nodes([sentinel.service_url()])).await;
}

#[tokio::test]
async fn default_settings_work_behind_sentinel_with_tls_and_passwords() {
    let secure = SecureSentinel::start().await;
    let node = || tls_node(&secure.url, &secure.primary.cert).unwrap();
    works(std::slice::from_ref(&secure.primary.server), |it| {
        it.node(node())
    })
    .await;
}

#[tokio::test]
async fn default_settings_work_on_a_cluster_of_three_shards() {
    let cluster = RedisCluster::start().await.unwrap();
    works(cluster.shards(), |it| it.nodes([cluster.url()])).await;
}

#[tokio::test]
async fn default_settings_work_on_a_cluster_with_tls_and_a_password() {
    let secure = SecureCluster::start().await;
    let node = || tls_node(&secure.url, &secure.certificate.cert).unwrap();
    works(secure.cluster.shards(), |it| it.node(node())).await;
}

#[tokio::test]
async fn locks_work_on_a_cluster_with_a_hash_tag_as_the_key_prefix() {
    let cluster = RedisCluster::start().await.unwrap();
    works(cluster.shards(), |it| {
        it.nodes([cluster.url()]).key_prefix("{app}:")
    })
    .await;
}

#[tokio::test]
async fn default_settings_work_on_a_sharded_database_behind_one_address() {
    let (server, proxy) = sharded_database().await;
    let url = format!("redis://{}", proxy.addr());
    works(&[server], |it| it.nodes([&url])).await;
}

#[tokio::test]
async fn default_settings_work_on_a_server_with_a_round_trip_of_150_ms() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let proxy = Proxy::start(servers[0].addr()).await;
    proxy.set(Mode::Delay(millis(75)));
    works(&servers, |it| {
        it.nodes([format!("redis://{}", proxy.addr())])
    })
    .await;
}
