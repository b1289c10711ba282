//! A tie: clients that ask at the same moment split the nodes, so that none of them gets a quorum.

use std::time::Duration;

use super::Verdict;
use super::nodes::Nodes;
use crate::failpoint::planted;
use crate::node::{Reply, Response};
use crate::protocol::quorum::{Outcome, on_quorum};
use crate::protocol::resource::Claim;
use crate::rng::Rng;

/// The shortest pause. Timers count in milliseconds, so shorter pauses would all end together.
const SHORTEST: Duration = Duration::from_millis(2);
const LONGEST: Duration = Duration::from_secs(1);
/// The first pause lasts from one round trip to this many.
const FIRST_SPREAD: u32 = 3;

/// A round in which one node granted the lock, another refused it, and no value has a quorum.
///
/// A real holder can look the same, if some of the nodes that have its key are down.
#[derive(Clone)]
pub(crate) struct Tie {
    /// The time of the slowest response, without the time to connect.
    pub(crate) round_trip: Duration,
    /// The values that the nodes refused with.
    rivals: Vec<Vec<u8>>,
    /// Whether the attempt's own value sorts before those values. Values end in random bytes, so
    /// comparing them from the end draws lots, with the same result for every rival.
    goes_first: bool,
}

impl Tie {
    /// Returns the tie that the acquire of `claim` has ended in. `None` for any other outcome, and
    /// if too few nodes vote for any client to win.
    pub(crate) fn of(claim: &Claim, verdict: &Verdict, nodes: &Nodes) -> Option<Self> {
        let grants = verdict.tokens().count();
        let rivals = || verdict.responses.iter().filter_map(rival);
        let refusals = rivals().count();
        let may_still_vote = match verdict.tally.outcome() {
            Outcome::Won => return None,
            Outcome::Lost => nodes.len() - verdict.tally.answered(),
            // The round has timed out, so the missing nodes are silent.
            Outcome::Pending => 0,
        };
        if grants == 0 || refusals == 0 || grants + refusals + may_still_vote < nodes.quorum() {
            return None;
        }
        if on_quorum(verdict.held().map(|(holder, _)| holder), nodes.len()).is_some() {
            return None;
        }
        let has_voted = |node: &usize| matches!(verdict.responses[*node], Some(Ok(_)));
        let voters = (0..nodes.len()).filter(has_voted);
        let slowest = voters.map(|node| nodes.status(node).response_time).max()?;
        let own = claim.value().as_bytes();
        Some(Self {
            round_trip: slowest.clamp(SHORTEST, LONGEST / FIRST_SPREAD),
            rivals: rivals().map(<[u8]>::to_vec).collect(),
            goes_first: rivals().all(|value| own.iter().rev().lt(value.iter().rev())),
        })
    }

    /// Whether a value has refused this attempt that did not refuse the `earlier` one. Each attempt
    /// of a rival has a new value, while a holder keeps its own.
    pub(crate) fn has_new_rival(&self, earlier: &Self) -> bool {
        let is_new = |value| !earlier.rivals.contains(value);
        self.rivals.iter().any(is_new)
    }

    /// Returns the pause after this tie, which follows `earlier_ties` others.
    ///
    /// It lasts at least a round trip, in which the rivals remove their keys, and its upper end
    /// doubles with each tie. The rival that goes first draws from the lower half of that range,
    /// and the others from the upper half, so they seldom meet again.
    pub(crate) fn pause(&self, earlier_ties: u32, rng: &Rng) -> Duration {
        if planted("ties-in-step") {
            return rng.between(SHORTEST, FIRST_SPREAD * SHORTEST);
        }
        let spread = FIRST_SPREAD.saturating_mul(2_u32.saturating_pow(earlier_ties));
        let most = self.round_trip.saturating_mul(spread).min(LONGEST);
        let middle = (self.round_trip + most) / 2;
        if self.goes_first {
            rng.between(self.round_trip, middle)
        } else {
            rng.between(middle, most)
        }
    }
}

/// Returns the value that a node has refused with. A key that never expires is no rival.
fn rival(response: &Option<Response>) -> Option<&[u8]> {
    match response {
        Some(Ok(Reply::Held {
            value,
            remaining: Some(_),
        })) => Some(value),
        _ => None,
    }
}
