//! The times of a distribution, which all follow from its ttl.

use std::time::Duration;

/// The comments give the times for a ttl of 10 s.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    pub(crate) ttl: Duration,
}

impl Pace {
    /// How often a worker reads the members, and looks for free names: 0.5 s.
    pub(crate) fn tick(self) -> Duration {
        self.ttl / 20
    }

    /// How long a new member waits for others that start at the same time: 1 s.
    pub(crate) fn gathering(self) -> Duration {
        self.ttl / 10
    }

    /// The validity at which a worker renews its membership: 7.5 s.
    pub(crate) fn renewal_margin(self) -> Duration {
        self.ttl * 3 / 4
    }

    /// How long a member must have renewed before others give up names for it: 5 s, or two
    /// renewals. Half a tick allows for the error in reading its expiry.
    pub(super) fn settling(self) -> Duration {
        self.ttl / 2 - self.tick() / 2
    }

    /// How long a name stays free before any member takes it: 4 s. This is longer than the names of
    /// a crashed worker can expire before its membership does.
    pub(super) fn rescue(self) -> Duration {
        self.ttl * 2 / 5
    }

    /// How long a member waits for names that others hold, before it asks for them again: 10 s.
    pub(super) fn patience(self) -> Duration {
        self.ttl
    }
}
