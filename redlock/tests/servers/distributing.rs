//! The guide's consumer of partitions, on each kind of node, as a user with the manual's ACL line.

use std::assert_matches;
use std::sync::Arc;

use redlock::{LockError, Redlock};
use testkit::{RedisCluster, RedisServer, eventually};
use tokio::sync::oneshot;

use crate::support::NODE_TIMEOUT;
use crate::support::recipes::partitions::work;
use crate::support::sentinels::{three_sentinels_of, url_of};
use crate::support::topic::{Partitions, Topic};
use crate::support::users::{rules_of_the_guide, user};

/// Lets a worker start, a second one join, and both stop. No batch may be processed twice.
async fn share_partitions(urls: &str) {
    let partitions = Partitions::default();
    let start = |worker| {
        let builder = Redlock::builder().nodes([urls]);
        let redlock = builder.node_timeout(NODE_TIMEOUT).build().unwrap();
        let partitions = Arc::clone(&partitions);
        let topic = Topic { partitions, worker };
        let (stop, stopped) = oneshot::channel::<()>();
        let task = tokio::spawn(async move { work(&redlock, &topic, stopped).await });
        async move || {
            drop(stop);
            task.await.unwrap().unwrap();
        }
    };
    let counts = || {
        let partitions = partitions.lock();
        let workers = || partitions.values().filter_map(|partition| partition.worker);
        [0, 1].map(|worker| workers().filter(|by| *by == worker).count())
    };
    let stop_first = start(0);
    eventually(|| async { counts() == [12, 0] }).await;
    let stop_second = start(1);
    eventually(|| async { counts() == [6, 6] }).await;
    stop_first().await;
    eventually(|| async { counts() == [0, 12] }).await;
    stop_second().await;
    for partition in partitions.lock().values() {
        assert!(partition.processed > 0, "{partition:?}");
        assert_eq!(partition.checkpoint, partition.processed);
    }
}

#[tokio::test]
async fn workers_share_partitions_on_three_nodes() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let mut urls = Vec::new();
    for server in &servers {
        urls.push(user(server, &rules_of_the_guide()).await);
    }
    share_partitions(&urls.join(",")).await;
}

#[tokio::test]
async fn workers_share_partitions_behind_sentinels() {
    let primary = RedisServer::start().await.unwrap();
    user(&primary, &rules_of_the_guide()).await;
    let sentinels = three_sentinels_of(&primary).await;
    share_partitions(&url_of(&sentinels).replace("://", "://locks:secret@")).await;
}

#[tokio::test]
async fn workers_share_partitions_on_a_cluster_of_three_shards() {
    let cluster = RedisCluster::start().await.unwrap();
    let mut rules = rules_of_the_guide();
    rules.extend(["+cluster|slots", "+cluster|nodes"].map(String::from));
    for shard in cluster.shards() {
        user(shard, &rules).await;
    }
    share_partitions(&cluster.url().replace("://", "://locks:secret@")).await;
}

#[tokio::test]
async fn a_worker_with_a_wrong_password_fails_instead_of_waiting() {
    let server = RedisServer::start().await.unwrap();
    let url = user(&server, &rules_of_the_guide()).await;
    let builder = Redlock::builder().nodes([url.replace("secret", "wrong")]);
    let worker = builder.build().unwrap().distribute(["a"]);
    let worker = worker.until(tokio::time::sleep(testkit::PATIENCE));
    let error = worker.run(async |_| anyhow::Ok(())).await.unwrap_err();
    assert_matches!(
        error,
        LockError::Unavailable {
            is_lasting: true,
            ..
        },
        "{error}"
    );
}
