//! Schedules this process's next attempt on a resource.
//!
//! The schedule belongs to the queue and not to a task. With `lock_any`, the first task of a queue
//! often leaves because it has got another name. If each task had its own schedule, every new first
//! task would start again with the shortest pause.

use std::collections::BTreeSet;
use std::time::Duration;

use super::backoff::{Backoff, MIN_PAUSE};
use crate::clock::Moment;
use crate::rng::Rng;

/// The schedule of attempts for one name.
#[derive(Default)]
pub(super) struct RetrySchedule {
    pub(super) expected: ExpectedLockState,
    pub(super) backoff: Backoff,
    /// When the next attempt is due at the latest, by the notices since the last one began.
    due_by_notice: Option<Moment>,
    /// The nodes that have reported a release and called this process since the last attempt
    /// began.
    released_on: BTreeSet<usize>,
    /// Whether a call without a release has come since then.
    was_called: bool,
    /// How long a quorum took to respond when the last attempt began.
    round_trip: Duration,
}

/// The state in which this process expects its next attempt to find the lock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum ExpectedLockState {
    /// The name was released, or was not tried yet.
    #[default]
    Free,
    /// An attempt is in progress. It will have ended by this time, unless its future is no longer
    /// polled.
    Asked(Moment),
    /// Another process holds the lock, or it is that process's turn. The next attempt is due at
    /// this time.
    Taken(Moment),
    /// The last attempt ended in a tie. The next one is due at this time, or after a release.
    Tied(Moment),
}

impl RetrySchedule {
    /// Returns when the next attempt is due, or `None` if the lock seems to be free. `None` sorts
    /// before any time.
    pub(super) fn next_attempt_not_before(&self) -> Option<Moment> {
        match self.expected {
            ExpectedLockState::Free => None,
            ExpectedLockState::Asked(at) => Some(at),
            ExpectedLockState::Taken(at) | ExpectedLockState::Tied(at) => {
                Some(self.due_by_notice.map_or(at, |due| due.min(at)))
            }
        }
    }

    /// Records the start of an attempt that will have ended by `deadline`.
    pub(super) fn start_attempt(&mut self, deadline: Moment, round_trip: Duration) {
        self.expected = ExpectedLockState::Asked(deadline);
        self.due_by_notice = None;
        self.released_on.clear();
        let calls = &mut self.backoff.answered_calls;
        *calls = calls.saturating_add(std::mem::take(&mut self.was_called).into());
        self.round_trip = round_trip.max(MIN_PAUSE);
    }

    /// Schedules the retry of a failed attempt. If a release notice came during the attempt, the
    /// retry is due at once instead.
    pub(super) fn schedule_after_failure(&mut self, next_at: Moment) {
        if matches!(self.expected, ExpectedLockState::Asked(_)) {
            self.expected = ExpectedLockState::Taken(next_at);
        }
    }

    /// Schedules the retry after a tie. Only a notice can bring it forward. The start of a
    /// subscription cannot, because that happens at the same moment for all rivals.
    pub(super) fn schedule_after_tie(&mut self, next_at: Moment) {
        if self.expected != ExpectedLockState::Free {
            self.expected = ExpectedLockState::Tied(next_at);
        }
    }

    /// Makes an attempt due now, because the subscription has just begun.
    pub(super) fn make_due_unless_tied(&mut self, now: Moment) {
        if matches!(
            self.expected,
            ExpectedLockState::Asked(_) | ExpectedLockState::Taken(_)
        ) {
            self.expected = ExpectedLockState::Taken(now);
        }
    }

    /// Records that the node at index `node` has reported a release, after which it is this
    /// process's turn. An attempt could get ahead of that release on the other nodes, so it waits
    /// for a `quorum` of them, but only briefly, because their lists may differ.
    pub(super) fn record_release(&mut self, node: usize, quorum: usize, now: Moment) {
        self.released_on.insert(node);
        if self.released_on.len() >= quorum {
            self.expected = ExpectedLockState::Free;
        } else {
            self.ask_no_later_than(now.after(self.round_trip));
        }
    }

    /// Records that another process has called this one without releasing the lock.
    pub(super) fn record_call(&mut self, rng: &Rng, now: Moment) {
        self.was_called = true;
        let pause = self.backoff.pause_after_call(self.round_trip, rng);
        self.ask_no_later_than(now.after(pause));
    }

    /// Brings the next attempt forward to `moment`, even if the present one has yet to fail.
    pub(super) fn ask_no_later_than(&mut self, moment: Moment) {
        self.due_by_notice = Some(self.due_by_notice.map_or(moment, |due| due.min(moment)));
    }
}
