//! Logs a warning when a change is slow.

use std::time::{Duration, Instant};

use redlock::internals::Mutex;
use tokio::runtime::Handle;
use tracing::{Instrument as _, Span};

use crate::domain::operation::Id;
use crate::domain::request::{OrderId, Request};
use crate::domain::sku::Sku;
use crate::engine::{WaitTimeline, Waits};
use crate::inventory::Inventory;

/// Users refer to this target in `RUST_LOG`, so it must not change.
const LOG_TARGET: &str = "stock::slow";

/// A change that takes at least this long is logged as slow.
const SLOW_CHANGE_THRESHOLD: Duration = Duration::from_secs(2);

/// The minimum time between warnings. During an outage, thousands of requests are slow for the same
/// reason.
const MIN_WARNING_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct SlowRequestLog {
    inventory: Inventory,
    limit: Mutex<WarningRateLimit>,
}

/// Times a request, and logs it on drop if it was slow. Logging on drop also covers requests whose
/// client gives up.
pub(super) struct SlowRequestTimer<'a> {
    pub(super) waits: Waits,
    log: &'a SlowRequestLog,
    span: Span,
    started: Instant,
}

#[derive(Debug, Default)]
struct WarningRateLimit {
    next_warning: Option<Instant>,
    left_out: u64,
}

impl SlowRequestLog {
    pub(super) fn new(inventory: Inventory) -> Self {
        let limit = Mutex::default();
        Self { inventory, limit }
    }

    pub(super) fn start_timer(&self, span: Span) -> SlowRequestTimer<'_> {
        let started = Instant::now();
        SlowRequestTimer {
            waits: Waits::start(started),
            log: self,
            span,
            started,
        }
    }
}

impl Drop for SlowRequestTimer<'_> {
    fn drop(&mut self) {
        let now = Instant::now();
        let took = now - self.started;
        if took >= SLOW_CHANGE_THRESHOLD
            && let Some(left_out) = self.log.limit.lock().admit(now)
            && let Some(timeline) = self.waits.timeline_if_recorded(now)
            && let Ok(runtime) = Handle::try_current()
        {
            let warning = log_slow_request(self.log.inventory.clone(), timeline, took, left_out);
            runtime.spawn(warning.instrument(self.span.clone()));
        }
    }
}

impl WarningRateLimit {
    /// Decides whether a warning may be logged now. If so, returns how many were suppressed since
    /// the previous one.
    fn admit(&mut self, now: Instant) -> Option<u64> {
        if self.next_warning.is_some_and(|next| now < next) {
            self.left_out += 1;
            return None;
        }
        self.next_warning = Some(now + MIN_WARNING_INTERVAL);
        Some(std::mem::take(&mut self.left_out))
    }
}

async fn log_slow_request(
    inventory: Inventory,
    timeline: WaitTimeline,
    took: Duration,
    left_out: u64,
) {
    let request = timeline.request.as_deref();
    let sku = match timeline.record {
        Some(key) => look_up_sku(&inventory, key.variant_id).await,
        None => None,
    };
    tracing::warn!(
        target: LOG_TARGET,
        millis = u64::try_from(took.as_millis()).ok(),
        waited_for = timeline.summary(),
        order = request.and_then(order_of).map(OrderId::as_str),
        request_id = request.map(|request| request.request_id.as_str()),
        sku = sku.as_ref().map(Sku::as_str),
        variant_id = timeline.record.map(|key| key.variant_id.get()),
        warehouse_id = timeline.record.map(|key| key.warehouse_id.get()),
        left_out,
        "a request was slow"
    );
}

async fn look_up_sku(inventory: &Inventory, variant_id: Id) -> Option<Sku> {
    let mut found = inventory.skus_for_response(&[variant_id]).await;
    found.remove(&variant_id)
}

fn order_of(request: &Request) -> Option<&OrderId> {
    match &request.order {
        Some(order) => Some(&order.order_id),
        None => request
            .changes
            .iter()
            .find_map(|change| change.order_id.as_ref()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_request_warnings_are_limited_to_one_a_second_and_count_skipped_ones() {
        let start = Instant::now();
        let mut limit = WarningRateLimit::default();
        let admit = |millis| limit.admit(start + Duration::from_millis(millis));
        let warnings = [0, 1, 999, 1_000, 5_000].map(admit);
        assert_eq!(warnings, [Some(0), None, None, Some(2), Some(0)]);
    }
}
