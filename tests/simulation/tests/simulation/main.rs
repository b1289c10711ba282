//! Thousands of schedules with crashes, lost data, delays, lost messages and wrong clocks. They run
//! the real lock manager with in-process nodes, on a paused clock. A seed decides everything.
//!
//! `simulation/plan.rs` chooses the settings from a seed, `world.rs` runs them, `client.rs` uses
//! locks, `faults.rs` injects faults, and `record.rs` has the events and the invariants. `mixed.rs`
//! runs managers with different settings. `resting.rs` lets counters expire among clients with
//! wrong clocks. `slots.rs` runs tasks that want any of several names, and `long_holds.rs` locks
//! that outlast `max_ttl`. `rivals.rs` checks that a free lock finds a winner, and `sick.rs` that
//! slow nodes cost no more than dead ones. `turns.rs` checks the order of waiters, and `workers.rs`
//! that workers distribute names. `tests/README.md` explains how to replay a seed.
#![allow(missing_docs, reason = "a test's name says what it shows")]
#![allow(
    clippy::unwrap_used,
    reason = "in a test a failed unwrap is a failed test"
)]

mod client;
mod faults;
mod long_holds;
mod mixed;
mod plan;
mod record;
mod resting;
mod rivals;
mod sick;
mod slots;
mod turns;
mod workers;
mod world;

use std::ops::Range;
use std::process::Command;

use plan::{LOSSES, MIXED, Plan, RESTING, RIVALS, SICK, TURNS, WORKERS};
use record::Report;
use world::run;

/// The seeds of a normal run, and of each test that shares it.
const SEEDS: u64 = 2_000;
const SHARE: u64 = SEEDS / 4;
/// These worlds take much longer, so a normal run has fewer of them.
const SICK_SEEDS: Range<u64> = SICK..SICK + 40;
const LOSSES_SEEDS: Range<u64> = LOSSES..LOSSES + 200;
const WORKERS_SEEDS: Range<u64> = WORKERS..WORKERS + 200;

/// The planted bug of this process.
fn bug() -> Option<String> {
    std::env::var("SIMULATION_BUG")
        .ok()
        .filter(|bug| !bug.is_empty())
}

/// Runs `seeds` until one breaks an invariant.
fn run_all(seeds: Range<u64>) -> Report {
    let mut total = Report::default();
    for seed in seeds {
        total.add(run(&Plan::new(seed)), seed, bug().as_deref());
        if !total.violations.is_empty() {
            break;
        }
    }
    total
}

/// Panics with the violations and the command that repeats them.
fn insist(report: &Report) {
    assert!(
        report.violations.is_empty(),
        "{}",
        report.violations.join("\n")
    );
}

/// Runs a part of the seeds. Every invariant must hold, and all interesting cases must occur.
fn share(number: u64) {
    let report = run_all(number * SHARE..(number + 1) * SHARE);
    insist(&report);
    println!("{SHARE} seeds: {:#?}", report.met);
    let missing = report.met.missing(&record::WANTED);
    assert!(
        missing.is_empty(),
        "{SHARE} seeds met no {missing:?}: they prove less than they should"
    );
}

#[test]
fn lock_invariants_hold_in_the_first_quarter_of_the_simulation_seeds() {
    share(0);
}

#[test]
fn lock_invariants_hold_in_the_second_quarter_of_the_simulation_seeds() {
    share(1);
}

#[test]
fn lock_invariants_hold_in_the_third_quarter_of_the_simulation_seeds() {
    share(2);
}

#[test]
fn lock_invariants_hold_in_the_fourth_quarter_of_the_simulation_seeds() {
    share(3);
}

/// Each manager has a random ttl and `max_ttl`. All nodes but one lose a lease that is still valid,
/// and have wrong clocks.
#[test]
fn managers_of_any_settings_never_hold_two_valid_leases() {
    let report = run_all(MIXED..MIXED + SHARE);
    insist(&report);
    for wanted in [
        "acquisition",
        "contention",
        "crash that lost all data",
        "quarantine",
    ] {
        assert!(
            report
                .met
                .counts
                .get(wanted)
                .is_some_and(|times| *times > SHARE),
            "{wanted}: {:?}",
            report.met
        );
    }
}

#[test]
fn lock_invariants_hold_while_running_nodes_lose_keys() {
    let report = run_all(LOSSES_SEEDS);
    insist(&report);
    let wanted = ["acquisition", "eviction", "flush", "heal", "quarantine"];
    assert_eq!(report.met.missing(&wanted), [""; 0]);
}

#[test]
fn fencing_tokens_grow_after_counters_expire_despite_wrong_client_clocks() {
    let report = run_all(RESTING..RESTING + SHARE);
    insist(&report);
    assert_eq!(report.met.missing(&resting::WANTED), [""; 0]);
}

#[test]
fn a_free_lock_finds_a_winner_among_rivals_within_a_bound_of_round_trips() {
    let report = run_all(RIVALS..RIVALS + SHARE);
    insist(&report);
    assert_eq!(report.met.missing(&rivals::WANTED), [""; 0]);
}

#[test]
fn rivals_keep_the_same_pace_next_to_a_sick_minority_as_next_to_a_dead_one() {
    insist(&run_all(SICK_SEEDS));
}

#[test]
fn waiting_managers_progress_while_lists_fail_and_keep_their_order_while_nothing_fails() {
    let report = run_all(TURNS..TURNS + SEEDS);
    insist(&report);
    assert_eq!(report.met.missing(&turns::WANTED), [""; 0]);
}

#[test]
fn workers_never_run_two_tasks_for_a_name_and_are_balanced_soon_after_the_last_fault() {
    let report = run_all(WORKERS_SEEDS);
    insist(&report);
    assert_eq!(report.met.missing(&workers::WANTED), [""; 0]);
}

#[test]
fn the_same_simulation_seed_gives_an_identical_history() {
    for seed in (0..20)
        .chain(RESTING..RESTING + 5)
        .chain(RIVALS..RIVALS + 5)
        .chain(SICK..SICK + 2)
        .chain(TURNS..TURNS + 5)
        .chain(WORKERS + 7..WORKERS + 12)
    {
        let (first, second) = (run(&Plan::new(seed)), run(&Plan::new(seed)));
        for (line, (one, other)) in first.history.iter().zip(&second.history).enumerate() {
            assert_eq!(one, other, "seed {seed}, line {line}");
        }
        assert_eq!(first.history.len(), second.history.len(), "seed {seed}");
        assert!(
            first.history.len() > 50,
            "seed {seed} is a schedule: {} lines",
            first.history.len()
        );
    }
}

/// No normal test. It runs the seeds in `SIMULATION_SEEDS` (`7` or `0..2000`) with the bug in
/// `SIMULATION_BUG`, if there is one. For a single seed it prints all events.
#[test]
#[ignore = "runs what the environment names"]
fn replay() {
    let Ok(seeds) = std::env::var("SIMULATION_SEEDS") else {
        return;
    };
    if let Some(bug) = bug() {
        redlock::internals::failpoints::plant(&bug);
    }
    let Some((first, end)) = seeds.split_once("..") else {
        let report = run(&Plan::new(seeds.parse().unwrap()));
        report.history.iter().for_each(|line| println!("{line}"));
        return insist(&report);
    };
    let report = run_all(first.parse().unwrap()..end.parse().unwrap());
    println!("{:#?}", report.met);
    insist(&report);
}

/// Runs the normal seeds with `bug`, and expects a violation whose message contains `broken`.
fn caught(bug: &str, broken: &str) {
    caught_among(0..SEEDS, bug, broken);
}

/// The same with these seeds, in a separate process.
fn caught_among(seeds: Range<u64>, bug: &str, broken: &str) {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["replay", "--exact", "--ignored", "--nocapture"]);
    command
        .env(
            "SIMULATION_SEEDS",
            format!("{}..{}", seeds.start, seeds.end),
        )
        .env("SIMULATION_BUG", bug);
    let output = command.output().unwrap();
    let told = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(
        !output.status.success(),
        "seeds {seeds:?} do not find `{bug}`: {told}"
    );
    assert!(
        told.contains(broken),
        "`{bug}` broke something else: {told}"
    );
    println!("{told}");
}

#[test]
fn the_simulation_catches_a_quorum_counted_over_only_the_responding_nodes() {
    caught("quorum-over-granted", "valid at the same time");
}

#[test]
fn the_simulation_catches_lease_validity_counted_from_the_reply() {
    caught("validity-from-reply", "valid at the same time");
}

#[test]
fn the_simulation_catches_a_heal_before_a_quorum_has_extended() {
    caught("heal-before-quorum", "left behind");
}

#[test]
fn the_simulation_catches_late_grants_that_are_not_released() {
    caught("late-grants-kept", "left behind");
}

/// This is a setting and no bug. The test shows that these schedules need the guard.
#[test]
fn the_simulation_catches_restarted_nodes_that_vote_too_early() {
    caught("restart-guard-off", "valid at the same time");
}

#[test]
fn the_simulation_catches_locks_that_do_not_carry_the_marker() {
    caught_among(LOSSES_SEEDS, "marker-not-carried", "valid at the same time");
}

#[test]
fn the_simulation_catches_node_uptimes_trusted_despite_clock_skew() {
    caught_among(
        MIXED..MIXED + SHARE,
        "clock-difference-ignored",
        "valid at the same time",
    );
}

#[test]
fn the_simulation_catches_clients_that_ignore_the_max_ttl_of_others() {
    caught_among(
        MIXED..MIXED + SHARE,
        "max-ttl-of-others-ignored",
        "valid at the same time",
    );
}

#[test]
fn the_simulation_catches_writers_that_take_over_the_lease_of_a_reader() {
    caught("readers-hand-over", "valid at the same time");
}

#[test]
fn the_simulation_catches_a_reader_whose_release_removes_all_readers() {
    caught("readers-leave-for-all", "valid at the same time");
}

#[test]
fn the_simulation_catches_waiting_writers_that_are_starved_by_readers() {
    caught("writers-leave-no-mark", "waits in vain");
}

#[test]
fn the_simulation_catches_a_handover_that_reuses_a_fencing_token() {
    caught("hand-over-repeats-token", "which another client has");
}

#[test]
fn the_simulation_catches_pauses_after_a_tie_that_ignore_the_distance() {
    caught_among(RIVALS..RIVALS + SHARE, "ties-in-step", "stays free for");
}

#[test]
fn the_simulation_catches_a_try_lock_that_gives_up_after_a_tie() {
    caught_among(RIVALS..RIVALS + SHARE, "ties-not-retried", "no rival won");
}

#[test]
fn the_simulation_catches_split_attempts_that_wait_for_a_sick_node() {
    caught_among(SICK_SEEDS, "splits-wait-in-full", "wait for a sick node");
}

#[test]
fn the_simulation_catches_waiters_that_are_served_in_a_random_order() {
    caught_among(TURNS..TURNS + SHARE, "ranks-ignore-arrival", "overtakes");
}

#[test]
fn the_simulation_catches_a_task_that_outlives_its_lease() {
    caught_among(WORKERS_SEEDS, "tasks-outlive-their-lease", "two tasks");
}

#[test]
fn the_simulation_catches_workers_that_keep_their_surplus() {
    caught_among(WORKERS_SEEDS, "surplus-is-kept", "not balanced");
}

/// Runs the worlds with resting names, and expects a token that does not grow.
fn caught_going_back(bug: &str) {
    caught_among(
        RESTING..RESTING + SHARE,
        bug,
        "was complete before it asked",
    );
}

#[test]
fn the_simulation_catches_a_token_floor_that_is_not_raised_by_its_timer() {
    caught_going_back("timer-leaves-floor");
}

#[test]
fn the_simulation_catches_a_token_counter_that_overrides_a_higher_floor() {
    caught_going_back("counter-hides-floor");
}

#[test]
fn the_simulation_catches_a_token_counter_that_expires_before_the_floor_rises() {
    caught_going_back("counter-ends-before-timer");
}

#[test]
fn the_simulation_catches_a_short_lived_token_counter_above_the_next_floor() {
    caught_going_back("short-counter-above-mark");
}

#[test]
fn the_simulation_catches_a_fast_client_clock_that_raises_the_token_floor() {
    caught_among(
        RESTING..RESTING + SHARE,
        "clock-ahead-raises-mark",
        "ahead of the time of day",
    );
}
