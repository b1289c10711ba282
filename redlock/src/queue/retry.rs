//! When this process asks for a name again, on behalf of tasks that wait for any of several names.
//!
//! The schedule belongs to the queue and not to a task. While other names change hands, the first
//! task changes all the time, and each new one would begin with the shortest pause.

use super::backoff::Backoff;
use super::fairness::YIELD;
use crate::clock::Moment;

/// The schedule of attempts for one name.
#[derive(Default)]
pub(super) struct Retry {
    pub(super) prospect: Prospect,
    pub(super) backoff: Backoff,
}

/// What this process expects of an attempt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Prospect {
    /// The name was released, or was not tried yet.
    #[default]
    Free,
    /// An attempt is under way. It is over by this time, unless its future is not polled.
    Asked(Moment),
    /// Another process has the name, or goes first. The next attempt is due at this time.
    Taken(Moment),
}

impl Retry {
    /// Returns when the next attempt is due. `None`, which sorts first, if the name seems free.
    pub(super) fn due_at(&self) -> Option<Moment> {
        match self.prospect {
            Prospect::Free => None,
            Prospect::Asked(at) | Prospect::Taken(at) => Some(at),
        }
    }

    /// Notes a failed attempt. A release that was announced during the attempt stays known.
    pub(super) fn failed(&mut self, next_at: Moment) {
        if matches!(self.prospect, Prospect::Asked(_)) {
            self.prospect = Prospect::Taken(next_at);
        }
    }

    /// Notes a release by another process, or one that may have been missed.
    pub(super) fn notified(&mut self, is_release: bool, is_next: bool, now: Moment) {
        self.prospect = match (is_release, is_next) {
            (true, true) => Prospect::Free,
            // The process whose turn it is may have taken another name meanwhile.
            (true, false) => Prospect::Taken(now.after(YIELD)),
            (false, true) if self.prospect != Prospect::Free => Prospect::Taken(now),
            (false, _) => self.prospect,
        };
    }
}
