//! Times a round trip to the database, so that a distant server can be told from an overloaded
//! instance, which notices every response late.

use std::pin::pin;
use std::time::Duration;

use tokio::time::{Instant, MissedTickBehavior, interval_at};

const TICK: Duration = Duration::from_millis(5);

/// How long a response took to arrive.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RoundTrip {
    /// Counts only the ticks at which this instance looked for the response and found none.
    pub(crate) at_least: Duration,
    pub(crate) at_most: Duration,
}

impl RoundTrip {
    pub(super) async fn of<T>(response: impl Future<Output = T>) -> (T, Self) {
        let (sent, mut response) = (Instant::now(), pin!(response));
        let mut ticks = interval_at(sent + TICK, TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let mut at_least = Duration::ZERO;
        let response = loop {
            tokio::select! {
                biased;
                response = &mut response => break response,
                _ = ticks.tick() => at_least += TICK,
            }
        };
        let at_most = sent.elapsed();
        (response, Self { at_least, at_most })
    }

    /// The bounds of the quicker of two round trips. Distance delays both, whereas a brief stall
    /// delays only one.
    pub(super) fn quicker(self, other: Self) -> Self {
        Self {
            at_least: self.at_least.min(other.at_least),
            at_most: self.at_most.min(other.at_most),
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{advance, sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_lower_bound_of_a_round_trip_leaves_out_the_time_that_the_instance_was_busy() {
        let millis = Duration::from_millis;
        let ((), far) = RoundTrip::of(sleep(millis(101))).await;
        assert_eq!((far.at_least, far.at_most), (millis(100), millis(101)));
        // `advance` lets the time pass without running any task.
        let (((), near), ()) = tokio::join!(RoundTrip::of(sleep(millis(1))), advance(millis(101)));
        assert_eq!((near.at_least, near.at_most), (millis(0), millis(101)));
    }
}
