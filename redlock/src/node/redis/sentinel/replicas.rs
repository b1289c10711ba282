//! Decides whether a replica follows the primary, while no majority of the Sentinels confirms it.
//! This is rule 5 under "Why a Sentinel failover is safe" in proofs.md.

use std::time::Duration;

use super::board::SENTINEL_POLL_INTERVAL;
use crate::clock::Moment;
use crate::node::primary::{CONFIRMATION_TTL, PrimaryStatus};

/// The rule applies to URLs with at least this many Sentinels. With fewer, one dead machine could
/// take both the majority and the only replica with it. So for a shorter list, the rule applies
/// only if this many exist, and none in the list names the primary any more.
pub(super) const MIN_SENTINELS_FOR_REPLICA_CHECK: usize = 3;

/// How long a single report from a replica can keep the answers good.
const REPLICA_REPORT_TTL: Duration = Duration::from_secs(3);

/// The state of one connection's `INFO` queries about its server's replicas.
pub(super) struct ReplicaCheck {
    /// When the query in flight was sent. Only one is in flight at a time.
    asked_at: Option<Moment>,
    /// The earliest time for the next query.
    next_at: Option<Moment>,
    state: ReplicaState,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ReplicaState {
    /// A good answer lets responses count.
    Trusted,
    /// Locks have stopped.
    Missing,
    /// The answers are good again, but they may all rest on one old report that a network cut
    /// delayed or a stalled server read late.
    Returning { since: Moment },
}

impl ReplicaCheck {
    /// Starts the check for a new connection. If locks were stopped in the node's `earlier` status,
    /// they stay stopped.
    pub(super) fn new(earlier: &PrimaryStatus, now: Moment) -> Self {
        let has_stopped =
            earlier.is_cut_off || is_confirmation_long_expired(earlier.confirmed_until, now);
        Self {
            asked_at: None,
            next_at: None,
            state: if has_stopped {
                ReplicaState::Missing
            } else {
                ReplicaState::Trusted
            },
        }
    }

    /// Returns whether a query is due, and if so records it as sent. `confirmed_until` is the time
    /// up to which responses have counted.
    pub(super) fn start_query_if_due(
        &mut self,
        confirmed_until: Option<Moment>,
        now: Moment,
    ) -> bool {
        if self.asked_at.is_some() || Some(now) < self.next_at {
            return false;
        }
        // The server may have been paused together with this client.
        let was_paused = match self.state {
            ReplicaState::Trusted => is_confirmation_long_expired(confirmed_until, now),
            ReplicaState::Missing | ReplicaState::Returning { .. } => self
                .next_at
                .is_some_and(|due| now.since(due) > CONFIRMATION_TTL),
        };
        if was_paused {
            self.state = ReplicaState::Missing;
        }
        self.asked_at = Some(now);
        self.next_at = Some(now.after(SENTINEL_POLL_INTERVAL));
        true
    }

    /// Records the answer to the query in flight. Returns the time until which responses may count,
    /// or `None` if the answer does not let them count.
    pub(super) fn record_answer(&mut self, is_good: bool, now: Moment) -> Option<Moment> {
        let is_good = is_good && !self.is_query_overdue(now);
        let asked_at = self.asked_at.take()?;
        self.state = match self.state {
            _ if !is_good => ReplicaState::Missing,
            ReplicaState::Missing => ReplicaState::Returning { since: now },
            ReplicaState::Returning { since } if asked_at.since(since) >= REPLICA_REPORT_TTL => {
                ReplicaState::Trusted
            }
            unchanged => unchanged,
        };
        (self.state == ReplicaState::Trusted).then(|| asked_at.after(CONFIRMATION_TTL))
    }

    /// Notes that a majority confirms the server, so earlier answers no longer matter.
    pub(super) fn reset_to_trusted(&mut self) {
        self.state = ReplicaState::Trusted;
    }

    /// Whether locks must stop.
    pub(super) fn must_stop_locks(&self, now: Moment) -> bool {
        self.state != ReplicaState::Trusted || self.is_query_overdue(now)
    }

    fn is_query_overdue(&self, now: Moment) -> bool {
        self.asked_at
            .is_some_and(|at| now > at.after(CONFIRMATION_TTL))
    }
}

/// Whether the last confirmation expired so long ago that the Sentinels may have switched.
fn is_confirmation_long_expired(confirmed_until: Option<Moment>, now: Moment) -> bool {
    confirmed_until.is_some_and(|until| now.since(until) >= REPLICA_REPORT_TTL)
}

#[cfg(test)]
mod tests {
    use super::super::fakes::timeline;
    use super::*;

    #[test]
    fn a_following_replica_confirms_the_primary_for_a_second_from_the_question() {
        let at = timeline();
        let mut replicas = ReplicaCheck::new(&PrimaryStatus::default(), at(0));
        assert!(replicas.start_query_if_due(None, at(0)));
        assert_eq!(replicas.record_answer(true, at(300)), Some(at(1_000)));
        assert!(!replicas.start_query_if_due(None, at(499)));
        assert!(replicas.start_query_if_due(None, at(500)));
        assert!(
            !replicas.start_query_if_due(None, at(1_500)),
            "a question is open"
        );
        assert!(!replicas.must_stop_locks(at(1_500)));
        assert!(replicas.must_stop_locks(at(1_501)));
        assert_eq!(replicas.record_answer(true, at(1_501)), None);
        replicas.reset_to_trusted();
        assert!(!replicas.must_stop_locks(at(1_501)));
    }

    #[test]
    fn a_new_connection_does_not_end_a_stop() {
        let at = timeline();
        for (is_cut_off, now, stops) in
            [(false, 2_999, false), (false, 3_000, true), (true, 0, true)]
        {
            let earlier = PrimaryStatus {
                confirmed_until: Some(at(0)),
                is_cut_off,
                ..PrimaryStatus::default()
            };
            assert_eq!(
                ReplicaCheck::new(&earlier, at(now)).must_stop_locks(at(now)),
                stops
            );
        }
    }

    /// Each letter stands for half a second: an answer is good (`+`) or bad (`-`), or the client is
    /// paused (`.`). It then counts (`y`), or locks are stopped (`n`).
    #[test]
    fn after_a_stop_or_a_long_pause_answers_must_be_good_for_over_three_seconds() {
        for (answers, expected) in [
            ("+-+++++++++", "ynnnnnnnnyy"),
            ("-++++++-++++++++", "nnnnnnnnnnnnnnny"),
            ("-++.......++++++++", "nnn.......nnnnnnny"),
            ("+......++", "y......yy"),
            ("+.......++++++++", "y.......nnnnnnny"),
        ] {
            let at = timeline();
            let mut replicas = ReplicaCheck::new(&PrimaryStatus::default(), at(0));
            let mut confirmed_until = None;
            let turn = |(turn, answer): (u64, char)| {
                if answer == '.' {
                    return '.';
                }
                let (asked, answered) = (at(turn * 500), at(turn * 500 + 100));
                assert!(replicas.start_query_if_due(confirmed_until, asked));
                let until = replicas.record_answer(answer == '+', answered);
                assert_eq!(replicas.must_stop_locks(answered), until.is_none());
                confirmed_until = confirmed_until.max(until);
                until.map_or('n', |_| 'y')
            };
            let outcomes: String = (0..).zip(answers.chars()).map(turn).collect();
            assert_eq!(outcomes, expected, "{answers}");
        }
    }

    #[test]
    fn a_stop_ends_after_three_seconds_in_which_no_question_was_over_a_second_late() {
        let at = timeline();
        for (times, ends) in [
            ([0, 1_500, 3_000], true),
            ([0, 1_500, 2_999], false),
            ([0, 1_501, 3_000], false),
        ] {
            let mut replicas = ReplicaCheck::new(&PrimaryStatus::default(), at(0));
            replicas.state = ReplicaState::Missing;
            for now in times.map(&at) {
                assert!(replicas.start_query_if_due(None, now));
                replicas.record_answer(true, now);
            }
            assert_eq!(replicas.state == ReplicaState::Trusted, ends, "{times:?}");
        }
    }
}
