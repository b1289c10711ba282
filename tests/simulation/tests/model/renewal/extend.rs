//! How a client renews its lease and heals nodes. This follows `lease/extend.rs`.
//!
//! A renewal may begin at any moment of the lease, so the model needs no schedule. This includes
//! retries, and the early renewals of `lease/missing_nodes.rs`.

use redlock::internals::{Tally, VoteOutcome, quorum};

use super::settings::{Flaw, Renewals};
use super::state::{Acquiring, Event, Moment, Node, Renewal, Renewing};
use crate::state::{LEASE, Timing};

impl<const N: usize> Moment<N> {
    pub(super) fn renew(&mut self, client: usize, renewal: usize) {
        self.renewals[renewal] = Some(Renewal {
            client,
            age: Some(0),
        });
        for node in &mut self.nodes {
            node.renewals[renewal] = Some(Renewing::Extend);
        }
    }
}

impl<const N: usize> Renewals<N> {
    /// Whether a quorum has extended the lease, and some of the new validity is left.
    pub(super) fn may_confirm(&self, state: &Moment<N>, renewal: usize) -> bool {
        state.renewal(renewal).age.is_some_and(|age| age < LEASE)
            && self.tally(state, renewal).outcome() == VoteOutcome::Won
    }

    /// Moves the deadline, and heals the nodes that lack the key.
    pub(super) fn confirm(&self, next: &mut Moment<N>, renewal: usize) {
        let Renewal { client, age } = next.renewal(renewal);
        let elapsed = age.expect("the client counts the answers");
        let age = if self.has(Flaw::CountsFromAnswer) {
            0
        } else {
            elapsed
        };
        next.event = self.event_of(next, renewal, age);
        next.clients[client].age = next.clients[client].age.min(age);
        let confirmed = Renewal { client, age: None };
        next.renewals[renewal] = Some(confirmed);
        for node in &mut next.nodes {
            let message = &mut node.renewals[renewal];
            *message = message.and_then(|message| self.after_answer(confirmed, message));
        }
    }

    /// Returns the message that is left when the client has seen `answer`.
    ///
    /// The real client waits for the slowest node before it heals. Here the heal leaves at once,
    /// which includes that case, because the network may delay the heal.
    pub(super) fn after_answer(&self, renewal: Renewal, answer: Renewing) -> Option<Renewing> {
        let is_confirmed = renewal.age.is_none();
        match answer {
            Renewing::NotHeld if is_confirmed || self.has(Flaw::HealsBeforeQuorum) => {
                Some(Renewing::Heal)
            }
            Renewing::Extended { .. } if is_confirmed => None,
            _ => Some(answer),
        }
    }

    fn tally(&self, state: &Moment<N>, renewal: usize) -> Tally {
        let client = state.renewal(renewal).client;
        let votes = |node: &&Node| match self.flaw {
            Some(Flaw::QuorumOverGranted) => node.acquisitions[client] == Some(Acquiring::Counted),
            Some(Flaw::QuorumOverAnswered) => node.renewals[renewal] != Some(Renewing::Extend),
            _ => true,
        };
        let voters = state.nodes.iter().filter(votes);
        let mut tally = Tally::new(voters.clone().count());
        for node in voters {
            match node.renewals[renewal] {
                Some(Renewing::Extended { .. }) => tally.yes(),
                Some(Renewing::NotHeld) => tally.no(),
                _ => {}
            }
        }
        tally
    }

    /// Describes a renewal that succeeds now, and gives the lease this `age`.
    fn event_of(&self, state: &Moment<N>, renewal: usize, age: u8) -> Option<Event> {
        let holder = state.clients[state.renewal(renewal).client];
        let unhealed = Some(Renewing::Extended { is_healed: false });
        let unhealed = state
            .nodes
            .iter()
            .filter(|node| node.renewals[renewal] == unhealed);
        if holder.is_displaced {
            Some(Event::RenewedDisplaced)
        } else if unhealed.count() < quorum(N) {
            Some(Event::RenewedThroughHeal)
        } else {
            (self.timing == Timing::AnyMoment || age < holder.age).then_some(Event::Renewed)
        }
    }
}
