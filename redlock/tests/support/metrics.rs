//! The metrics that a recorder has seen.

use std::collections::BTreeMap;

use metrics_util::debugging::{DebugValue, Snapshotter};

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
