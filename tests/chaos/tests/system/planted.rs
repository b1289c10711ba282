//! Bugs that are planted in the real code. Each must break its invariant. A suite that misses them
//! would miss others too.

use std::time::Duration;

use crate::support::planted::{SEEDS, caught, caught_within};

/// The length of a round for a bug that needs none of the planned faults.
const SHORT: Option<Duration> = Some(Duration::from_secs(4));

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_lease_validity_counted_from_the_reply() {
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
async fn chaos_catches_locks_that_do_not_carry_the_marker() {
    for scenario in ["lock-lost-keys", "lock-lost-keys-alone"] {
        caught("marker-not-carried", scenario, "no two valid guards").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_workers_that_keep_their_surplus() {
    let invariant = "nothing odd was seen: 10 keys are not balanced";
    caught("surplus-is-kept", "lock-workers", invariant).await;
}

/// Runs the first episode of `lock-sentinel`: a planned failover beside a stale Sentinel.
async fn makes_two_guards_at_a_failover(bug: &str) {
    caught_within(SHORT, 8, (bug, "lock-sentinel", "no two valid guards")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_a_client_that_trusts_a_single_sentinel() {
    makes_two_guards_at_a_failover("one-sentinel-is-enough").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_a_client_that_asks_the_sentinels_only_once() {
    makes_two_guards_at_a_failover("sentinels-asked-once").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_a_newly_promoted_primary_that_votes_at_once() {
    makes_two_guards_at_a_failover("fresh-promotion-ignored").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_a_client_that_goes_on_while_its_machine_is_cut_off() {
    caught(
        "replicas-not-checked",
        "lock-sentinel",
        "no two valid guards",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_a_client_that_trusts_any_cluster_at_a_known_address() {
    let invariant = "nothing odd was seen: a client has locked in another cluster";
    caught_within(
        SHORT,
        SEEDS,
        ("any-cluster-trusted", "lock-cluster", invariant),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_locks_that_do_not_carry_their_shards_guard() {
    caught(
        "shard-guard-not-carried",
        "lock-cluster",
        "no two valid guards",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_a_handover_that_reuses_a_fencing_token() {
    caught("hand-over-repeats-token", "lock-hung", "tokens grow").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_a_reader_that_hands_its_lease_to_a_writer() {
    caught("readers-hand-over", "lock-shared", "no two valid guards").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_waiting_writers_that_are_starved_by_readers() {
    caught(
        "writers-leave-no-mark",
        "lock-shared",
        "waiting writers are served",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_stale_writes_when_the_fencing_token_is_ignored() {
    // The paused instance must hold a lease, and in some rounds it has only skipped them.
    let invariant = "no stale write accepted";
    caught_within(
        None,
        8,
        ("redlocked-fence-ignored", "stock-stale", invariant),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_an_instance_that_skips_a_lease_without_locking_the_row() {
    let invariant = "levels equal the sum of the log";
    caught_within(
        SHORT,
        SEEDS,
        ("redlocked-skip-locks-no-rows", "stock-stale", invariant),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_overselling_as_negative_stock() {
    caught_within(
        SHORT,
        SEEDS,
        ("levels-oversold", "stock-nodes", "nothing negative"),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_a_missing_entry_in_the_stock_log() {
    let invariant = "levels equal the sum of the log";
    caught_within(
        SHORT,
        SEEDS,
        ("redlocked-log-shortened", "stock-nodes", invariant),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_a_lost_commit_that_is_reported_as_a_success() {
    // The bug keeps the service from looking up any COMMIT. So after its short plan, the scenario
    // goes on cutting.
    let invariant = "every answered operation logged exactly once";
    caught_within(
        SHORT,
        SEEDS,
        ("redlocked-lost-commit-answered", "stock-cut", invariant),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_a_success_response_when_the_database_dies_during_commit() {
    caught(
        "redlocked-lost-commit-answered",
        "stock-commit",
        "every answered operation logged exactly once",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_a_change_feed_that_skips_late_commits() {
    // The consumer must read during a late commit. So the database stays up, and still a round may
    // have none.
    let invariant = "nothing odd was seen: a consumer got version";
    caught_within(
        None,
        8,
        ("changes-gaps-forgotten", "stock-new-nodes", invariant),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_an_rslock_client_that_writes_without_a_fencing_token() {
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
async fn chaos_catches_a_hold_that_is_kept_after_its_expiry() {
    let invariant = "holds agree with the log";
    caught_within(
        SHORT,
        SEEDS,
        ("holds-kept-when-over", "stock-holds", invariant),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_an_order_that_is_only_partly_applied() {
    let invariant = "orders move as a whole: reserve";
    caught_within(
        SHORT,
        SEEDS,
        ("orders-moved-in-part", "stock-orders-mixed", invariant),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_a_checkout_cart_that_is_only_partly_applied() {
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
async fn chaos_catches_orders_dropped_between_redis_and_the_database() {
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
async fn chaos_catches_dropped_orders_even_when_redis_also_loses_data() {
    caught(
        "resident-orders-dropped",
        "stock-forgetful",
        "nothing lost but what was not written back",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_resident_orders_that_wait_for_a_quorum() {
    let invariant = "payments go on without a quorum";
    caught(
        "resident-never-stands-in",
        "stock-no-quorum-resident",
        invariant,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chaos_catches_a_response_sent_before_the_commit() {
    let invariant = "real time agrees with versions";
    caught_within(
        SHORT,
        SEEDS,
        ("redlocked-answered-early", "stock-paused", invariant),
    )
    .await;
}
