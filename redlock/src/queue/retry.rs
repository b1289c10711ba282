//! Schedules this process's next attempt on a resource.
//!
//! The schedule belongs to the queue and not to a task. With `lock_any`, the first task of a queue
//! often leaves because it has got another name. If each task had its own schedule, every new first
//! task would start again with the shortest pause.

use super::backoff::Backoff;
use super::fairness::YIELD_PERIOD;
use crate::clock::Moment;

/// The schedule of attempts for one name.
#[derive(Default)]
pub(super) struct RetrySchedule {
    pub(super) expected: ExpectedLockState,
    pub(super) backoff: Backoff,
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
            ExpectedLockState::Asked(at)
            | ExpectedLockState::Taken(at)
            | ExpectedLockState::Tied(at) => Some(at),
        }
    }

    /// Schedules the retry of a failed attempt. If a release notice came during the attempt, the
    /// retry is due at once instead.
    pub(super) fn schedule_after_failure(&mut self, next_at: Moment) {
        if matches!(self.expected, ExpectedLockState::Asked(_)) {
            self.expected = ExpectedLockState::Taken(next_at);
        }
    }

    /// Schedules the retry after a tie. Only a release can bring it forward. The start of a
    /// subscription cannot, because that happens at the same moment for all rivals.
    pub(super) fn schedule_after_tie(&mut self, next_at: Moment) {
        if self.expected != ExpectedLockState::Free {
            self.expected = ExpectedLockState::Tied(next_at);
        }
    }

    /// Makes an attempt due now, because this process is next. Either another process has released
    /// the name, or the subscription has just begun and may have missed a release.
    pub(super) fn make_due_for_own_turn(&mut self, is_release: bool, now: Moment) {
        if is_release {
            self.expected = ExpectedLockState::Free;
        } else if matches!(
            self.expected,
            ExpectedLockState::Asked(_) | ExpectedLockState::Taken(_)
        ) {
            self.expected = ExpectedLockState::Taken(now);
        }
    }

    /// Postpones the next poll to `moment`, because another process has just begun its turn.
    pub(super) fn postpone_until(&mut self, moment: Moment) {
        if let ExpectedLockState::Taken(due_at) | ExpectedLockState::Tied(due_at) =
            &mut self.expected
        {
            *due_at = moment.max(*due_at);
        }
    }

    /// Schedules a poll for a `lock_any` task after a release, when it is another process's turn.
    /// That process may have acquired a different name in the meantime, which would leave this one
    /// free.
    pub(super) fn schedule_lock_any_poll(&mut self, now: Moment) {
        self.expected = ExpectedLockState::Taken(now.after(YIELD_PERIOD));
    }
}
