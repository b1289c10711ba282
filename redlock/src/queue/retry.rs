//! When this process asks for a resource again.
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

    /// Notes a release by another process, or one that may have been missed. This process is next.
    pub(super) fn next_in_turn(&mut self, is_release: bool, now: Moment) {
        if is_release {
            self.prospect = Prospect::Free;
        } else if self.prospect != Prospect::Free {
            self.prospect = Prospect::Taken(now);
        }
    }

    /// Notes a release after which another process is next. That process may have taken another of
    /// its names meanwhile, so this one asks soon.
    pub(super) fn other_in_turn(&mut self, now: Moment) {
        self.prospect = Prospect::Taken(now.after(YIELD));
    }
}
