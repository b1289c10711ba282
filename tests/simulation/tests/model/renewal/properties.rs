//! What must hold in every state, and which cases must occur.

use redlock::internals::quorum;
use stateright::Property;

use super::acquire::members;
use super::settings::{Late, Renewals};
use super::state::{Acquiring, Client, Event, Moment, Node, Phase, Renewing};
use crate::state::Timing;
use crate::{DISTINCT, EXCLUSIVE, ORDERED};

pub(super) const STAYS_LOST: &str =
    "no lease is renewed after another client has acquired the lock";
pub(super) const RECORDED: &str = "a quorum keeps each token, so the next token is larger";
const RENEWED: &str = "a renewal succeeds";
const HEALED: &str = "a heal sets a key";
const HEAL_REFUSED: &str = "a heal finds the key of another client";
const THROUGH_HEAL: &str = "a renewal needs a healed node for its quorum";
const IN_QUARANTINE: &str = "a heal sets a key on a restarted node that does not vote yet";
const DISPLACED: &str = "a client acquires the lock while the other one still relies on it";

impl<const N: usize> Renewals<N> {
    pub(super) fn promises(&self) -> Vec<Property<Self>> {
        let mut promises = vec![Property::always(STAYS_LOST, |_, state: &Moment<N>| {
            state.event != Some(Event::RenewedDisplaced)
        })];
        if self.timing == Timing::Leases {
            promises.push(Property::always(EXCLUSIVE, |_, state: &Moment<N>| {
                !state.clients.iter().all(Client::has_valid_lease)
            }));
        }
        if self.tokens {
            promises.push(Property::always(DISTINCT, |_, state: &Moment<N>| {
                let [first, second] = state.clients;
                first.token == 0 || first.token != second.token
            }));
            promises.push(Property::always(ORDERED, |_, state: &Moment<N>| {
                let is_ordered = |client: &Client| client.token == 0 || client.token > client.floor;
                state.clients.iter().all(is_ordered)
            }));
            promises.push(Property::always(RECORDED, |_, state: &Moment<N>| {
                state.clients.iter().all(|client| {
                    let recorded = state
                        .nodes
                        .iter()
                        .filter(|node| node.counter >= client.token);
                    recorded.count() >= quorum(N)
                })
            }));
        }
        promises
    }

    pub(super) fn cases(&self) -> Vec<Property<Self>> {
        let mut cases = vec![
            Property::sometimes(RENEWED, |_, state: &Moment<N>| {
                state.event == Some(Event::Renewed)
            }),
            Property::sometimes(HEALED, |_, state: &Moment<N>| {
                state.event == Some(Event::Healed)
            }),
            Property::sometimes(HEAL_REFUSED, |_, state: &Moment<N>| {
                state.event == Some(Event::HealRefused)
            }),
        ];
        if self.renewals > 1 {
            cases.push(Property::sometimes(THROUGH_HEAL, |_, state: &Moment<N>| {
                state.event == Some(Event::RenewedThroughHeal)
            }));
        }
        if self.restarts > 0 {
            cases.push(Property::sometimes(
                IN_QUARANTINE,
                |_, state: &Moment<N>| state.event == Some(Event::HealedInQuarantine),
            ));
        }
        if self.timing == Timing::AnyMoment {
            cases.push(Property::sometimes(DISPLACED, |_, state: &Moment<N>| {
                state.clients.iter().any(|client| client.is_displaced)
            }));
        }
        cases
    }

    /// Whether `holder` must never renew again, now that the other client has won with `nodes`.
    ///
    /// If keys last as long as they should, there is no exception. If keys vanish early, an earlier
    /// request of the holder can hide the loss. So a node does not count while the holder has a
    /// message in flight there, or if such a message has already set the key again.
    pub(super) fn displaces(&self, state: &Moment<N>, holder: usize, nodes: u8) -> bool {
        if state.clients[holder].phase != Phase::Holding {
            return false;
        }
        let settled =
            members(nodes).filter(|node| !self.is_excused(state, holder, &state.nodes[*node]));
        self.timing == Timing::Leases || settled.count() >= quorum(N)
    }

    fn is_excused(&self, state: &Moment<N>, holder: usize, node: &Node) -> bool {
        let excuses = |late| self.unexcused != Some(late);
        let is_acquiring = node.acquisitions[holder] == Some(Acquiring::Acquire);
        let mut renewing = state
            .renewals_of(holder)
            .filter_map(|renewal| node.renewals[renewal]);
        node.holds(holder)
            || (is_acquiring && excuses(Late::Acquire))
            || renewing.any(|message| message != Renewing::Heal || excuses(Late::Heal))
    }
}
