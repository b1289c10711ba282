//! Bugs that are planted in the real code. Each must break its invariant. A suite that misses them would miss others
//! too.

use std::time::Duration;

use crate::support::planted::{SEEDS, caught, caught_within};

/// The length of a round for a bug that needs none of the planned faults.
const SHORT: Option<Duration> = Some(Duration::from_secs(4));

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

/// Runs the first episode of `lock-sentinel`: a planned failover beside a stale Sentinel.
async fn makes_two_guards_at_a_failover(bug: &str) {
    caught_within(SHORT, 8, (bug, "lock-sentinel", "no two valid guards")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_primary_that_only_one_sentinel_names_makes_two_guards() {
    makes_two_guards_at_a_failover("one-sentinel-is-enough").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_asks_the_sentinels_only_once_makes_two_guards() {
    makes_two_guards_at_a_failover("sentinels-asked-once").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fresh_primary_that_votes_at_once_makes_two_guards() {
    makes_two_guards_at_a_failover("fresh-promotion-ignored").await;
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
    caught_within(
        SHORT,
        SEEDS,
        ("levels-oversold", "stock-nodes", "nothing negative"),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_entry_that_is_left_out_is_missing_in_the_sum() {
    let invariant = "levels equal the sum of the log";
    caught_within(
        SHORT,
        SEEDS,
        ("redlocked-log-shortened", "stock-nodes", invariant),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_commit_that_is_answered_is_not_in_the_log() {
    // The bug keeps the service from looking up any COMMIT. So after its short plan, the scenario goes on cutting.
    let invariant = "every answered operation logged exactly once";
    caught_within(
        SHORT,
        SEEDS,
        ("redlocked-lost-commit-answered", "stock-cut", invariant),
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
    // The consumer must read during a late commit. So the database stays up, and still a round may have none.
    let invariant = "nothing odd was seen: a consumer got version";
    caught_within(
        None,
        8,
        ("changes-gaps-forgotten", "stock-new-nodes", invariant),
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
    let invariant = "holds agree with the log";
    caught_within(
        SHORT,
        SEEDS,
        ("holds-kept-when-over", "stock-holds", invariant),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_is_moved_in_part_is_not_whole() {
    let invariant = "orders move as a whole: reserve";
    caught_within(
        SHORT,
        SEEDS,
        ("orders-moved-in-part", "stock-orders-mixed", invariant),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cart_that_is_moved_in_part_is_not_what_the_manual_says() {
    let invariant = "checkouts do what the manual says: other entries";
    caught_within(
        SHORT,
        SEEDS,
        ("orders-moved-in-part", "stock-nodes", invariant),
    )
    .await;
}

/// Orders leave the stream in Redis, although the database does not have them.
#[tokio::test(flavor = "multi_thread")]
async fn orders_that_are_dropped_are_missing_in_the_log() {
    let invariant = "every answered order logged exactly once";
    caught_within(
        SHORT,
        SEEDS,
        ("resident-orders-dropped", "stock-resident", invariant),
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

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_before_the_commit_breaks_the_order() {
    // Without HTTP, because a service cannot respond without a record, and buyers would retry for a long time.
    let invariant = "real time agrees with versions";
    caught_within(
        SHORT,
        SEEDS,
        ("redlocked-answered-early", "stock-paused", invariant),
    )
    .await;
}
