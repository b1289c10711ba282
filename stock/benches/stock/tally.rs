//! What clients have seen in a turn.

use std::time::Duration;

use testkit::measure::Times;

/// The counts and times of one client or of several. In a shop, an order and its payment count as
/// one request.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    /// The requests that succeeded during the measurement.
    pub(crate) served: f64,
    /// The latencies of all requests that succeeded after the warm-up.
    pub(crate) times: Times,
    /// The latencies of the payments alone.
    pub(crate) payments: Times,
    pub(crate) feed_delays: Times,
    /// The log entries that the responses stand for, including those before and after the
    /// measurement.
    pub(crate) done: u64,
    /// The log entries of requests with an unknown outcome.
    pub(crate) unknown: u64,
    pub(crate) failed: u64,
    /// The response to the first failed request.
    pub(crate) error: Option<String>,
    /// The processor time of the instances during the measurement.
    pub(crate) processor: Duration,
    /// The most memory of an instance, in bytes. `None` if the system reports no usage.
    pub(crate) peak_memory: Option<u64>,
}

impl Tally {
    /// Counts the response to a request that moves units in so many log entries. Returns whether
    /// it has succeeded.
    pub(crate) fn count_response(&mut self, status: u16, body: &[u8], entries: u64) -> bool {
        // A read by SKU that finds no record has the status 200 too.
        if status == 200 && *body != *br#"{"items":[]}"# {
            self.done += entries;
            return true;
        }
        let body = String::from_utf8_lossy(body);
        if body.contains("outcome_unknown") {
            self.unknown += entries;
        }
        self.failed += 1;
        self.error.get_or_insert_with(|| body.into_owned());
        false
    }

    /// Adds the figures of other clients.
    pub(crate) fn add(&mut self, other: Self) {
        self.served += other.served;
        self.times.add(other.times);
        self.payments.add(other.payments);
        self.feed_delays.add(other.feed_delays);
        self.done += other.done;
        self.unknown += other.unknown;
        self.failed += other.failed;
        self.error = self.error.take().or(other.error);
        self.processor += other.processor;
        self.peak_memory = self.peak_memory.max(other.peak_memory);
    }
}
