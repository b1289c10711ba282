//! Bugs that are planted in the real code. Each must break its invariant. A suite that misses them would miss others
//! too.

#![allow(missing_docs, reason = "a test's name says what it shows")]
#![allow(
    clippy::unwrap_used,
    reason = "in a test a failed unwrap is a failed test"
)]

use std::path::PathBuf;
use std::time::Duration;

use chaos::{Report, Settings};

/// How many seeds a test may need, because processes react differently each time.
const SEEDS: u64 = 4;

/// Runs a scenario with a planted bug, and expects that this invariant is broken.
async fn caught(bug: &str, scenario: &str, invariant: &str) -> Report {
    caught_within(None, SEEDS, (bug, scenario, invariant)).await
}

/// The same, with this many seeds and this length.
async fn caught_within(
    length: Option<Duration>,
    seeds: u64,
    (bug, scenario, invariant): (&str, &str, &str),
) -> Report {
    assert!(
        bug.split(',').all(|bug| chaos::BUGS.contains(&bug)),
        "`cargo xtask chaos` would refuse `--bug {bug}`"
    );
    // A separate folder, so that these reports do not mix with those of real failures.
    let reports = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("planted");
    for seed in 1..=seeds {
        let mut settings = Settings::new(seed, env!("CARGO_BIN_EXE_chaos").into(), reports.clone());
        (settings.bug, settings.length) = (Some(bug.to_owned()), length);
        let report = chaos::run(chaos::find(scenario).unwrap(), &settings)
            .await
            .unwrap();
        println!("{report}");
        if report
            .violations()
            .any(|violation| violation.starts_with(invariant))
        {
            return report;
        }
    }
    panic!("{seeds} seeds of {scenario} do not notice `{bug}` by: {invariant}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_validity_counted_from_the_reply_makes_two_guards() {
    // This scenario holds leases until their end, so a short run has few of them.
    let long = Some(Duration::from_secs(30));
    caught_within(
        long,
        8,
        ("validity-from-reply", "lock-slow", "no two valid guards"),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_that_is_handed_over_again_does_not_grow() {
    caught("hand-over-repeats-token", "lock-hung", "tokens grow").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lease_that_a_reader_hands_to_a_writer_makes_two_guards() {
    caught("readers-hand-over", "lock-shared", "no two valid guards").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn writers_that_leave_no_mark_are_never_served() {
    caught(
        "writers-leave-no-mark",
        "lock-shared",
        "waiting writers are served",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fence_that_is_not_compared_lets_stale_writes_in() {
    caught(
        "redlocked-fence-ignored",
        "stock-stale",
        "no stale write accepted",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn units_that_are_not_there_go_below_zero() {
    caught("levels-oversold", "stock-nodes", "nothing negative").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_entry_that_is_left_out_is_missing_in_the_sum() {
    caught(
        "redlocked-log-shortened",
        "stock-nodes",
        "levels equal the sum of the log",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_commit_that_is_answered_is_not_in_the_log() {
    caught(
        "redlocked-lost-commit-answered",
        "stock-cut",
        "every answered operation logged exactly once",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_under_way_that_is_answered_is_not_in_the_log() {
    caught(
        "redlocked-lost-commit-answered",
        "stock-commit",
        "every answered operation logged exactly once",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_is_committed_late_is_missed_by_consumers_that_forget_gaps() {
    // The consumer must read during a late commit. This happens in four of five rounds.
    let invariant = "nothing odd was seen: a consumer got version";
    caught_within(
        None,
        8,
        ("changes-gaps-forgotten", "stock-commit", invariant),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_writes_blindly_loses_what_was_written_under_a_token() {
    let report = caught(
        "foreign-writes-blindly",
        "interop",
        "no stale write accepted",
    )
    .await;
    assert!(
        report
            .to_string()
            .contains("rslock's guard was stale when it wrote"),
        "{report}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hold_that_is_kept_when_its_time_is_over_does_not_agree_with_the_log() {
    caught(
        "holds-kept-when-over",
        "stock-holds",
        "holds agree with the log",
    )
    .await;
}

/// Orders leave the stream in Redis, although the database does not have them.
#[tokio::test(flavor = "multi_thread")]
async fn orders_that_are_dropped_are_missing_in_the_log() {
    caught(
        "resident-orders-dropped",
        "stock-resident",
        "every answered order logged exactly once",
    )
    .await;
}

/// The same with a Redis that loses its data, which excuses only the latest orders.
#[tokio::test(flavor = "multi_thread")]
async fn orders_that_are_dropped_are_not_taken_for_forgotten_ones() {
    caught(
        "resident-orders-dropped",
        "stock-forgetful",
        "nothing lost but what was not written back",
    )
    .await;
}

/// Each of these bugs has its own check. One round shows that all of them can fail.
#[tokio::test(flavor = "multi_thread")]
async fn alone_memory_tasks_and_connections_that_are_lost_and_a_queue_without_an_end_are_seen() {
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
async fn alone_a_service_that_stalls_does_not_go_on_and_its_throughput_is_missed() {
    let report = caught_within(None, 1, ("redlocked-stalls", "load", "work goes on"))
        .await
        .to_string();
    assert!(report.contains("throughput is not back"), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_before_the_commit_breaks_the_order() {
    caught(
        "redlocked-answered-early",
        "stock-nodes",
        "real time agrees with versions",
    )
    .await;
}
