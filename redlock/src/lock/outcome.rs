//! Counts and logs the outcome of every request, even one that its caller cancels.

use tracing::Span;

use super::guard::Guard;
use crate::error::LockError;
use crate::metrics;

/// Records a request's outcome when dropped. If `finish` was never called, the request counts as
/// cancelled.
pub(super) struct RequestRecorder {
    span: Span,
    label: &'static str,
}

impl RequestRecorder {
    pub(super) fn new(span: Span) -> Self {
        let label = "cancelled";
        Self { span, label }
    }

    pub(super) fn finish(mut self, result: &Result<Guard, LockError>) {
        self.label = result.as_ref().map_or_else(outcome_label, |_| "acquired");
    }
}

impl Drop for RequestRecorder {
    fn drop(&mut self) {
        metrics::increment_counter("redlock_requests_total", Some(("outcome", self.label)), 1);
        tracing::debug!(parent: &self.span, outcome = self.label, "request ended");
    }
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
