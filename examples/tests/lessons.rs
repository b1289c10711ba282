//! Runs every example, and checks its result.
#![allow(missing_docs, reason = "a test's name says what it shows")]
#![allow(
    clippy::unwrap_used,
    reason = "in a test a failed unwrap is a failed test"
)]
#![allow(clippy::duplicate_mod, reason = "every lesson is a program of its own")]
#![allow(dead_code, reason = "a test calls a lesson without its `main`")]

#[path = "../cluster.rs"]
mod cluster;
#[path = "../fenced_write.rs"]
mod fenced_write;
#[path = "../long_job.rs"]
mod long_job;
#[path = "../several.rs"]
mod several;

use std::assert_matches;
use std::time::Duration;

use redlock::LossReason;

#[tokio::test]
async fn the_long_job_example_renews_its_lease_and_stops_when_the_lock_is_lost() {
    let shown = long_job::lesson().await.unwrap();
    assert!(shown.took >= Duration::from_secs(4), "{shown:?}");
    assert_matches!(shown.lost, LossReason::Deadline, "{shown:?}");
    // A lease of two seconds, steps of a tenth of one.
    assert!(shown.steps <= 20, "{shown:?}");
}

#[tokio::test]
async fn locks_on_a_cluster_use_every_shard_and_leave_only_markers_and_counters_for_ten_minutes() {
    let servers = testkit::RedisCluster::start().await.unwrap();
    cluster::lesson(&servers.url()).await.unwrap();
    for shard in servers.shards() {
        let counters = shard.keys("redlock:fence:*").await;
        assert!(!counters.is_empty());
        let markers = shard.keys("redlock:marker:*").await;
        assert_eq!(shard.keys("*").await, [&counters[..], &markers].concat());
        let life = shard.command(&["TTL", &counters[0]]).await.unwrap().int();
        assert_matches!(life, Some(500..=600));
    }
}

#[tokio::test]
async fn the_multi_resource_example_locks_all_or_none_in_any_order() {
    let shown = several::lesson().await.unwrap();
    assert_eq!(
        shown,
        several::LessonResult {
            orders: 20,
            other_is_free: true
        }
    );
}

#[tokio::test]
async fn the_fenced_write_example_rejects_the_write_of_a_stale_lock_holder() {
    let expected = fenced_write::LessonResult {
        newer: true,
        older: false,
        price: 110,
    };
    assert_eq!(fenced_write::lesson(None).await.unwrap(), expected);
    let server = testkit::shared_sql().await.unwrap();
    server.create_database("redlock_examples").await.unwrap();
    assert_eq!(
        fenced_write::lesson(Some(server.url("redlock_examples")))
            .await
            .unwrap(),
        expected
    );
}
