//! Classifies the errors of attempts, and derives a request's error from them.

use crate::clock::Moment;
use crate::error::{Cause, LockError};
use crate::shared::Shared;

/// Builds the timeout error for a request that has been waiting since `start`.
pub(super) fn timeout_error(
    shared: &Shared,
    label: &str,
    start: Moment,
    last: LockError,
) -> LockError {
    LockError::TimedOut {
        resource: label.to_owned(),
        waited: shared.nodes.clock.now().since(start),
        last: Box::new(last),
    }
}

/// Whether the name's key holds something other than a lease, which means that the name will not
/// become free.
pub(super) fn is_caused_by_data_key(error: &LockError) -> bool {
    match error {
        LockError::Unavailable { nodes, .. } => {
            nodes.iter().any(|node| node.cause == Cause::WrongType)
        }
        LockError::Contended { never_expires, .. } => *never_expires,
        _ => false,
    }
}

/// Picks the error to report when every name has failed. It prefers a node failure, then a name
/// that no client has won, then the lease that ends first. Names whose keys hold data come last.
pub(super) fn most_relevant_error(errors: Vec<LockError>) -> LockError {
    let rank = |error: &LockError| {
        let lease = match error {
            LockError::Contended {
                holder,
                retry_after,
                ..
            } => Some((holder.is_some(), *retry_after)),
            _ => None,
        };
        (is_caused_by_data_key(error), lease)
    };
    let first = errors.into_iter().min_by_key(rank);
    first.expect("a request has at least one name")
}

/// Returns the `outcome` label for a request or attempt that failed with `error`.
pub(super) fn outcome_label(error: &LockError) -> &'static str {
    match error {
        LockError::TimedOut { last, .. } => outcome_label(last),
        LockError::Contended { .. } => "contended",
        LockError::Unavailable { .. } => "unavailable",
        _ => "invalid",
    }
}
