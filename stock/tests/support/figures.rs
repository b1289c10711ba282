//! The metrics of the repositories in this process.

use crate::support::own_process::assert_own;

/// A metric by its name and labels, as Prometheus shows it. Zero if it was never reported. The test
/// must call `stock::internals::metrics::install` first.
pub(crate) fn figure(name: &str) -> u64 {
    assert_own();
    let text = stock::internals::metrics::rendered();
    let value = text
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.map_or(0, |value| value.parse().unwrap())
}
