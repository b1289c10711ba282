//! Runs a lock request from start to finish, and counts and logs its outcome even if its caller
//! cancels it.

use std::slice;
use std::sync::Arc;

use tracing::field::debug;
use tracing::{Instrument as _, Span};

use super::attempt::{AttemptContext, AttemptPlan};
use super::errors::outcome_label;
use super::guard::Guard;
use super::settings::{RequestSettings, RetryPolicy};
use super::trying::{FailedChoice, retry_ties};
use super::waiting::{guard_for_handed_over_lease, wait_for_any_choice};
use super::{RequestedNames, any};
use crate::clock::Moment;
use crate::error::LockError;
use crate::metrics;
use crate::protocol::resource::Resource;
use crate::shared::Shared;

pub(super) async fn acquire(
    shared: Arc<Shared>,
    wanted: RequestedNames,
    settings: RequestSettings,
) -> Result<Guard, LockError> {
    let label = wanted.label();
    let settings = settings.validated(&shared.nodes.limits);
    let ttl = settings
        .as_ref()
        .ok()
        .map(|settings| debug(settings.options.ttl));
    let span = tracing::debug_span!("lock", resource = &*label, ttl);
    let recorder = OutcomeRecorder::new(span.clone());
    let start = shared.nodes.clock.now();
    let acquiring = async {
        let settings = settings.as_ref().map_err(LockError::clone)?;
        match &wanted {
            RequestedNames::All(resource) => {
                acquire_all(&shared, resource, &label, settings, start).await
            }
            // Box this rare case, so that it does not enlarge the future of every request.
            RequestedNames::Any(names) => {
                Box::pin(any::acquire(&shared, names, &label, settings, start)).await
            }
        }
    };
    let result = acquiring.instrument(span).await;
    recorder.finish(&result);
    if result.is_ok() {
        metrics::record_time_since("redlock_wait_seconds", shared.nodes.clock, start);
    }
    result
}

/// Acquires all names of `resource`, or none, for a request that was made at `start`. Errors refer
/// to the resource as `label`.
async fn acquire_all(
    shared: &Arc<Shared>,
    resource: &Resource,
    label: &str,
    settings: &RequestSettings,
    start: Moment,
) -> Result<Guard, LockError> {
    let keys = resource.validated_lock_keys(&shared.prefix)?;
    let choice = AttemptContext::new(shared, label, &keys, settings, start);
    match settings.retry_policy {
        RetryPolicy::TiesOnly { max_retries } => {
            shared.queue.end_kept_turns_on(&keys);
            let plan = AttemptPlan::WITHOUT_WAITING;
            let tried = match choice.attempt_without_queueing(plan).await {
                Ok(guard) => return Ok(guard),
                Err(failure) => vec![FailedChoice { choice, failure }],
            };
            // Box the retries, so that they do not enlarge the future of every request.
            Box::pin(retry_ties(tried, max_retries)).await
        }
        RetryPolicy::Wait(wait) => {
            // Box this rare case, so that it does not enlarge the future of every request.
            if let Some(lease) = shared
                .queue
                .continue_kept_turn(&keys, settings.options, start)
                && let Some(guard) = Box::pin(guard_for_handed_over_lease(&choice, lease)).await
            {
                return Ok(guard);
            }
            wait_for_any_choice(slice::from_ref(&choice), label, start, wait).await
        }
    }
}

/// Records a request's outcome when dropped. If `finish` was never called, the request counts as
/// cancelled.
struct OutcomeRecorder {
    span: Span,
    label: &'static str,
}

impl OutcomeRecorder {
    fn new(span: Span) -> Self {
        let label = "cancelled";
        Self { span, label }
    }

    fn finish(mut self, result: &Result<Guard, LockError>) {
        self.label = result.as_ref().map_or_else(outcome_label, |_| "acquired");
    }
}

impl Drop for OutcomeRecorder {
    fn drop(&mut self) {
        metrics::increment_counter("redlock_requests_total", Some(("outcome", self.label)), 1);
        tracing::debug!(parent: &self.span, outcome = self.label, "request ended");
    }
}
