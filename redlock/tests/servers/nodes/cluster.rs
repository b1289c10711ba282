//! A Redis Cluster whose shards hang, die and move.

mod accidents;
mod addresses;
mod errors;
mod guard;
mod maintenance;
mod replaced;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use redis::aio::ConnectionLike;
use redis::cluster::ClusterClient;
use redis::cluster_async::ClusterConnection;
use redis::{Cmd, Pipeline, RedisFuture, Value};
use redlock::{Guard, RedisNode, Redlock};
use testkit::{PATIENCE, RedisBuilder, RedisCluster, RedisServer, Restart, eventually};
use tokio::sync::watch;

use crate::support::{
    LONG_TTL, SECOND, command, commands_run, lock_keys, millis, renewed, unguarded, warm_up,
};

/// A name on each shard. Their slots are 3300, 7365 and 15495.
const NAMES: [&str; 3] = ["b", "c", "a"];

fn manager(cluster: &RedisCluster) -> Redlock {
    unguarded().nodes([cluster.url()]).build().unwrap()
}

/// A manager for tests that wait until it gives up a hung shard.
fn impatient_manager(cluster: &RedisCluster) -> Redlock {
    let builder = unguarded().nodes([cluster.url()]);
    builder.node_timeout(2 * SECOND).build().unwrap()
}

async fn lease_on_each_shard(redlock: &Redlock) -> [Guard; 3] {
    let locking = NAMES.map(async |name| redlock.lock(name).await.unwrap());
    join_all(locking).await.try_into().unwrap()
}

async fn move_c_to_the_last_shard(cluster: &RedisCluster) {
    cluster
        .move_slot(7365, &["c", "redlock:fence:{c}"], 1, 2)
        .await;
}

fn without_timeouts(cluster: &RedisCluster) -> ClusterClient {
    ClusterClient::builder(cluster.urls())
        .retries(0)
        .build()
        .unwrap()
}

#[tokio::test]
async fn a_hung_shard_fails_only_the_locks_on_that_shard() {
    let cluster = RedisCluster::start().await.unwrap();
    let client = without_timeouts(&cluster);
    let node = RedisNode::from_cluster_factory("cluster", move || {
        let client = client.clone();
        async move { client.get_async_connection().await }
    });
    let redlock = unguarded().node(node).build().unwrap();
    let [hung, others @ ..] = lease_on_each_shard(&redlock).await;
    cluster.shards()[0].pause().await.unwrap();
    // Loading the script must not wait for the hung shard either.
    command(&cluster.shards()[1], &["SCRIPT", "FLUSH"]).await;
    // A third of these names are on the hung shard.
    let burst = (0..600).map(|number| redlock.try_lock(format!("job:{number}")).into_future());
    let granted = join_all(burst).await.into_iter().flatten().count();
    assert!((350..450).contains(&granted), "{granted}");
    while tokio::time::timeout(millis(100), hung.lost())
        .await
        .is_err()
    {
        for name in ["{c}:new", "{a}:new"] {
            drop(redlock.try_lock(name).await.unwrap());
        }
    }
    cluster.shards()[0].resume().await.unwrap();
    drop(hung);
    for guard in others {
        guard.release().await.unwrap();
    }
    // The limit is below the ttl of 10 s, so that the keys cannot expire instead.
    assert!(redlock.close(8 * SECOND).await);
    assert_eq!(lock_keys(cluster.shards()).await, [""; 0]);
}

#[tokio::test]
async fn a_dead_shard_fails_only_the_locks_on_that_shard() {
    let cluster = RedisCluster::start().await.unwrap();
    let redlock = manager(&cluster);
    let [_dead, others @ ..] = lease_on_each_shard(&redlock).await;
    cluster.shards()[0].kill().await.unwrap();
    for _ in 0..20 {
        assert!(
            !redlock
                .try_lock("{b}:new")
                .await
                .unwrap_err()
                .is_contended()
        );
        drop(redlock.try_lock("{c}:new").await.unwrap());
    }
    join_all(others.iter().map(renewed)).await;
}

#[tokio::test]
async fn a_shard_that_is_loading_its_data_fails_only_the_locks_on_that_shard() {
    // At its start, a server needs 10 ms for each key, and responds in between.
    let slow = ["--key-load-delay", "10000"];
    let responsive = ["--loading-process-events-interval-bytes", "1024"];
    let settings = slow.into_iter().chain(responsive);
    let builder = settings.fold(RedisServer::builder(), RedisBuilder::arg);
    let cluster = RedisCluster::with(builder).await.unwrap();
    let loading = &cluster.shards()[0];
    let fill = "for i = 1, 6000 do redis.call('SET', '{b}' .. i, redis.sha1hex(i):rep(20)) end";
    command(loading, &["CONFIG", "SET", "rdbcompression", "no"]).await;
    command(loading, &["EVAL", fill, "1", "b"]).await;
    command(loading, &["SAVE"]).await;
    let redlock = manager(&cluster);
    let [_lost, others @ ..] = lease_on_each_shard(&redlock).await;

    let is_loading = async || {
        let info = loading.command(&["INFO", "persistence"]).await;
        info.is_ok_and(|info| info.text().unwrap().contains("\nloading:1"))
    };
    let meanwhile = async {
        eventually(is_loading).await;
        for client in [&redlock, &manager(&cluster)] {
            for _ in 0..20 {
                let error = client.try_lock("{b}:new").await.unwrap_err();
                assert!(!error.is_contended(), "{error}");
                for name in ["{c}:new", "{a}:new"] {
                    let guard = client.try_lock(name).await.unwrap();
                    guard.release().await.unwrap();
                }
            }
        }
        join_all(others.iter().map(renewed)).await;
        assert!(is_loading().await);
    };
    tokio::select! {
        restarted = loading.restart(Restart::Empty) => panic!("the load is over: {restarted:?}"),
        () = meanwhile => {}
    }
}

#[tokio::test]
async fn a_migrating_hash_slot_serves_its_held_leases_and_rejects_new_locks() {
    let cluster = RedisCluster::start().await.unwrap();
    let redlock = manager(&cluster);
    let writer = redlock.lock("{c}:written").await.unwrap();
    let reader = redlock.lock_shared("{c}:read").await.unwrap();
    let used = redlock.lock("{c}:used").await.unwrap();
    used.release().await.unwrap();
    cluster.begin_move(7365, &[], 1, 2).await;
    for guard in [writer, reader] {
        guard.extend(9 * SECOND).await.unwrap();
        guard.release().await.unwrap();
    }
    assert_eq!(lock_keys(cluster.shards()).await, [""; 0]);
    // Of the first name no key exists, and of the second only the counter.
    for name in ["c", "{c}:used"] {
        let error = redlock.try_lock(name).await.unwrap_err().to_string();
        assert!(
            error.contains("not ready (slot 7365 is being moved"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn a_lease_survives_the_migration_of_its_hash_slot_to_another_shard() {
    let cluster = RedisCluster::start().await.unwrap();
    let (redlock, rival) = (manager(&cluster), manager(&cluster));
    warm_up(&rival).await;
    let guards = lease_on_each_shard(&redlock).await;
    move_c_to_the_last_shard(&cluster).await;
    let has_heard = async || {
        let nodes = command(&cluster.shards()[0], &["CLUSTER", "NODES"]).await;
        nodes.text().unwrap().contains(" 7365 ")
    };
    eventually(has_heard).await;
    let error = rival.try_lock("c").await.unwrap_err();
    assert!(error.is_contended(), "{error}");
    join_all(guards.iter().map(renewed)).await;
    for guard in guards {
        guard.release().await.unwrap();
    }
    assert_eq!(lock_keys(cluster.shards()).await, [""; 0]);
}

#[tokio::test]
async fn a_slot_that_moves_while_a_shard_hangs_costs_no_lease_on_the_other_shards() {
    let cluster = RedisCluster::start().await.unwrap();
    let redlock = impatient_manager(&cluster);
    let [hung, others @ ..] = lease_on_each_shard(&redlock).await;
    cluster.shards()[0].pause().await.unwrap();
    move_c_to_the_last_shard(&cluster).await;
    hung.lost().await;
    join_all(others.iter().map(renewed)).await;
}

/// The cluster's client never learns of this by itself: only the hung primary could redirect it.
#[tokio::test]
async fn the_client_locks_on_the_promoted_replica_when_a_cluster_primary_hangs() {
    let mut cluster = RedisCluster::start().await.unwrap();
    let replica = cluster.add_replica(0).await.unwrap();
    let redlock = impatient_manager(&cluster);
    let [_hung, others @ ..] = lease_on_each_shard(&redlock).await;
    cluster.shards()[0].pause().await.unwrap();
    command(&replica, &["CLUSTER", "FAILOVER", "TAKEOVER"]).await;
    let _guard = redlock.lock("{b}:new").await.unwrap();
    assert_eq!(replica.keys("{b}:new").await, ["{b}:new"]);
    join_all(others.iter().map(renewed)).await;
}

#[tokio::test]
async fn a_cross_slot_lock_request_does_not_fail_other_requests_in_its_batch() {
    let cluster = RedisCluster::start().await.unwrap();
    let redlock = manager(&cluster);
    let (before, refused, after) = tokio::join!(
        redlock.try_lock("{a}:1"),
        redlock.try_lock(["{a}:2", "{b}:2"]),
        redlock.try_lock("{a}:3"),
    );
    assert!(refused.unwrap_err().to_string().contains("hash tag"));
    drop((before.unwrap(), after.unwrap()));
}

#[tokio::test]
async fn a_release_publishes_a_notice_only_if_the_cluster_has_one_shard() {
    let (three, one) = tokio::join!(RedisCluster::start(), RedisCluster::of_one_shard());
    for (cluster, notices) in [(three.unwrap(), 0), (one.unwrap(), 4)] {
        let client = without_timeouts(&cluster);
        let node = RedisNode::from_cluster_factory("cluster", move || {
            let client = client.clone();
            async move { client.get_async_connection().await }
        });
        let shard = &cluster.shards()[0];
        for redlock in [manager(&cluster), unguarded().node(node).build().unwrap()] {
            // A new connection may publish until it has counted the shards.
            eventually(async || {
                let before = commands_run(shard, "publish").await;
                for request in [
                    redlock.lock("b"),
                    redlock.lock(["{b}:1", "{b}:2"]),
                    redlock.lock_shared("b"),
                ] {
                    request.await.unwrap().release().await.unwrap();
                }
                commands_run(shard, "publish").await - before == notices
            })
            .await;
        }
    }
}

/// A cluster connection that holds back the acquire of the name `overtaken`, so that later commands
/// pass it.
#[derive(Clone)]
struct Reordering {
    cluster: ClusterConnection,
    stage: watch::Sender<Stage>,
}

#[derive(Clone, Copy, PartialEq)]
enum Stage {
    Expected,
    HeldBack,
    LetGo,
    Answered,
}

async fn reached(stage: &watch::Sender<Stage>, wanted: Stage) {
    stage
        .subscribe()
        .wait_for(|it| *it == wanted)
        .await
        .unwrap();
}

impl ConnectionLike for Reordering {
    fn req_packed_command<'a>(&'a mut self, command: &'a Cmd) -> RedisFuture<'a, Value> {
        let text = String::from_utf8(command.get_packed_command()).unwrap();
        if !(text.contains("overtaken") && text.contains("acquire")) {
            return self.cluster.req_packed_command(command);
        }
        async move {
            self.stage.send_replace(Stage::HeldBack);
            reached(&self.stage, Stage::LetGo).await;
            let answer = self.cluster.req_packed_command(command).await;
            self.stage.send_replace(Stage::Answered);
            answer
        }
        .boxed()
    }

    fn req_packed_commands<'a>(
        &'a mut self,
        pipeline: &'a Pipeline,
        offset: usize,
        count: usize,
    ) -> RedisFuture<'a, Vec<Value>> {
        self.cluster.req_packed_commands(pipeline, offset, count)
    }

    fn get_db(&self) -> i64 {
        0
    }
}

#[tokio::test]
async fn on_a_cluster_other_locks_overtake_a_slow_acquire_but_its_release_does_not() {
    let cluster = RedisCluster::start().await.unwrap();
    let stage = watch::Sender::new(Stage::Expected);
    let only = std::sync::Mutex::new(Some(Reordering {
        cluster: without_timeouts(&cluster)
            .get_async_connection()
            .await
            .unwrap(),
        stage: stage.clone(),
    }));
    // There is only one connection, so no spare one replaces it.
    let node = RedisNode::from_cluster_factory("cluster", move || {
        let connection = only.lock().unwrap().take();
        std::future::ready(connection.ok_or_else(|| std::io::Error::other("taken").into()))
    });
    let redlock = unguarded()
        .node(node)
        .node_timeout(10 * SECOND)
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .build()
        .unwrap();
    tokio::select! {
        answer = redlock.try_lock("overtaken") => panic!("{answer:?}"),
        () = reached(&stage, Stage::HeldBack) => {}
    }
    for name in NAMES {
        drop(redlock.try_lock(name).await.unwrap());
    }
    stage.send_replace(Stage::LetGo);
    reached(&stage, Stage::Answered).await;
    assert!(redlock.close(PATIENCE).await);
    assert_eq!(lock_keys(cluster.shards()).await, [""; 0]);
}
