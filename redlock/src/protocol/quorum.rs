//! Counts votes to decide whether a round is won, lost or still pending. This involves neither I/O
//! nor time.

/// How many of `nodes` must agree: ⌊N/2⌋ + 1.
pub const fn quorum(nodes: usize) -> usize {
    nodes / 2 + 1
}

/// Returns the value that appears on a quorum of the `nodes`, if any.
pub(crate) fn value_on_quorum<'a>(
    values: impl Iterator<Item = &'a [u8]>,
    nodes: usize,
) -> Option<&'a [u8]> {
    let values: Vec<_> = values.collect();
    let count = |value| values.iter().filter(|other| **other == value).count();
    values
        .iter()
        .copied()
        .find(|value| count(*value) >= quorum(nodes))
}

/// Where a round stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VoteOutcome {
    /// A quorum is possible, but not reached yet.
    Pending,
    /// A quorum said yes.
    Won,
    /// A quorum is no longer possible.
    Lost,
}

/// The votes of one round, counted over all nodes, whether they respond or not.
#[derive(Clone, Copy, Debug)]
pub struct Tally {
    nodes: usize,
    yes: usize,
    no: usize,
    failed: usize,
}

impl Tally {
    /// Starts without votes.
    pub const fn new(nodes: usize) -> Self {
        Self {
            nodes,
            yes: 0,
            no: 0,
            failed: 0,
        }
    }

    /// Counts a node that agreed.
    pub fn yes(&mut self) {
        self.yes += 1;
    }

    /// Counts a node that rejected the request.
    pub fn no(&mut self) {
        self.no += 1;
    }

    /// Counts a node that failed.
    pub fn failed(&mut self) {
        self.failed += 1;
    }

    /// Returns how many nodes have responded or failed.
    pub const fn responded(&self) -> usize {
        self.yes + self.no + self.failed
    }

    /// Returns `Won` as soon as yes ≥ quorum, and `Lost` as soon as yes + missing < quorum. A round
    /// therefore always ends, even if half of an even number of nodes are down.
    pub const fn outcome(&self) -> VoteOutcome {
        let quorum = quorum(self.nodes);
        let missing = self.nodes - self.responded();
        if self.yes >= quorum {
            VoteOutcome::Won
        } else if self.yes + missing < quorum {
            VoteOutcome::Lost
        } else {
            VoteOutcome::Pending
        }
    }

    /// Whether a quorum of nodes has agreed or rejected, even if they differ.
    pub(crate) const fn has_quorum_voted(&self) -> bool {
        self.yes + self.no >= quorum(self.nodes)
    }

    /// Returns the number of nodes for each kind of vote, for the metrics.
    pub(crate) const fn counts_by_vote(&self) -> [(&'static str, usize); 4] {
        [
            ("yes", self.yes),
            ("no", self.no),
            ("failed", self.failed),
            ("silent", self.nodes - self.responded()),
        ]
    }

    /// Whether a quorum is impossible because of rejections alone, even if all failed nodes agree.
    pub const fn too_many_rejected(&self) -> bool {
        self.no > self.nodes - quorum(self.nodes)
    }

    /// Whether the missing votes can still make [`too_many_rejected`](Self::too_many_rejected)
    /// true.
    pub(crate) const fn may_get_too_many_rejections(&self) -> bool {
        let missing = self.nodes - self.responded();
        !self.too_many_rejected() && self.no + missing > self.nodes - quorum(self.nodes)
    }

    /// Whether so many nodes have failed that the rest cannot form a quorum.
    pub const fn too_many_failed(&self) -> bool {
        self.failed > self.nodes - quorum(self.nodes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tally(nodes: usize, yes: usize, no: usize, failed: usize) -> Tally {
        Tally {
            nodes,
            yes,
            no,
            failed,
        }
    }

    #[test]
    fn a_quorum_is_a_strict_majority_of_the_nodes() {
        assert_eq!([1, 2, 3, 4, 5].map(quorum), [1, 2, 2, 3, 3]);
    }

    #[test]
    fn a_quorum_vote_is_lost_once_half_of_an_even_number_of_nodes_fail() {
        assert_eq!(tally(4, 2, 0, 2).outcome(), VoteOutcome::Lost);
        assert_eq!(tally(4, 2, 0, 1).outcome(), VoteOutcome::Pending);
    }

    #[test]
    fn a_quorum_vote_is_lost_as_soon_as_a_majority_is_impossible() {
        assert_eq!(tally(5, 0, 0, 3).outcome(), VoteOutcome::Lost);
        assert_eq!(tally(5, 2, 1, 2).outcome(), VoteOutcome::Lost);
        assert_eq!(tally(5, 2, 0, 2).outcome(), VoteOutcome::Pending);
    }

    #[test]
    fn a_complete_quorum_vote_is_decided_and_later_votes_never_change_a_decision() {
        for nodes in 1..=7 {
            for yes in 0..=nodes {
                for no in 0..=nodes - yes {
                    for failed in 0..=nodes - yes - no {
                        check(tally(nodes, yes, no, failed));
                    }
                }
            }
        }
    }

    fn check(tally: Tally) {
        let outcome = tally.outcome();
        if tally.responded() == tally.nodes {
            assert_ne!(outcome, VoteOutcome::Pending, "{tally:?}");
            return;
        }
        let steps: [fn(&mut Tally); 3] = [Tally::yes, Tally::no, Tally::failed];
        for step in steps {
            let mut next = tally;
            step(&mut next);
            assert!(
                outcome == VoteOutcome::Pending || next.outcome() == outcome,
                "{tally:?} {next:?}"
            );
        }
    }
}
