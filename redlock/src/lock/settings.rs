//! A request's settings, and how they are validated.

use std::time::Duration;

use crate::error::LockError;
use crate::protocol::fencing::MAX_FENCE_FLOOR;
use crate::protocol::limits::{Access, Limits, LockOptions, TtlProblem};
use crate::protocol::lock_value::format_owner_if_invalid;
use crate::round::tie::MAX_TIE_RETRIES_WITHOUT_WAIT;

/// The settings of one lock request.
#[derive(Clone)]
pub(super) struct RequestSettings {
    pub(super) options: LockOptions,
    /// The request's own owner label, if it overrides the manager's.
    pub(super) owner: Option<String>,
    pub(super) retry_policy: RetryPolicy,
}

/// Whether a request retries after a failed attempt, and for how long.
#[derive(Clone, Copy)]
pub(crate) enum RetryPolicy {
    /// Make one attempt, and retry only after a tie, at most `max_retries` times.
    TiesOnly { max_retries: u32 },
    /// Keep retrying for this long, or forever if `None`.
    Wait(Option<Duration>),
}

impl RetryPolicy {
    /// Makes exactly one attempt.
    pub(crate) const NEVER: Self = Self::TiesOnly { max_retries: 0 };
    /// The policy of `try_lock` and its variants.
    pub(crate) const TRY_LOCK: Self = Self::TiesOnly {
        max_retries: MAX_TIE_RETRIES_WITHOUT_WAIT,
    };
}

impl RequestSettings {
    /// Returns the defaults.
    pub(super) fn new(limits: &Limits, retry_policy: RetryPolicy) -> Self {
        let options = LockOptions {
            ttl: limits.ttl,
            floor: 0,
            renew: true,
            max_hold: None,
            at_least: Duration::ZERO,
            access: Access::Exclusive,
            has_own_owner: false,
        };
        Self {
            options,
            owner: None,
            retry_policy,
        }
    }

    /// Validates the settings and fills in the values that attempts use. Returns an error for the
    /// first invalid setting.
    pub(super) fn validated(mut self, limits: &Limits) -> Result<Self, LockError> {
        let floor = self.options.floor;
        let invalid = |problem| {
            let LockOptions { ttl, at_least, .. } = self.options;
            let is_ttl_wrong = ttl > limits.max_ttl && problem != TtlProblem::AboveWeek;
            let ttl = if is_ttl_wrong { ttl } else { ttl.max(at_least) };
            LockError::InvalidTtl { ttl, problem }
        };
        let ttl = limits.effective_ttl(&self.options).map_err(invalid)?;
        if floor > MAX_FENCE_FLOOR {
            return Err(LockError::InvalidFenceFloor { floor });
        }
        if self.options.max_hold == Some(Duration::ZERO) {
            return Err(LockError::InvalidMaxHold);
        }
        if let Some(owner) = self.owner.as_deref().and_then(format_owner_if_invalid) {
            return Err(LockError::InvalidOwner { owner });
        }
        self.options.ttl = ttl;
        self.options.has_own_owner = self.owner.is_some();
        Ok(self)
    }
}
