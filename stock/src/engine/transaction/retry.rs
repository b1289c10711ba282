//! What happens to the jobs of a transaction that was rolled back.

use std::time::Duration;

use super::{AfterLockTimeout, Batch, JobOutcome};
use crate::error_chain::chain;
use crate::store::{RowLockWait, StoreError};

/// How many times a batch with a single job is tried if it keeps conflicting with other
/// transactions.
const MAX_SINGLE_JOB_ATTEMPTS: u32 = 5;

/// How many times a batch with several jobs is tried before it is split into halves, each with its
/// own transaction.
const MAX_ATTEMPTS_BEFORE_SPLIT: u32 = 2;

/// The longest pause before the second attempt. It grows with each attempt.
const BACKOFF_STEP_MS: u64 = 10;

impl Batch<'_, '_> {
    /// Returns the batches to run after this batch's transaction has failed: the same batch, or its
    /// two halves. If no retry is left or can help, fails the jobs with `error` and returns no
    /// batch.
    pub(super) async fn batches_to_retry(mut self, error: &StoreError) -> Vec<Self> {
        tracing::debug!(error = %chain(error), requests = self.members.len(), "a transaction was rolled back");
        if error.is_missing_privilege() && self.return_forwarded_jobs_to_senders(error) {
            tracing::warn!(
                error = %chain(error),
                "the database user is missing a privilege; this instance will return forwarded \
                 requests to their senders and resign as the writer"
            );
            return if self.members.is_empty() {
                Vec::new()
            } else {
                vec![self]
            };
        }
        let is_conflict = matches!(
            error,
            StoreError::Conflict(_) | StoreError::DuplicateRequest(_)
        );
        if is_conflict {
            self.meters.conflicts.increment(1);
        }
        let is_single = self.members.len() == 1;
        let attempts = if is_single {
            MAX_SINGLE_JOB_ATTEMPTS
        } else {
            MAX_ATTEMPTS_BEFORE_SPLIT
        };
        self.conflicts += 1;
        let gives_up = error.is_lock_timeout() && self.after_lock_timeout == AfterLockTimeout::Fail;
        if is_conflict && self.conflicts < attempts && !gives_up {
            self.back_off().await;
            return vec![self];
        }
        let may_concern_one =
            is_conflict || matches!(error, StoreError::Other(_) | StoreError::Damaged { .. });
        if is_single || gives_up || !may_concern_one {
            self.remove_jobs(|_| Some(JobOutcome::Finished(Err(error.clone().into()))));
            return Vec::new();
        }
        self.conflicts = 0;
        let second_half = Self {
            members: self.members.split_off(self.members.len() / 2),
            ..self
        };
        vec![second_half, self]
    }

    /// Fails the forwarded jobs, so that their senders run them. Only these jobs need database
    /// privileges on the forwarding fence. Returns whether there were any.
    fn return_forwarded_jobs_to_senders(&mut self, error: &StoreError) -> bool {
        self.remove_jobs(|job| {
            job.forwarded
                .map(|_| JobOutcome::Finished(Err(error.clone().into())))
        })
    }

    /// Sleeps for a random time, so that conflicting transactions retry at different moments. The
    /// commit loop never pauses, because all other jobs of the instance wait behind it.
    async fn back_off(&self) {
        if self.lock_wait == RowLockWait::Long {
            let pause = rand::random_range(0..=BACKOFF_STEP_MS * u64::from(self.conflicts));
            tokio::time::sleep(Duration::from_millis(pause)).await;
        }
    }
}
