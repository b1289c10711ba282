//! Planted bugs that only the limits of the scenario `load` notice.

use std::time::Duration;

use crate::support::planted::caught_within;

/// Each of these bugs has its own check. One round shows that all of them can fail.
#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_memory_task_and_connection_leaks_and_an_unbounded_queue() {
    let bugs = "service-leaks-memory,service-leaks-tasks,service-leaks-connections,service-queue-unbounded";
    // Long enough for faults of a node and of the database.
    let length = Some(Duration::from_secs(9));
    let report = caught_within(
        length,
        1,
        (bugs, "load", "nothing odd was seen: memory grew"),
    )
    .await
    .to_string();
    for other in [
        "tasks leaked",
        "connections leaked",
        "the queue is not bounded",
    ] {
        assert!(report.contains(other), "{report}");
    }
}

/// The service stalls between the first and the last fault, and never recovers.
#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_a_service_that_stalls_and_never_regains_its_throughput() {
    let report = caught_within(None, 1, ("redlocked-stalls", "load", "work goes on"))
        .await
        .to_string();
    assert!(report.contains("throughput is not back"), "{report}");
}
