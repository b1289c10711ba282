//! A standby in `run --wait forever` waits through a failover, and gets the lock afterwards.

use std::fs::File;

use redlock::{Cause, LockError};
use testkit::{Proxy, RedisCluster, RedisServer, Sentinel, eventually, eventually_within};
use tokio::process::Child;

use crate::support::cli::{Notes, assert_status, ended, output, stdout};
use crate::support::sentinels::{three_sentinels_of, url_of};
use crate::support::topologies::{
    fail_over, fail_over_shard, primary_and_replica, until_replication_shows,
};
use crate::support::users::{user, with_url};
use crate::support::{SECOND, command, unguarded, warm_up};

/// A process that waits for the lock `job`.
struct Standby {
    process: Child,
    notes: Notes,
}

impl Standby {
    /// Gives the lock to a leader on `primary`, and returns when the standby waits for it.
    async fn start(url: &str, primary: &RedisServer, replica: &RedisServer) -> Self {
        command(primary, &["SET", "job", "the leader", "EX", "600"]).await;
        // Replication is asynchronous, so an early failover would lose the leader's lock.
        eventually(async || replica.keys("job").await == ["job"]).await;
        let notes = Notes::new();
        let mut run = with_url(
            url,
            &["run", "job", "--wait", "forever", "--", "echo", "ran"],
        );
        run.stderr(File::create(notes.path("log")).unwrap());
        let process = run.spawn().unwrap();
        let standby = Self { process, notes };
        standby.until_it_says("held by").await;
        standby
    }

    async fn until_it_says(&self, words: &str) {
        eventually(|| async { self.notes.read("log").contains(words) }).await;
    }

    /// Ends the leader's lock on the new `primary`, and checks that the standby gets it there.
    async fn takes_over(mut self, primary: &RedisServer) {
        let status = self.process.try_wait().unwrap();
        assert_eq!(status, None, "{}", self.notes.read("log"));
        assert_eq!(command(primary, &["DEL", "job"]).await.int(), Some(1));
        let output = ended(self.process).await;
        assert!(output.status.success(), "{}", self.notes.read("log"));
        assert_eq!(stdout(&output), "ran\n");
        assert_eq!(primary.keys("redlock:fence:{job}").await.len(), 1);
    }
}

#[tokio::test]
async fn a_waiting_run_survives_a_sentinel_failover_and_gets_the_lock() {
    let [primary, replica] = primary_and_replica().await;
    let sentinel = Sentinel::of(&primary).await.unwrap();
    let standby = Standby::start(&sentinel.service_url(), &primary, &replica).await;
    // A Sentinel finds replicas in the primary's `INFO`, so the primary must live until then.
    eventually_within(90 * SECOND, async || sentinel.count("REPLICAS").await > 0).await;
    primary.kill().await.unwrap();
    standby.until_it_says("waiting for lock nodes").await;
    fail_over(&sentinel, &replica).await;
    standby.takes_over(&replica).await;
}

/// Without a majority of its Sentinels, the client needs a second to connect.
#[tokio::test]
async fn a_short_wait_leaves_time_to_connect_while_one_of_two_sentinels_is_dead() {
    let primary = RedisServer::start().await.unwrap();
    let [alive, dead, _] = three_sentinels_of(&primary).await;
    let url = url_of([&alive, &dead]);
    dead.kill().await.unwrap();
    // The long node timeout of other tests would cover that second.
    let line = "run job --wait 100ms --node-timeout 500ms -- true";
    let run = with_url(&url, &Vec::from_iter(line.split(' ')));
    assert_status(&output(run).await, 0);
}

/// The first shard has the slot of `job`, and is the first host of the URL.
#[tokio::test]
async fn a_waiting_run_survives_a_cluster_failover_and_gets_the_lock() {
    let mut cluster = RedisCluster::start().await.unwrap();
    let replica = cluster.add_replica(0).await.unwrap();
    let primary = &cluster.shards()[0];
    let standby = Standby::start(&cluster.url(), primary, &replica).await;
    primary.kill().await.unwrap();
    command(&replica, &["CLUSTER", "FAILOVER", "TAKEOVER"]).await;
    until_replication_shows(&replica, "role:master").await;
    standby.takes_over(&replica).await;
}

/// The old primary keeps its connections, and responds with `MOVED` until the address leads to the
/// new one.
#[tokio::test]
async fn a_waiting_run_survives_the_failover_of_a_single_shard_behind_a_proxy() {
    let mut cluster = RedisCluster::of_one_shard().await.unwrap();
    let replica = cluster.add_replica(0).await.unwrap();
    let primary = &cluster.shards()[0];
    let address = Proxy::start(primary.addr()).await;
    let without_info = user(primary, &["~*", "&*", "+@all", "-info"]).await;
    let without_info = unguarded().nodes([without_info]).build().unwrap();
    warm_up(&without_info).await;
    let url = format!("redis://{}", address.addr());
    let standby = Standby::start(&url, primary, &replica).await;

    fail_over_shard(&cluster, &replica).await;
    // Gossip that arrives out of order can make the old primary respond with `CLUSTERDOWN` first.
    eventually(async || match without_info.try_lock("other").await {
        Err(LockError::Unavailable {
            nodes,
            is_lasting: false,
            ..
        }) => nodes[0].cause == Cause::Replica,
        other => panic!("{other:?}"),
    })
    .await;
    standby.until_it_says("replica").await;
    address.lead_to(replica.addr());
    standby.takes_over(&replica).await;
}
