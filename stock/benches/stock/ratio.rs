//! The ratio between the figures of two contenders.

use super::measured::Measured;

/// The ratios of the rounds. A disturbance in one round affects both sides of its ratio.
#[derive(Debug, PartialEq)]
pub(super) struct Ratio {
    pub(super) median: f64,
    pub(super) least: f64,
    pub(super) most: f64,
}

impl Ratio {
    /// Divides a figure round by round. `None` if a contender has no rounds, or lacks the figure.
    pub(super) fn new(
        of: &[Measured],
        to: &[Measured],
        figure: fn(&Measured) -> Option<f64>,
    ) -> Option<Self> {
        let rounds = of.iter().zip(to);
        let ratios = rounds.map(|(of, to)| Some(figure(of)? / figure(to)?));
        let ratios: Vec<_> = ratios.collect::<Option<_>>()?;
        Some(Self {
            least: ratios.iter().copied().reduce(f64::min)?,
            most: ratios.iter().copied().reduce(f64::max)?,
            median: median(ratios),
        })
    }
}

/// The median of these figures. Zero without any.
pub(super) fn median(mut figures: Vec<f64>) -> f64 {
    figures.sort_by(f64::total_cmp);
    let sorted = figures;
    match (sorted.len() / 2, sorted.len() % 2) {
        (0, 0) => 0.0,
        (middle, 1) => sorted[middle],
        (middle, _) => f64::midpoint(sorted[middle - 1], sorted[middle]),
    }
}
