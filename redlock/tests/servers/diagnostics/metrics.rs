//! The metrics of commands to servers.

use metrics_util::debugging::DebuggingRecorder;

use crate::support::metrics::metric_counts;

/// Another thread measures the commands, so the recorder must be that of the process.
#[tokio::test]
async fn the_command_latency_metric_is_recorded_per_node() {
    let recorder = DebuggingRecorder::new();
    let snapshotter = recorder.snapshotter();
    recorder.install().unwrap();
    let server = testkit::RedisServer::start().await.unwrap();
    let redlock = crate::support::connected(std::slice::from_ref(&server)).await;
    redlock.lock("a").await.unwrap().release().await.unwrap();
    let seen = metric_counts(&snapshotter);
    let timed = seen
        .get(&format!("redlock_command_seconds {}", server.url()))
        .copied()
        .unwrap_or_default();
    assert!(
        timed >= 3,
        "to inspect, to acquire and to release: {seen:#?}"
    );
}
