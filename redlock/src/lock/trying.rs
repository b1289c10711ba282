//! Runs a request that does not wait for the lock's holder. It tries each of its choices once, and
//! retries only after a tie, because the lock may then still be free.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::attempt::{AttemptContext, AttemptFailure, AttemptPlan};
use super::errors::most_relevant_error;
use super::guard::Guard;
use crate::error::LockError;
use crate::failpoint::planted;

/// The time limit for all retries of a request together. The first attempts do not count towards
/// it, because a node that is slow to connect could use it all up.
const TIE_RETRY_TIMEOUT: Duration = Duration::from_secs(2);

/// A resource that the request has tried, and why its last attempt failed.
pub(super) struct FailedChoice<'a> {
    pub(super) choice: AttemptContext<'a>,
    pub(super) failure: AttemptFailure,
}

/// Retries the choices that ended in a tie, one after another. `tried` must not be empty.
pub(super) async fn retry_ties(
    mut tried: Vec<FailedChoice<'_>>,
    max_retries: u32,
) -> Result<Guard, LockError> {
    if !planted("ties-not-retried")
        && let Ok(Some(guard)) =
            timeout(TIE_RETRY_TIMEOUT, run_tie_retries(&mut tried, max_retries)).await
    {
        return Ok(guard);
    }
    Err(error_to_report(tried))
}

async fn run_tie_retries(tried: &mut [FailedChoice<'_>], max_retries: u32) -> Option<Guard> {
    for earlier_ties in 0..max_retries {
        let (tie, FailedChoice { choice, failure }) = tried
            .iter_mut()
            .find_map(|failed| Some((failed.failure.retry_hints.tie.take()?, failed)))?;
        let pause = tie.pause_before_retry(earlier_ties, &choice.shared.nodes.rng);
        tracing::debug!(?pause, "retrying after a tie");
        sleep(pause).await;
        *failure = match choice
            .attempt_without_queueing(AttemptPlan::RETRY_AFTER_TIE)
            .await
        {
            Ok(guard) => return Some(guard),
            Err(failure) => failure,
        };
        choice.compare_with_earlier_tie(failure, &tie);
    }
    None
}

/// Returns the error for a request whose choices have all failed.
pub(super) fn error_to_report(tried: Vec<FailedChoice<'_>>) -> LockError {
    most_relevant_error(
        tried
            .into_iter()
            .map(|failed| failed.failure.error)
            .collect(),
    )
}
