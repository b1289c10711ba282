//! Counters, gauges and histograms, reported through the `metrics` facade. See the
//! [reference](crate::reference#metrics) for a list.
#![cfg_attr(
    not(feature = "metrics"),
    allow(unused_variables, reason = "without the feature nothing is reported")
)]

#[cfg(feature = "metrics")]
mod descriptions;

use std::time::Duration;

use crate::clock::{Clock, Moment};

/// Gives the recorder the help text of each metric.
pub(crate) fn describe() {
    #[cfg(feature = "metrics")]
    descriptions::describe();
}

/// Adds `number` to a counter, which may have a label.
pub(crate) fn increment_counter(
    name: &'static str,
    label: Option<(&'static str, &'static str)>,
    number: usize,
) {
    #[cfg(feature = "metrics")]
    {
        let labels: Vec<_> = label.iter().map(::metrics::Label::from).collect();
        ::metrics::counter!(name, labels).increment(number as u64);
    }
}

/// Records the time since `start` in a histogram. Reads the clock only if there are metrics.
pub(crate) fn record_time_since(name: &'static str, clock: Clock, start: Moment) {
    #[cfg(feature = "metrics")]
    record_duration(name, None, clock.now().since(start));
}

/// Records a duration in a histogram, labelled with `node` if one is given.
pub(crate) fn record_duration(name: &'static str, node: Option<&str>, time: Duration) {
    #[cfg(feature = "metrics")]
    {
        let labels: Vec<_> = node
            .iter()
            .map(|node| ::metrics::Label::new("node", (*node).to_owned()))
            .collect();
        ::metrics::histogram!(name, labels).record(time.as_secs_f64());
    }
}

/// Adds one to a gauge until it is dropped.
#[must_use = "the gauge goes down again when this is dropped"]
pub(crate) struct Counted {
    #[cfg(feature = "metrics")]
    gauge: ::metrics::Gauge,
}

impl Counted {
    pub(crate) fn in_gauge(name: &'static str) -> Self {
        #[cfg(feature = "metrics")]
        let gauge = ::metrics::gauge!(name);
        #[cfg(feature = "metrics")]
        gauge.increment(1);
        Self {
            #[cfg(feature = "metrics")]
            gauge,
        }
    }
}

#[cfg(feature = "metrics")]
impl Drop for Counted {
    fn drop(&mut self) {
        self.gauge.decrement(1);
    }
}
