//! A tie: clients that ask at the same moment split the nodes, so that none of them gets a quorum.

use std::collections::BTreeSet;
use std::time::Duration;

use super::RoundSnapshot;
use super::nodes::Nodes;
use crate::node::{KeyState, Reply, Response};
use crate::protocol::lock_value::{SHARED_LOCK_PREFIX, holder_id};
use crate::protocol::quorum::{VoteOutcome, value_on_quorum};
use crate::protocol::resource::Claim;
use crate::rng::Rng;

/// How many times a request that does not wait retries after a tie.
pub(crate) const MAX_TIE_RETRIES_WITHOUT_WAIT: u32 = 4;
/// The shortest pause. Timers count in milliseconds, so shorter pauses would all end together.
const MIN_PAUSE: Duration = Duration::from_millis(2);
const MAX_PAUSE: Duration = Duration::from_secs(1);
/// The first pause lasts between one round trip and this many.
const MAX_FIRST_PAUSE_ROUND_TRIPS: u32 = 3;

/// A round in which one node granted the lock, another rejected it, and no value has a quorum.
///
/// A real holder can look the same, if some of the nodes that have its key are down.
#[derive(Clone)]
pub(crate) struct Tie {
    /// The slowest response time, clamped so that the first pause stays between `MIN_PAUSE` and
    /// `MAX_PAUSE`.
    round_trip: Duration,
    /// How long the attempt kept its keys. That can be a whole node timeout, if it waited in full
    /// for a slow node.
    attempt_duration: Duration,
    /// The values that blocked the attempt.
    rivals: BTreeSet<Vec<u8>>,
    /// Whether the attempt's own value sorts before all of the rivals' values. Values end in
    /// random bytes, so comparing them backwards works like a coin toss on which both rivals
    /// agree.
    goes_first: bool,
}

impl Tie {
    /// Returns the tie if the acquire of `claim`, which took `attempt_duration`, ended in one.
    /// Returns `None` for any other outcome, or if too few nodes are voting for any client to win.
    pub(crate) fn detect(
        claim: &Claim,
        attempt_duration: Duration,
        snapshot: &RoundSnapshot,
        nodes: &Nodes,
    ) -> Option<Self> {
        let grants = snapshot.granted_tokens().count();
        let rivals = || snapshot.responses.iter().filter_map(rival_value);
        let may_still_vote = match snapshot.tally.outcome() {
            VoteOutcome::Won => return None,
            _ if snapshot.has_waited => 0,
            _ => nodes.len() - snapshot.tally.responded(),
        };
        if grants == 0 || grants + rivals().count() + may_still_vote < nodes.quorum() {
            return None;
        }
        debug_assert!(rivals().count() > 0, "a tie has a rival");
        if value_on_quorum(snapshot.holders().map(|(holder, _)| holder), nodes.len()).is_some() {
            return None;
        }
        let has_voted = |node: &usize| matches!(snapshot.responses[*node], Some(Ok(_)));
        let voters = (0..nodes.len()).filter(has_voted);
        let slowest = voters.map(|node| nodes.status(node).response_time).max()?;
        let own = claim.value().as_bytes();
        Some(Self {
            round_trip: slowest.clamp(MIN_PAUSE, MAX_PAUSE / MAX_FIRST_PAUSE_ROUND_TRIPS),
            attempt_duration,
            rivals: rivals().map(<[u8]>::to_vec).collect(),
            goes_first: rivals().all(|value| own.iter().rev().lt(value.iter().rev())),
        })
    }

    /// Whether a key in this `state` still has one of the values that blocked the attempt.
    pub(crate) fn is_held_by_rival(&self, state: &KeyState) -> bool {
        let KeyState::Held { value, .. } = state else {
            return false;
        };
        last_holder_value(value).is_some_and(|value| self.rivals.contains(value))
    }

    /// Whether all values of this tie have also caused the `earlier` one. A rival uses a new value
    /// for every attempt, whereas a holder keeps the same one.
    pub(crate) fn repeats(&self, earlier: &Self) -> bool {
        self.rivals.is_subset(&earlier.rivals)
    }

    pub(crate) fn has_only_new_rivals(&self, earlier: &Self) -> bool {
        self.rivals.is_disjoint(&earlier.rivals)
    }

    /// Returns how long to pause after this tie, given the number of `earlier_ties`.
    ///
    /// The pause lasts at least one round trip, so that the rivals can remove their keys, and its
    /// upper bound doubles with each tie. The rival that goes first picks from the lower half of
    /// that range and the others pick from the upper half, so they rarely collide again.
    pub(crate) fn pause_before_retry(&self, earlier_ties: u32, rng: &Rng) -> Duration {
        let spread = MAX_FIRST_PAUSE_ROUND_TRIPS.saturating_mul(2_u32.saturating_pow(earlier_ties));
        let mut max_pause = self.round_trip.saturating_mul(spread);
        if earlier_ties > 0 {
            // Attempts that wait in full for a slow node last far longer than a round trip, and
            // each one can begin during the rival's. Only a pause as long as an attempt breaks that
            // chain.
            max_pause = max_pause.max(self.attempt_duration.saturating_mul(2));
        }
        let max_pause = max_pause.min(MAX_PAUSE);
        debug_assert!(self.round_trip < max_pause, "a pause outlasts a round trip");
        let middle = (self.round_trip + max_pause) / 2;
        if self.goes_first {
            rng.duration_between(self.round_trip, middle)
        } else {
            rng.duration_between(middle, max_pause)
        }
    }
}

/// Returns the value that blocked an attempt on one node. A key that never expires does not count
/// as a rival.
pub(crate) fn rival_value(response: &Option<Response>) -> Option<&[u8]> {
    let Some(Ok(Reply::Held {
        value,
        remaining: Some(_),
    })) = response
    else {
        return None;
    };
    last_holder_value(value)
}

/// Returns the last reader's value if a key's `value` is a list of readers, and otherwise `value`.
fn last_holder_value(value: &[u8]) -> Option<&[u8]> {
    if holder_id(value) == SHARED_LOCK_PREFIX.as_bytes() {
        // The list ends with that reader's value and a time, each on its own line.
        return value.rsplit(|byte| *byte == b'\n').nth(1);
    }
    Some(value)
}
