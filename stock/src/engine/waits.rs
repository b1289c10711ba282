//! What a request has waited for, and for how long. The service logs that for a slow request.
//!
//! The service runs each handler in a [scope](Waits::scope). A job created in that scope picks up
//! the handle from a task-local, so the functions between the handler and the job need not pass it
//! along.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::{Duration, Instant};

use redlock::internals::Mutex;

use crate::domain::operation::StockKey;
use crate::domain::request::Request;

/// Shorter waits are left out of a summary.
const MIN_REPORTED_WAIT: Duration = Duration::from_millis(50);

tokio::task_local! {
    static CURRENT_WAITS: Waits;
}

/// What a request can wait for. The slow request warning prints these names in lower case, and
/// docs/monitoring.md explains them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wait {
    Client,
    Queue,
    Lease,
    Writer,
    Connection,
    Rows,
    Database,
    Commit,
}

/// The waits of one request. Clones share them. `Waits::default()` records nothing.
#[derive(Debug, Clone, Default)]
pub(crate) struct Waits(Option<Arc<Mutex<WaitTimeline>>>);

/// What a request has done so far.
#[derive(Debug, Clone)]
pub(crate) struct WaitTimeline {
    /// `None` until the request has become a job.
    pub(crate) request: Option<Arc<Request>>,
    /// The record whose row was stuck, or else the first record of the job.
    pub(crate) record: Option<StockKey>,
    totals: Vec<(Wait, Duration)>,
    current_wait: Wait,
    since: Instant,
}

impl Waits {
    /// Starts a timeline. The first wait is for the client to send the request's body.
    pub(crate) fn start(now: Instant) -> Self {
        Self(Some(Arc::new(Mutex::new(WaitTimeline {
            request: None,
            record: None,
            totals: Vec::new(),
            current_wait: Wait::Client,
            since: now,
        }))))
    }

    /// Runs `future` so that [`current`](Self::current) returns this handle inside it.
    pub(crate) fn scope<F: Future>(self, future: F) -> impl Future<Output = F::Output> {
        CURRENT_WAITS.scope(self, future)
    }

    pub(crate) fn current() -> Self {
        CURRENT_WAITS.try_with(Self::clone).unwrap_or_default()
    }

    /// Ends the current wait and starts timing `wait`.
    pub(crate) fn begin(&self, wait: Wait) {
        self.update(|timeline| {
            if timeline.current_wait != wait {
                timeline.switch_to(wait, Instant::now());
            }
        });
    }

    pub(super) fn set_request(&self, request: &Arc<Request>) {
        self.update(|timeline| timeline.request = Some(request.clone()));
    }

    pub(super) fn set_record(&self, record: Option<StockKey>) {
        self.update(|timeline| timeline.record = record);
    }

    /// Returns the waits up to now.
    pub(crate) fn timeline_if_recorded(&self, now: Instant) -> Option<WaitTimeline> {
        let mut timeline = self.0.as_ref()?.lock().clone();
        timeline.switch_to(timeline.current_wait, now);
        Some(timeline)
    }

    fn update(&self, change: impl FnOnce(&mut WaitTimeline)) {
        if let Some(timeline) = &self.0 {
            change(&mut timeline.lock());
        }
    }
}

impl WaitTimeline {
    /// Lists the waits, the longest first: `rows 20.4 s, commit 0.6 s`.
    pub(crate) fn summary(&self) -> String {
        let mut totals = self.totals.clone();
        totals.retain(|(_, total)| *total >= MIN_REPORTED_WAIT);
        totals.sort_by_key(|(_, total)| Reverse(*total));
        let texts = totals
            .iter()
            .map(|(wait, total)| format!("{wait:?} {:.1} s", total.as_secs_f64()));
        Vec::from_iter(texts).join(", ").to_lowercase()
    }

    fn switch_to(&mut self, next: Wait, now: Instant) {
        let ended = std::mem::replace(&mut self.current_wait, next);
        let took = now.saturating_duration_since(self.since);
        self.since = now;
        match self.totals.iter_mut().find(|(wait, _)| *wait == ended) {
            Some((_, total)) => *total += took,
            None => self.totals.push((ended, took)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_summary_of_a_request_sums_each_kind_and_lists_the_longest_first() {
        let start = Instant::now();
        let at = |millis| start + Duration::from_millis(millis);
        let waits = Waits::start(start);
        for (millis, wait) in [
            (1, Wait::Lease),
            (700, Wait::Rows),
            (1_200, Wait::Commit),
            (1_300, Wait::Rows),
        ] {
            waits.update(|timeline| timeline.switch_to(wait, at(millis)));
        }
        let summary = waits.timeline_if_recorded(at(1_800)).unwrap().summary();
        assert_eq!(summary, "rows 1.0 s, lease 0.7 s, commit 0.1 s");
    }
}
