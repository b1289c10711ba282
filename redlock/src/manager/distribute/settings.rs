//! The settings of a distribution, and the lock requests that follow from them.

use std::time::Duration;

use crate::error::LockError;
use crate::lock::LockRequest;
use crate::manager::Redlock;
use crate::protocol::distribution::pace::Pace;
use crate::protocol::resource::{MAX_KEYS_PER_RESOURCE, Resource};

const DEFAULT_GRACE: Duration = Duration::from_secs(5);

pub(super) struct Settings {
    pub(super) redlock: Redlock,
    /// Sorted, and without duplicates.
    pub(super) names: Resource,
    pub(super) pace: Pace,
    pub(super) grace: Duration,
    pub(super) owner: Option<String>,
    pub(super) fence_floor: u64,
}

impl Settings {
    pub(super) fn new(redlock: &Redlock, names: Resource) -> Self {
        let ttl = redlock.shared.nodes.limits.ttl;
        Self {
            redlock: redlock.clone(),
            names,
            pace: Pace { ttl },
            grace: DEFAULT_GRACE,
            owner: None,
            fence_floor: 0,
        }
    }

    /// Checks the number of names, and the options.
    pub(super) fn check(&self) -> Result<(), LockError> {
        let names = self.names.names();
        if !(1..=MAX_KEYS_PER_RESOURCE).contains(&names.len()) {
            return Err(LockError::InvalidResource {
                resource: self.names.to_string(),
                reason: format!(
                    "`distribute` takes 1 to {MAX_KEYS_PER_RESOURCE} different names, not {}",
                    names.len()
                ),
            });
        }
        self.request(&names[0]).check_settings()
    }

    /// Returns the validity at which a task is told to stop: a quarter of what a new lease has.
    pub(super) fn stop_margin(&self) -> Duration {
        let max_hold = self.redlock.max_hold.unwrap_or(Duration::MAX);
        self.pace.ttl.min(max_hold) / 4
    }

    /// Returns the request for one of the names.
    pub(super) fn request(&self, name: &str) -> LockRequest {
        let request = self.redlock.try_lock(name).ttl(self.pace.ttl);
        let request = request.fence_floor(self.fence_floor);
        match &self.owner {
            Some(owner) => request.owner(owner),
            None => request,
        }
    }
}
