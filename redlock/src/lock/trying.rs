//! A request that does not wait for a holder. It makes one attempt for each of its choices, and
//! retries only after a tie, because the lock may then be free.

use std::time::Duration;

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
pub(super) struct Refused<'a> {
    pub(super) choice: Acquisition<'a>,
    pub(super) failure: Failure,
}

/// Retries those of `refused` that ended in a tie, one after another. There is at least one.
pub(super) async fn retry_ties(mut refused: Vec<Refused<'_>>) -> Result<Guard, LockError> {
    let nodes = &refused[0].choice.shared.nodes;
    let until = nodes.clock.now().after(RETRY_TIME);
    for earlier_ties in 0..RETRIES {
        let tied = refused
            .iter_mut()
            .find_map(|it| Some((it.failure.rejection.tie.take()?, it)));
        let Some((tie, Refused { choice, failure })) = tied else {
            break;
        };
        let pause = tie.pause(earlier_ties, &nodes.rng);
        if nodes.clock.now().after(pause + tie.round_trip) > until || planted("ties-not-retried") {
            break;
        }
        tracing::debug!(?pause, "retrying after a tie");
        tokio::time::sleep(pause).await;
        *failure = match choice.once(Plan::AFTER_TIE).await {
            Ok(guard) => return Ok(guard),
            Err(failure) => failure,
        };
        if !choice.note_new_rival(failure, &tie) {
            // The same values refuse again, so a client holds the lock or is still trying.
            failure.rejection.tie = None;
        }
    }
    Err(error_of(refused))
}

/// Returns the error of a request all of whose choices were `refused`.
pub(super) fn error_of(refused: Vec<Refused<'_>>) -> LockError {
    most_telling(refused.into_iter().map(|it| it.failure.error).collect())
}
