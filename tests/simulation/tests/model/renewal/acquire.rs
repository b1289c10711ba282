//! How a client acquires the lock.

use redlock::internals::{ChosenToken, Tally, VoteOutcome, quorum};

use super::settings::{Flaw, Renewals};
use super::state::{Acquiring, Moment, Phase, other};
use crate::state::{number, token};

impl<const N: usize> Moment<N> {
    pub(super) fn start(&mut self, client: usize) {
        self.clients[client].phase = Phase::Asking;
        self.clients[client].floor = self.clients[other(client)].token;
        for node in &mut self.nodes {
            node.acquisitions[client] = Some(Acquiring::Acquire);
        }
    }

    /// Whether all of `nodes` have agreed, and are enough to win the round.
    pub(super) fn may_win(&self, client: usize, nodes: u8) -> bool {
        let mut tally = Tally::new(N);
        for node in members(nodes) {
            match self.nodes[node].acquisitions[client] {
                Some(Acquiring::Granted { .. } | Acquiring::Recorded) => tally.yes(),
                _ => return false,
            }
        }
        tally.outcome() == VoteOutcome::Won
    }
}

impl<const N: usize> Renewals<N> {
    /// Completes the acquisition with the answers of `nodes`, or starts its write-back.
    pub(super) fn win(&self, next: &mut Moment<N>, client: usize, nodes: u8) {
        if let Phase::Writing { token } = next.clients[client].phase {
            return self.complete(next, client, nodes, token);
        }
        let grants =
            members(nodes).filter_map(|node| match next.nodes[node].acquisitions[client] {
                Some(Acquiring::Granted { token: granted }) => Some(token(granted)),
                _ => None,
            });
        let settlement = ChosenToken::of(grants).expect("a quorum has granted");
        if settlement.needs_write_back(quorum(N)) {
            write_back(next, client, nodes, number(settlement.token));
        } else {
            self.complete(next, client, nodes, number(settlement.token));
        }
    }

    fn complete(&self, next: &mut Moment<N>, client: usize, nodes: u8, token: u8) {
        next.clients[client].phase = Phase::Holding;
        next.clients[client].token = token;
        next.clients[other(client)].is_displaced = self.displaces(next, other(client), nodes);
        for node in &mut next.nodes {
            node.acquisitions[client].take_if(|message| *message != Acquiring::Acquire);
        }
        if self.has(Flaw::QuorumOverGranted) {
            for node in members(nodes) {
                next.nodes[node].acquisitions[client] = Some(Acquiring::Counted);
            }
        }
    }
}

/// Sends `token` to those of `nodes` that have granted a smaller one.
fn write_back<const N: usize>(next: &mut Moment<N>, client: usize, nodes: u8, token: u8) {
    next.clients[client].phase = Phase::Writing { token };
    for (node, at) in next.nodes.iter_mut().enumerate() {
        let message = &mut at.acquisitions[client];
        *message = match *message {
            Some(Acquiring::Granted { .. }) if nodes & (1 << node) == 0 => None,
            Some(Acquiring::Granted { token: granted }) if granted == token => {
                Some(Acquiring::Recorded)
            }
            Some(Acquiring::Granted { .. }) => Some(Acquiring::Raise { token }),
            unanswered => unanswered,
        };
    }
}

/// Returns the numbers of the nodes whose bits are set.
pub(super) fn members(nodes: u8) -> impl Iterator<Item = usize> + Clone {
    (0..8).filter(move |node| nodes & (1 << node) != 0)
}
