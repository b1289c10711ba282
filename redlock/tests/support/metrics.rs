//! The metrics that a recorder has seen.

use std::cell::Cell;
use std::collections::BTreeMap;

use metrics_util::debugging::{DebugValue, DebuggingRecorder, Snapshotter};

/// Runs `scenario` on a paused clock, and returns the [`metric_counts`] that it leaves.
pub(crate) fn metrics_of(scenario: impl Future) -> BTreeMap<String, u64> {
    let recorder = DebuggingRecorder::new();
    run_recorded(&recorder, scenario);
    metric_counts(&recorder.snapshotter())
}

/// Runs `scenario` on a paused clock, and gives it a function that reads the gauge `name`.
pub(crate) fn with_gauge(name: &str, scenario: impl AsyncFnOnce(&dyn Fn() -> f64)) {
    let recorder = DebuggingRecorder::new();
    // A snapshot resets the gauge, so add up what each one shows.
    let total = Cell::new(0.0);
    let read = || {
        for (key, _, _, value) in recorder.snapshotter().snapshot().into_vec() {
            if let DebugValue::Gauge(change) = value
                && key.key().name() == name
            {
                total.update(|total| total + change.0);
            }
        }
        total.get()
    };
    run_recorded(&recorder, scenario(&read));
}

fn run_recorded(recorder: &DebuggingRecorder, scenario: impl Future) {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .start_paused(true)
        .build()
        .unwrap();
    metrics::with_local_recorder(recorder, || runtime.block_on(scenario));
}

/// Metrics with their labels and values. For a histogram, the number of its values.
pub(crate) fn metric_counts(snapshotter: &Snapshotter) -> BTreeMap<String, u64> {
    let all = snapshotter.snapshot().into_vec();
    let line = |(key, _, _, value): (metrics_util::CompositeKey, _, _, _)| {
        let labels: Vec<_> = key
            .key()
            .labels()
            .map(|label| label.value().to_owned())
            .collect();
        let count = match value {
            DebugValue::Counter(count) => count,
            DebugValue::Gauge(_) => 0,
            DebugValue::Histogram(values) => values.len() as u64,
        };
        (
            [vec![key.key().name().to_owned()], labels]
                .concat()
                .join(" "),
            count,
        )
    };
    all.into_iter().map(line).collect()
}
