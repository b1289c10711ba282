//! Counts and logs the outcome of each request, also if its caller gives up.

use tracing::Span;

use super::guard::Guard;
use crate::error::LockError;
use crate::metrics;

/// Reports one request when it is dropped. Without a result, the request was cancelled.
pub(super) struct Report {
    span: Span,
    label: &'static str,
}

impl Report {
    pub(super) fn new(span: Span) -> Self {
        let label = "cancelled";
        Self { span, label }
    }

    pub(super) fn finish(mut self, result: &Result<Guard, LockError>) {
        self.label = result.as_ref().map_or_else(label_of, |_| "acquired");
    }
}

impl Drop for Report {
    fn drop(&mut self) {
        metrics::count("redlock_requests_total", Some(("outcome", self.label)), 1);
        tracing::debug!(parent: &self.span, outcome = self.label, "request ended");
    }
}

/// Returns the outcome of a request or an attempt that has failed with `error`.
pub(super) fn label_of(error: &LockError) -> &'static str {
    match error {
        LockError::TimedOut { last, .. } => label_of(last),
        LockError::Contended { .. } => "contended",
        LockError::Unavailable { .. } => "unavailable",
        _ => "invalid",
    }
}
