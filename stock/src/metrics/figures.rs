//! Reads metrics from Prometheus' text format, for the control room.

use std::collections::HashMap;

/// All metrics at one moment, by name with labels.
#[derive(Debug, Clone, Default)]
pub(crate) struct Figures(HashMap<String, f64>);

impl Figures {
    /// The current metrics of this process.
    #[must_use]
    pub(crate) fn now() -> Self {
        Self::parse(&super::recorder::rendered())
    }

    fn parse(text: &str) -> Self {
        let figure = |line: &str| {
            let (name, value) = line.rsplit_once(' ')?;
            Some((name.to_owned(), value.parse().ok()?))
        };
        Self(
            text.lines()
                .filter(|line| !line.starts_with('#'))
                .filter_map(figure)
                .collect(),
        )
    }

    /// Returns a metric's value, or zero if it was never reported. Write its name and labels as
    /// Prometheus does.
    #[must_use]
    pub(crate) fn get(&self, name: &str) -> f64 {
        self.0.get(name).copied().unwrap_or_default()
    }

    /// The increase of a counter since `then`.
    #[must_use]
    pub(crate) fn since(&self, then: &Self, name: &str) -> f64 {
        self.get(name) - then.get(name)
    }

    /// Returns each bucket's upper bound, and how many values have fallen into it since `then`. The
    /// counts are not cumulative, and the last bound is infinite.
    fn buckets_since(&self, then: &Self, name: &str) -> Vec<(f64, f64)> {
        let prefix = format!("{name}_bucket{{");
        let bound = |key: &str| {
            let labels = key.strip_circumfix(&prefix, '}')?;
            labels
                .split(',')
                .find_map(|label| label.strip_circumfix("le=\"", '"')?.parse::<f64>().ok())
        };
        let mut buckets: Vec<_> = self
            .0
            .keys()
            .filter_map(|key| Some((bound(key)?, self.since(then, key))))
            .collect();
        buckets.sort_by(|a, b| a.0.total_cmp(&b.0));
        // Subtract the previous bucket from each bucket, because Prometheus' buckets are
        // cumulative.
        for index in (1..buckets.len()).rev() {
            buckets[index].1 -= buckets[index - 1].1;
        }
        buckets
    }

    /// Returns a quantile of the values since `then`, interpolated between the bounds, or zero if
    /// there are no values.
    #[must_use]
    pub(crate) fn quantile(&self, then: &Self, name: &str, part: f64) -> f64 {
        let buckets = self.buckets_since(then, name);
        let mut left = part * buckets.iter().map(|(_, count)| count).sum::<f64>();
        let mut lower = 0.0;
        for (upper, count) in buckets {
            if count > 0.0 && left <= count {
                return if upper.is_finite() {
                    lower + (upper - lower) * left / count
                } else {
                    lower
                };
            }
            left -= count;
            lower = if upper.is_finite() { upper } else { lower };
        }
        0.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const THEN: &str =
        "a_total 2\nt_bucket{le=\"1\"} 1\nt_bucket{le=\"2\"} 1\nt_bucket{le=\"+Inf\"} 1\n";
    const NOW: &str = "# TYPE a_total counter\na_total 5\na_total{x=\"1\"} 7\n\
                       t_bucket{le=\"1\"} 1\nt_bucket{le=\"2\"} 11\nt_bucket{le=\"+Inf\"} 11\n";

    #[test]
    fn counter_increases_and_quantiles_are_computed_between_two_metric_snapshots() {
        let (then, now) = (Figures::parse(THEN), Figures::parse(NOW));
        assert!((now.since(&then, "a_total") - 3.0).abs() < 1e-9);
        assert!((now.get("a_total{x=\"1\"}") - 7.0).abs() < 1e-9);
        assert_eq!(
            now.buckets_since(&then, "t"),
            [(1.0, 0.0), (2.0, 10.0), (f64::INFINITY, 0.0)]
        );
        assert!((now.quantile(&then, "t", 0.5) - 1.5).abs() < 1e-9);
        assert!(
            (now.quantile(&now, "t", 0.5) - 0.0).abs() < 1e-9,
            "nothing has come"
        );
    }
}
