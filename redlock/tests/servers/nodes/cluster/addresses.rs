//! Addresses that come to lead to another server: one of another cluster, or the new primary.

use std::assert_matches;
use std::sync::{Arc, OnceLock};

use redlock::Redlock;
use testkit::{Delivery, Direction, Mode, Port, Proxy, RedisCluster, RedisServer, eventually};

use super::NAMES;
use crate::support::topologies::fail_over_shard;
use crate::support::{SECOND, command, commands_run, logs, millis, unguarded};

pub(super) fn url_at(hosts: &[std::net::SocketAddr]) -> String {
    let hosts: Vec<_> = hosts.iter().map(ToString::to_string).collect();
    format!("redis+cluster://{}", hosts.join(","))
}

/// Returns a manager that has used every shard, and is idle now.
pub(super) async fn idle_client(url: &str) -> Redlock {
    let builder = unguarded().nodes([url]).node_timeout(2 * SECOND);
    let redlock = builder.wait(60 * SECOND).build().unwrap();
    for name in NAMES {
        redlock.lock(name).await.unwrap().release().await.unwrap();
    }
    redlock
}

/// Adds a replica to the first shard, and returns it when the shard lists it in `CLUSTER SLOTS`.
pub(super) async fn listed_replica(cluster: &mut RedisCluster) -> RedisServer {
    let replica = cluster.add_replica(0).await.unwrap();
    // A replica is listed only after it has received a write.
    command(&cluster.shards()[0], &["SET", "{b}:data", ""]).await;
    for shard in cluster.shards() {
        let port = format!("Int({})", replica.port());
        let slots = async || format!("{:?}", command(shard, &["CLUSTER", "SLOTS"]).await);
        eventually(async || slots().await.contains(&port)).await;
    }
    replica
}

/// Waits until an idle client asks `server` for its slots, which it does every 10 s.
async fn until_asked_for_slots(server: &RedisServer) {
    // Redis 6.2 does not count subcommands separately.
    let asked = async || {
        commands_run(server, "cluster|slots").await + commands_run(server, "cluster").await
    };
    let before = asked().await;
    eventually(async || asked().await > before).await;
}

pub(super) async fn assert_unused(foreign: &RedisServer) {
    assert_eq!(foreign.keys("*").await, [""; 0]);
}

#[tokio::test]
async fn a_client_stays_with_its_cluster_when_another_one_gets_a_primarys_address() {
    let mut cluster = RedisCluster::start().await.unwrap();
    let replica = listed_replica(&mut cluster).await;
    let [old, other, _] = cluster.shards() else {
        unreachable!()
    };
    let clients = [
        idle_client(&url_at(&[other.addr()])).await,
        idle_client(&url_at(&[old.addr()])).await,
    ];
    fail_over_shard(&cluster, &replica).await;
    RedisCluster::reuse_address_of(old).await.unwrap();
    for redlock in clients {
        let guard = redlock.lock("b").await.unwrap();
        assert_eq!(replica.keys("b").await, ["b"]);
        guard.release().await.unwrap();
    }
    assert_unused(old).await;
}

#[tokio::test]
async fn a_shard_whose_address_was_reused_without_a_failover_fails_with_that_reason() {
    let cluster = RedisCluster::start().await.unwrap();
    let redlock = idle_client(&cluster.url()).await;
    let lost = &cluster.shards()[0];
    RedisCluster::reuse_address_of(lost).await.unwrap();
    let error = async || redlock.try_lock("b").await.unwrap_err().to_string();
    eventually(async || error().await.contains("another server responds there")).await;
    drop(redlock.try_lock("c").await.unwrap());
    assert_unused(lost).await;
}

/// With its own servers dead, a reload of the slots can succeed only at the replica's address.
#[tokio::test]
async fn a_client_takes_no_slots_from_another_cluster_at_a_replicas_address() {
    let mut cluster = RedisCluster::of_one_shard().await.unwrap();
    let replica = listed_replica(&mut cluster).await;
    let redlock = idle_client(&cluster.url()).await;
    RedisCluster::reuse_address_of(&replica).await.unwrap();
    cluster.shards()[0].kill().await.unwrap();
    redlock.lock("b").wait(3 * SECOND).await.unwrap_err();
    assert_unused(&replica).await;
}

/// A hung shard makes the client connect again from its URL. The other cluster responds first then.
#[tokio::test]
async fn a_client_that_connects_again_ignores_another_cluster_at_a_host_of_its_url() {
    let (cluster, foreign) = tokio::join!(RedisCluster::start(), RedisCluster::single_shard());
    let (cluster, foreign) = (cluster.unwrap(), foreign.unwrap());
    let reused = Proxy::start(cluster.shards()[1].addr()).await;
    let slow = Proxy::start(cluster.shards()[2].addr()).await;
    slow.set(Mode::Delay(millis(20)));
    let clients = [
        idle_client(&url_at(&[reused.addr(), slow.addr()])).await,
        idle_client(&url_at(&[reused.addr()])).await,
    ];
    reused.lead_to(foreign.addr());
    cluster.shards()[0].pause().await.unwrap();
    let [first, second] = clients.each_ref().map(|it| it.lock("b").wait(3 * SECOND));
    let outcomes = tokio::join!(first, second);
    assert_matches!(outcomes, (Err(_), Err(_)));
    assert_unused(&foreign).await;
}

#[tokio::test]
async fn a_cluster_that_is_replaced_behind_the_url_is_used_with_a_warning() {
    logs::keep();
    let new = RedisCluster::single_shard().await.unwrap();
    for is_dead in [true, false] {
        let old = RedisCluster::single_shard().await.unwrap();
        let name = Proxy::start(old.addr()).await;
        let url = url_at(&[name.addr()]);
        let redlock = idle_client(&url).await;
        name.lead_to(new.addr());
        let failing = if is_dead {
            old.kill().await
        } else {
            old.pause().await
        };
        failing.unwrap();
        let guard = redlock.lock("job").await.unwrap();
        assert_eq!(new.keys("job").await, ["job"]);
        guard.release().await.unwrap();
        let is_warning = |(_, line): &(_, String)| line.contains("leads to another cluster");
        eventually(async || logs::about(&url).iter().any(is_warning)).await;
        assert_eq!(redlock.exclusion_warnings().len(), 1, "`run` prints it too");
        let stays = |(_, line): &(_, String)| line.contains("stays with");
        assert!(!logs::about(&url).iter().any(stays));
    }
}

/// The unserved slot makes the client connect again from its URL.
#[tokio::test]
async fn a_client_that_has_used_another_cluster_for_ten_seconds_does_not_go_back() {
    let (old, new) = tokio::join!(RedisCluster::single_shard(), RedisCluster::single_shard());
    let (old, new) = (old.unwrap(), new.unwrap());
    let name = Proxy::start(old.addr()).await;
    let redlock = idle_client(&url_at(&[name.addr()])).await;
    name.lead_to(new.addr());
    old.pause().await.unwrap();
    redlock.lock("a").await.unwrap().release().await.unwrap();
    until_asked_for_slots(&new).await;

    old.resume().await.unwrap();
    name.lead_to(old.addr());
    let slot = command(&new, &["CLUSTER", "KEYSLOT", "job"]).await;
    command(
        &new,
        &["CLUSTER", "DELSLOTS", &slot.int().unwrap().to_string()],
    )
    .await;
    redlock.lock("job").wait(3 * SECOND).await.unwrap_err();
    assert_eq!(old.keys("*job*").await, [""; 0]);
}

/// `CLUSTER RESET` keeps the client's connection open, so only a later answer shows the change.
#[tokio::test]
async fn a_client_closes_its_connection_to_a_server_that_has_left_its_cluster() {
    let server = RedisCluster::single_shard().await.unwrap();
    let _redlock = idle_client(&url_at(&[server.addr()])).await;
    command(&server, &["FLUSHALL"]).await;
    command(&server, &["CLUSTER", "RESET", "HARD"]).await;
    eventually(async || {
        let info = command(&server, &["INFO", "clients"]).await;
        info.text().unwrap().contains("connected_clients:1\r")
    })
    .await;
}

#[tokio::test]
async fn a_client_does_not_change_its_cluster_while_a_host_of_its_url_only_hangs() {
    let (own, foreign) = tokio::join!(RedisCluster::single_shard(), RedisCluster::single_shard());
    let (own, foreign) = (own.unwrap(), foreign.unwrap());
    let reused = Proxy::start(own.addr()).await;
    let redlock = idle_client(&url_at(&[reused.addr(), own.addr()])).await;
    reused.lead_to(foreign.addr());
    own.pause().await.unwrap();
    redlock.lock("job").wait(3 * SECOND).await.unwrap_err();
    own.resume().await.unwrap();
    drop(redlock.lock("other").await.unwrap());
    assert_unused(&foreign).await;
}

#[tokio::test]
async fn an_idle_client_learns_of_a_new_replica_and_follows_it_when_the_primary_hangs() {
    let mut cluster = RedisCluster::of_one_shard().await.unwrap();
    let nowhere = Port::draw().unwrap();
    let second_host = Proxy::start(nowhere.addr()).await;
    let redlock = idle_client(&url_at(&[cluster.shards()[0].addr(), second_host.addr()])).await;
    let new = listed_replica(&mut cluster).await;
    second_host.lead_to(new.addr());
    let old = &cluster.shards()[0];
    until_asked_for_slots(old).await;
    old.pause().await.unwrap();
    command(&new, &["CLUSTER", "FAILOVER", "TAKEOVER"]).await;
    let _guard = redlock.lock("job").await.unwrap();
    assert_eq!(new.keys("job").await, ["job"]);
}

#[tokio::test]
async fn a_lease_survives_a_failover_that_the_announced_address_follows() {
    let mut cluster = RedisCluster::of_one_shard().await.unwrap();
    let new = listed_replica(&mut cluster).await;
    let old = &cluster.shards()[0];
    // Both servers seem to announce the front address.
    let front_port = Arc::new(OnceLock::new());
    let (ports, announced) = ([old.port(), new.port()], Arc::clone(&front_port));
    let front = Proxy::with_hook(old.addr(), move |direction, bytes| {
        if let (Direction::Replies, Some(front)) = (direction, announced.get()) {
            for port in ports {
                let text = String::from_utf8_lossy(bytes);
                let text = text.replace(&format!(":{port}\r\n"), &format!(":{front}\r\n"));
                *bytes = text.into_bytes();
            }
        }
        Delivery::Whole
    });
    let front = front.await;
    front_port.set(front.addr().port()).unwrap();
    let builder = super::maintenance::with_long_leases().nodes([url_at(&[front.addr()])]);
    let guard = builder.build().unwrap().lock("job").await.unwrap();
    fail_over_shard(&cluster, &new).await;
    front.lead_to(new.addr());
    eventually(async || guard.extend(600 * SECOND).await.is_ok()).await;
}
