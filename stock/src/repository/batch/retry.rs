//! What happens to the requests of a transaction that was rolled back.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use super::{Batch, Group, LockWait, Outcome};
use crate::store::StoreError;

/// How often a single request is tried after conflicts with other writers.
const ATTEMPTS: u32 = 5;

/// How often several requests are tried together. After that the halves run alone.
const ATTEMPTS_TOGETHER: u32 = 2;

/// The longest pause before the second attempt. It grows with each attempt.
const PAUSE_MS: u64 = 10;

/// For how many seconds after a repeated request further ones are expected.
const REPEATS_EXPECTED: u64 = 10;

/// Whether clients have repeated requests lately. Clones share it.
///
/// An unexpected repeat is noticed only when its log entry is refused, and then the whole transaction starts over. To
/// search the log first costs each transaction a statement, so that is done only while repeats are expected.
#[derive(Debug, Clone)]
pub(in crate::repository) struct Repeats {
    start: Instant,
    /// In seconds since `start`.
    expected_until: Arc<AtomicU64>,
}

impl Default for Repeats {
    fn default() -> Self {
        Self {
            start: Instant::now(),
            expected_until: Arc::default(),
        }
    }
}

impl Repeats {
    pub(super) fn note(&self) {
        let until = self.start.elapsed().as_secs() + REPEATS_EXPECTED;
        self.expected_until.store(until, Ordering::Relaxed);
    }

    pub(super) fn are_recent(&self) -> bool {
        self.start.elapsed().as_secs() < self.expected_until.load(Ordering::Relaxed)
    }
}

impl Batch<'_> {
    /// Returns what to try after the database refused a group: the same again, the halves alone, or nothing.
    pub(super) async fn recover<'r>(
        &self,
        mut group: Group<'r>,
        error: &StoreError,
    ) -> Vec<Group<'r>> {
        tracing::debug!(%error, requests = group.requests.len(), "a transaction was rolled back");
        let is_repeat = matches!(error, StoreError::DuplicateRequest(_));
        let is_conflict = is_repeat || matches!(error, StoreError::Conflict(_));
        if is_conflict {
            self.meters.conflicts.increment(1);
        }
        if is_repeat && !group.check_log_first {
            group.check_log_first = true;
            return vec![group];
        }
        let is_single = group.requests.len() == 1;
        let attempts = if is_single {
            ATTEMPTS
        } else {
            ATTEMPTS_TOGETHER
        };
        group.conflicts += 1;
        if is_conflict && group.conflicts < attempts {
            self.pause(group.conflicts).await;
            return vec![group];
        }
        let may_concern_one =
            is_conflict || matches!(error, StoreError::Other(_) | StoreError::Damaged { .. });
        if is_single || !may_concern_one {
            group.leave(|_| Some(Outcome::Finished(Err(error.clone().into()))));
            return Vec::new();
        }
        let second_half = Group {
            requests: group.requests.split_off(group.requests.len() / 2),
            conflicts: 0,
            check_log_first: group.check_log_first,
        };
        group.conflicts = 0;
        vec![second_half, group]
    }

    /// Lets writers that have collided try again at different times. The commit loop never pauses, because all other
    /// requests of the instance wait behind it.
    async fn pause(&self, conflicts: u32) {
        if self.lock_wait == LockWait::Long {
            let pause = rand::random_range(0..=PAUSE_MS * u64::from(conflicts));
            tokio::time::sleep(Duration::from_millis(pause)).await;
        }
    }
}
