//! A request that does not wait for a holder. It makes one attempt for each of its choices, and
//! retries only after a tie, because the lock may then be free.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::attempt::{Acquisition, Failure, Plan};
use super::errors::most_telling;
use super::guard::Guard;
use crate::error::LockError;
use crate::failpoint::planted;

/// The most retries of one request.
const RETRIES: u32 = 4;
/// How long they may take together. The first attempts do not count, because a node that is slow
/// to connect could use up all of this time.
const RETRY_TIME: Duration = Duration::from_secs(2);

/// A choice, and why its last attempt failed.
pub(super) struct Tried<'a> {
    pub(super) choice: Acquisition<'a>,
    pub(super) failure: Failure,
}

/// Retries the choices that ended in a tie, one after another. `tried` must not be empty.
pub(super) async fn retry_ties(mut tried: Vec<Tried<'_>>) -> Result<Guard, LockError> {
    if !planted("ties-not-retried")
        && let Ok(Some(guard)) = timeout(RETRY_TIME, retry(&mut tried)).await
    {
        return Ok(guard);
    }
    Err(error_of(tried))
}

async fn retry(tried: &mut [Tried<'_>]) -> Option<Guard> {
    for earlier_ties in 0..RETRIES {
        let (tie, Tried { choice, failure }) = tried
            .iter_mut()
            .find_map(|it| Some((it.failure.rejection.tie.take()?, it)))?;
        let pause = tie.pause(earlier_ties, &choice.shared.nodes.rng);
        tracing::debug!(?pause, "retrying after a tie");
        sleep(pause).await;
        *failure = match choice.once(Plan::AFTER_TIE).await {
            Ok(guard) => return Some(guard),
            Err(failure) => failure,
        };
        choice.compare_ties(failure, &tie);
    }
    None
}

/// Returns the error of a request that has `tried` its choices in vain.
pub(super) fn error_of(tried: Vec<Tried<'_>>) -> LockError {
    most_telling(tried.into_iter().map(|it| it.failure.error).collect())
}
