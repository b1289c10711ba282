//! The mean and the percentiles of durations.

use std::time::Duration;

/// Measured durations.
#[derive(Debug, Clone, Default)]
pub struct Times(Vec<Duration>);

impl Times {
    /// Adds a duration.
    pub fn record(&mut self, time: Duration) {
        self.0.push(time);
    }

    /// Adds all durations of `other`.
    pub fn add(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// The number of durations.
    #[must_use]
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// Returns the mean in seconds. Not a number if there are no durations.
    #[must_use]
    pub fn mean(&self) -> f64 {
        self.0.iter().sum::<Duration>().as_secs_f64() / self.count() as f64
    }

    /// Returns the seconds that `percent` of the durations do not exceed. Not a number if there are
    /// no durations.
    #[must_use]
    pub fn percentile(&self, percent: usize) -> f64 {
        let mut sorted = self.0.clone();
        sorted.sort_unstable();
        let rank = (sorted.len() * percent).div_ceil(100);
        let time = sorted.get(rank.saturating_sub(1));
        time.map_or(f64::NAN, Duration::as_secs_f64)
    }
}

impl FromIterator<Duration> for Times {
    fn from_iter<I: IntoIterator<Item = Duration>>(times: I) -> Self {
        Self(times.into_iter().collect())
    }
}

#[test]
fn percentiles_cover_the_durations_of_all_clients() {
    let mut times = Times::from_iter((101..=200).map(Duration::from_secs));
    times.add((1..=100).map(Duration::from_secs).collect());
    let percentiles = [50, 99, 100].map(|percent| times.percentile(percent));
    assert_eq!(percentiles, [100.0, 198.0, 200.0]);
    assert!(Times::default().percentile(50).is_nan());
}

#[test]
fn the_mean_includes_a_long_wait_that_the_median_hides() {
    let times = Times::from_iter([1, 1, 10].map(Duration::from_secs));
    assert_eq!([times.percentile(50), times.mean()], [1.0, 4.0]);
    assert!(Times::default().mean().is_nan());
}
