//! Model checking of the protocol: every order of events for a few clients and nodes, with the
//! crate's own functions for tallies and tokens.
//!
//! `model/state.rs` has the state, and `model/steps.rs` the possible steps. The network is worse
//! than a real one: any request may be delayed, overtake others, or never arrive. In the untimed
//! variant a key may disappear at any moment, in the timed one only when its lease is over. A model
//! that cannot fail proves nothing. So the last tests remove one rule each, and expect a
//! counterexample.
//!
//! This model covers acquisitions. `model/renewal.rs` has a second model, for renewals and heals.
#![allow(missing_docs, reason = "a test's name says what it shows")]

mod renewal;
mod search;
mod state;
mod steps;

use search::refute;
use state::{Flaw, Protocol, Timing};

const DISTINCT: &str = "tokens of completed acquisitions are distinct";
const ORDERED: &str = "who starts after another has completed gets the larger token";
const EXCLUSIVE: &str = "no writer's lease is valid beside another one";
const OVERTAKEN: &str = "no reader overtakes a writer that waited when the reader came";
const SHARED: &str = "two readers have valid leases at a time";
const BY_WRITE_BACK: &str = "a client acquires by write-back";
const AFTER_CRASH: &str = "a client acquires after a crash";

/// Checks every state, and that all interesting cases occur. Returns the number of states.
fn exhaust<const C: usize>(model: &Protocol<C>) -> usize {
    let mut impossible = Vec::new();
    if model.crashes == 0 {
        impossible.push(AFTER_CRASH);
    }
    if model.readers < 2 {
        impossible.push(SHARED);
    }
    search::exhaust(model, &impossible)
}

// The tests check the numbers of states, so that they notice a model that was reduced by mistake.

#[test]
fn the_lock_model_is_safe_for_two_clients_whose_keys_vanish_at_any_moment() {
    let model = Protocol::<2>::new(Timing::AnyMoment).attempts(3).crashes(1);
    assert_eq!(exhaust(&model), 3_980_632);
}

#[test]
fn the_lock_model_is_safe_for_two_clients_whose_keys_expire_on_time() {
    let model = Protocol::<2>::new(Timing::Leases).attempts(2).crashes(1);
    assert_eq!(exhaust(&model), 543_843);
}

#[test]
fn the_lock_model_is_safe_for_three_clients_whose_keys_vanish_at_any_moment() {
    let model = Protocol::<3>::new(Timing::AnyMoment).attempts(3).crashes(0);
    assert_eq!(exhaust(&model), 3_666_322);
}

#[test]
fn in_the_lock_model_no_reader_overtakes_a_waiting_writer() {
    let model = Protocol::<2>::new(Timing::AnyMoment)
        .without_tokens()
        .attempts(3)
        .crashes(0)
        .readers(1)
        .marks();
    assert_eq!(exhaust(&model), 176_181);
}

#[test]
fn in_the_lock_model_two_readers_share_a_lock_and_exclude_a_writer() {
    let model = Protocol::<3>::new(Timing::Leases)
        .without_tokens()
        .attempts(3)
        .crashes(0)
        .readers(2);
    assert_eq!(exhaust(&model), 1_317_714);
}

#[test]
fn in_the_lock_model_fencing_tokens_of_a_reader_and_a_writer_are_ordered() {
    let model = Protocol::<2>::new(Timing::AnyMoment)
        .attempts(3)
        .crashes(0)
        .readers(1);
    assert_eq!(
        exhaust(&Protocol {
            counters: vec![1],
            ..model
        }),
        889_026
    );
}

#[test]
#[ignore = "takes minutes and gigabytes"]
fn bigger_lock_model_orders_the_fencing_tokens_of_two_readers_and_a_writer() {
    let model = Protocol::<3>::new(Timing::AnyMoment)
        .attempts(3)
        .crashes(0)
        .readers(2);
    assert_eq!(
        exhaust(&Protocol {
            counters: vec![1],
            ..model
        }),
        5_863_569
    );
}

#[test]
#[ignore = "takes minutes and gigabytes"]
fn bigger_lock_model_is_safe_for_three_clients_and_a_crash() {
    let model = Protocol::<3>::new(Timing::AnyMoment).attempts(3).crashes(1);
    assert_eq!(exhaust(&model), 12_164_260);
}

#[test]
#[ignore = "takes minutes and gigabytes"]
fn bigger_lock_model_is_safe_for_two_clients_with_leases_and_three_attempts() {
    let model = Protocol::<2>::new(Timing::Leases).attempts(3).crashes(0);
    assert_eq!(exhaust(&model), 12_940_296);
}

#[test]
fn the_model_checker_catches_a_missing_token_write_back() {
    refute(
        Protocol::<2>::new(Timing::AnyMoment).with(Flaw::NoWriteBack),
        ORDERED,
    );
    refute(
        Protocol::<2>::new(Timing::AnyMoment).with(Flaw::NoWriteBack),
        DISTINCT,
    );
}

#[test]
fn the_model_checker_catches_a_token_write_back_to_nodes_without_the_lock() {
    refute(
        Protocol::<2>::new(Timing::AnyMoment).with(Flaw::RaisesUnheld),
        DISTINCT,
    );
}

/// A late grant may be larger than the token.
#[test]
fn the_model_checker_catches_a_token_write_back_to_nodes_that_have_not_replied() {
    refute(
        Protocol::<2>::new(Timing::AnyMoment).with(Flaw::RaisesUnheard),
        DISTINCT,
    );
}

#[test]
fn the_model_checker_catches_lease_validity_counted_from_the_reply() {
    refute(
        Protocol::<2>::new(Timing::Leases).with(Flaw::CountsFromAnswer),
        EXCLUSIVE,
    );
}

#[test]
fn the_model_checker_catches_readers_that_join_the_lock_of_a_writer() {
    refute(
        Protocol::<2>::new(Timing::Leases)
            .without_tokens()
            .readers(1)
            .with(Flaw::JoinsWriters),
        EXCLUSIVE,
    );
}

#[test]
fn the_model_checker_catches_a_reader_whose_release_removes_all_readers() {
    let model = Protocol::<3>::new(Timing::Leases)
        .without_tokens()
        .crashes(0);
    refute(model.readers(2).with(Flaw::LeavesForAll), EXCLUSIVE);
}

#[test]
fn the_model_checker_catches_readers_that_overtake_a_waiting_writer() {
    refute(
        Protocol::<2>::new(Timing::AnyMoment)
            .readers(1)
            .marks()
            .with(Flaw::OvertakesWriters),
        OVERTAKEN,
    );
}

#[test]
fn the_model_checker_catches_readers_that_skip_the_token_write_back() {
    refute(
        Protocol::<2>::new(Timing::AnyMoment)
            .readers(1)
            .with(Flaw::NoWriteBack),
        ORDERED,
    );
}
