//! Acquires one resource: all of its names, or none.

use std::slice;
use std::sync::Arc;

use super::attempt::{Acquisition, AttemptPlan};
use super::guard::Guard;
use super::settings::{RequestSettings, RetryPolicy};
use super::trying::{FailedChoice, retry_ties};
use super::waiting::wait_for_any_choice;
use crate::clock::Moment;
use crate::error::LockError;
use crate::protocol::resource::Resource;
use crate::shared::Shared;

/// Acquires `resource` for a request that was made at `start`. Errors refer to the resource as
/// `label`.
pub(super) async fn acquire(
    shared: &Arc<Shared>,
    resource: &Resource,
    label: &str,
    settings: &RequestSettings,
    start: Moment,
) -> Result<Guard, LockError> {
    let keys = resource.keys(&shared.prefix)?;
    let choice = Acquisition::new(shared, label, &keys, settings);
    match settings.retry_policy {
        RetryPolicy::Never => choice
            .attempt_without_queueing(AttemptPlan::WITHOUT_WAITING)
            .await
            .map_err(|failure| failure.error),
        RetryPolicy::TiesOnly => match choice
            .attempt_without_queueing(AttemptPlan::WITHOUT_WAITING)
            .await
        {
            Ok(guard) => Ok(guard),
            // Box the retries, so that they do not enlarge the future of every request.
            Err(failure) => Box::pin(retry_ties(vec![FailedChoice { choice, failure }])).await,
        },
        RetryPolicy::Wait(wait) => {
            wait_for_any_choice(slice::from_ref(&choice), label, start, wait).await
        }
    }
}
