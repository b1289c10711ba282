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
fn two_renewals_of_keys_that_last_as_long_as_they_should() {
    assert_eq!(exhaust(&timed().renewals(2).tokens(), &[]), 371_743);
}

#[test]
fn two_renewals_of_keys_that_vanish_at_any_moment() {
    assert_eq!(exhaust(&untimed().renewals(2), &[]), 261_463);
}

#[test]
fn tokens_of_one_renewal_of_keys_that_vanish_at_any_moment() {
    assert_eq!(exhaust(&untimed().tokens(), &[]), 40_984);
}

#[test]
fn two_renewals_and_a_restart() {
    assert_eq!(exhaust(&timed().renewals(2).restarts(1), &[]), 795_956);
}

#[test]
#[ignore = "takes long"]
fn bigger_three_renewals_of_keys_that_last_as_long_as_they_should() {
    assert_eq!(exhaust(&timed().renewals(3), &[]), 3_748_716);
}

#[test]
#[ignore = "takes long"]
fn bigger_tokens_of_two_renewals_of_keys_that_vanish_at_any_moment() {
    assert_eq!(exhaust(&untimed().renewals(2).tokens(), &[]), 1_662_689);
}

#[test]
fn a_heal_before_a_quorum_has_extended_fails() {
    refute(
        untimed().renewals(2).with(Flaw::HealsBeforeQuorum),
        STAYS_LOST,
    );
}

#[test]
fn a_heal_that_overwrites_another_key_fails() {
    refute(timed().renewals(2).with(Flaw::HealOverwrites), EXCLUSIVE);
}

#[test]
fn a_heal_that_lowers_a_counter_fails() {
    refute(untimed().tokens().with(Flaw::HealLowersCounter), RECORDED);
}

#[test]
fn an_extension_that_sets_a_missing_key_fails() {
    refute(untimed().with(Flaw::ExtensionSetsMissingKey), STAYS_LOST);
}

#[test]
fn an_extension_that_ignores_the_value_fails() {
    refute(timed().with(Flaw::ExtendsAnyValue), EXCLUSIVE);
}

/// This needs five nodes. Of three nodes at least two grant, and a majority of two is still two.
#[test]
fn a_quorum_over_the_nodes_that_first_granted_fails() {
    let model = Renewals::<5>::new(Timing::Leases);
    refute(model.with(Flaw::QuorumOverGranted), EXCLUSIVE);
}

#[test]
fn a_quorum_over_the_nodes_that_answered_fails() {
    refute(timed().with(Flaw::QuorumOverAnswered), EXCLUSIVE);
}

#[test]
fn a_validity_counted_from_the_answer_fails() {
    refute(timed().with(Flaw::CountsFromAnswer), EXCLUSIVE);
}

#[test]
fn a_renewal_after_the_deadline_fails() {
    refute(timed().with(Flaw::RenewsAfterDeadline), STAYS_LOST);
}

#[test]
fn a_restarted_node_that_votes_at_once_fails() {
    refute(timed().restarts(1).with(Flaw::NoRestartGuard), EXCLUSIVE);
}

/// A node grants the lock to B, restarts, and is then healed by A. So the node counts for both
/// clients: in the slow acquisition of B, and in the next renewal of A.
#[test]
fn a_heal_of_a_restarted_node_by_a_lease_that_ends_before_its_guard_fails() {
    let model = timed().renewals(2).restarts(1);
    refute(model.with(Flaw::HealsRestartedNodeAtOnce), EXCLUSIVE);
}

// The last tests remove no rule. They show limits of the protocol, which `safety.md` lists under
// "Not promised".

/// A node loses the key of A early, and B acquires. Then a late heal gives A a quorum again.
#[test]
fn a_late_heal_can_hide_that_a_vanished_key_let_another_client_in() {
    refute(
        untimed().renewals(2).without_excuse_for(Late::Heal),
        STAYS_LOST,
    );
}

#[test]
fn a_late_acquire_can_hide_that_a_vanished_key_let_another_client_in() {
    refute(untimed().without_excuse_for(Late::Acquire), STAYS_LOST);
}
