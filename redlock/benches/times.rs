//! Percentiles of durations.

use std::time::Duration;

use hdrhistogram::Histogram;

/// Ten minutes in nanoseconds. Longer durations count as ten minutes.
const LONGEST: u64 = 600 * 1_000_000_000;

/// Durations with a precision of three digits.
pub(crate) struct Times {
    nanos: Histogram<u64>,
}

impl Times {
    pub(crate) fn new() -> Self {
        let nanos = Histogram::new_with_bounds(1, LONGEST, 3)
            .expect("a valid range, and three digits are allowed");
        Self { nanos }
    }

    /// Adds a duration.
    pub(crate) fn record(&mut self, time: Duration) {
        self.nanos
            .saturating_record(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX));
    }

    /// The `p`th percentile, in seconds. Not a number if there are no durations.
    pub(crate) fn percentile(&self, p: f64) -> f64 {
        if self.nanos.is_empty() {
            return f64::NAN;
        }
        Duration::from_nanos(self.nanos.value_at_percentile(p)).as_secs_f64()
    }

    /// The longest duration, in seconds.
    pub(crate) fn max(&self) -> f64 {
        Duration::from_nanos(self.nanos.max()).as_secs_f64()
    }
}

impl FromIterator<Duration> for Times {
    fn from_iter<I: IntoIterator<Item = Duration>>(all: I) -> Self {
        let mut times = Self::new();
        all.into_iter().for_each(|time| times.record(time));
        times
    }
}
