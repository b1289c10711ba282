//! The model of renewals and heals, for two clients that make one attempt each.
//!
//! It is separate from the model of acquisitions, because the states of both together are too many.
//! The network is the same: any request may be delayed, overtake others, or never arrive. The
//! crate's own functions count the votes and compute the tokens.

mod acquire;
mod extend;
mod node;
mod properties;
mod settings;
mod state;
mod steps;

use self::properties::{RECORDED, STAYS_LOST};
use self::settings::{Flaw, Late, Renewals};
use crate::EXCLUSIVE;
use crate::search::{exhaust, refute};
use crate::state::Timing;

/// Three nodes whose keys last as long as they should.
fn timed() -> Renewals<3> {
    Renewals::new(Timing::Leases)
}

/// Three nodes whose keys vanish at any moment.
fn untimed() -> Renewals<3> {
    Renewals::new(Timing::AnyMoment)
}

// The tests check the numbers of states, so that they notice a model that was reduced by mistake.

#[test]
fn the_model_is_safe_for_two_renewals_of_keys_that_expire_on_time() {
    assert_eq!(exhaust(&timed().renewals(2).tokens(), &[]), 371_743);
}

#[test]
fn the_model_is_safe_for_two_renewals_of_keys_that_vanish_at_any_moment() {
    assert_eq!(exhaust(&untimed().renewals(2), &[]), 261_463);
}

#[test]
fn the_model_keeps_tokens_safe_over_one_renewal_of_keys_that_vanish_early() {
    assert_eq!(exhaust(&untimed().tokens(), &[]), 40_984);
}

#[test]
fn the_model_is_safe_for_two_renewals_and_a_node_restart() {
    assert_eq!(exhaust(&timed().renewals(2).restarts(1), &[]), 795_956);
}

#[test]
#[ignore = "takes long"]
fn bigger_model_is_safe_for_three_renewals_of_keys_that_expire_on_time() {
    assert_eq!(exhaust(&timed().renewals(3), &[]), 3_748_716);
}

#[test]
#[ignore = "takes long"]
fn bigger_model_keeps_tokens_safe_over_two_renewals_of_keys_that_vanish_early() {
    assert_eq!(exhaust(&untimed().renewals(2).tokens(), &[]), 1_662_689);
}

#[test]
fn the_model_checker_catches_a_heal_before_a_quorum_has_extended() {
    refute(
        untimed().renewals(2).with(Flaw::HealsBeforeQuorum),
        STAYS_LOST,
    );
}

#[test]
fn the_model_checker_catches_a_heal_that_overwrites_the_key_of_another_client() {
    refute(timed().renewals(2).with(Flaw::HealOverwrites), EXCLUSIVE);
}

#[test]
fn the_model_checker_catches_a_heal_that_lowers_a_token_counter() {
    refute(untimed().tokens().with(Flaw::HealLowersCounter), RECORDED);
}

#[test]
fn the_model_checker_catches_an_extension_that_recreates_a_missing_key() {
    refute(untimed().with(Flaw::ExtensionSetsMissingKey), STAYS_LOST);
}

#[test]
fn the_model_checker_catches_an_extension_that_ignores_the_lock_value() {
    refute(timed().with(Flaw::ExtendsAnyValue), EXCLUSIVE);
}

/// This needs five nodes. Of three nodes at least two grant, and a majority of two is still two.
#[test]
fn the_model_checker_catches_a_renewal_quorum_of_only_the_granting_nodes() {
    let model = Renewals::<5>::new(Timing::Leases);
    refute(model.with(Flaw::QuorumOverGranted), EXCLUSIVE);
}

#[test]
fn the_model_checker_catches_a_renewal_quorum_of_only_the_responding_nodes() {
    refute(timed().with(Flaw::QuorumOverAnswered), EXCLUSIVE);
}

#[test]
fn the_model_checker_catches_renewal_validity_counted_from_the_reply() {
    refute(timed().with(Flaw::CountsFromAnswer), EXCLUSIVE);
}

#[test]
fn the_model_checker_catches_a_renewal_after_the_deadline() {
    refute(timed().with(Flaw::RenewsAfterDeadline), STAYS_LOST);
}

#[test]
fn the_model_checker_catches_a_restarted_node_that_votes_at_once() {
    refute(timed().restarts(1).with(Flaw::NoRestartGuard), EXCLUSIVE);
}

/// A node grants the lock to B, restarts, and is then healed by A. So the node counts for both
/// clients: in the slow acquisition of B, and in the next renewal of A.
#[test]
fn the_model_checker_catches_a_heal_of_a_restarted_node_that_comes_too_early() {
    let model = timed().renewals(2).restarts(1);
    refute(model.with(Flaw::HealsRestartedNodeAtOnce), EXCLUSIVE);
}

// The last tests remove no rule. They show limits of the protocol, which `safety.md` lists under
// "Not promised".

/// A node loses the key of A early, and B acquires. Then a late heal gives A a quorum again.
#[test]
fn the_model_shows_that_a_late_heal_can_hide_a_second_holder_after_key_loss() {
    refute(
        untimed().renewals(2).without_excuse_for(Late::Heal),
        STAYS_LOST,
    );
}

#[test]
fn the_model_shows_that_a_late_acquire_can_hide_a_second_holder_after_key_loss() {
    refute(untimed().without_excuse_for(Late::Acquire), STAYS_LOST);
}
