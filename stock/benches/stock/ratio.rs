//! The ratio between the figures of two contenders.

use super::sheet::median;
use super::turn::Measured;

/// The ratios of the rounds. A disturbance in one round affects both sides of its ratio.
#[derive(Debug, PartialEq)]
pub(super) struct Ratio {
    pub(super) median: f64,
    pub(super) least: f64,
    pub(super) most: f64,
}

impl Ratio {
    /// Divides a figure round by round. `None` if a contender has no rounds.
    pub(super) fn new(
        of: &[Measured],
        to: &[Measured],
        figure: fn(&Measured) -> f64,
    ) -> Option<Self> {
        let rounds = of.iter().zip(to);
        let ratios: Vec<_> = rounds.map(|(of, to)| figure(of) / figure(to)).collect();
        Some(Self {
            least: ratios.iter().copied().reduce(f64::min)?,
            most: ratios.iter().copied().reduce(f64::max)?,
            median: median(ratios),
        })
    }
}
