//! The figures of all rounds, their medians and ratios.

use std::collections::BTreeMap;

use crate::contender::Kind;

/// The figures of one turn of one contender, by name.
pub(crate) type Turn = BTreeMap<&'static str, f64>;

/// The turns of a workload. The nth turns of all contenders belong to the same round.
#[derive(Default)]
pub(crate) struct Sheet {
    turns: BTreeMap<Kind, Vec<Turn>>,
}

impl Sheet {
    pub(crate) fn add(&mut self, kind: Kind, turn: Turn) {
        self.turns.entry(kind).or_default().push(turn);
    }

    /// The median over the rounds.
    pub(crate) fn median(&self, kind: Kind, measure: &str) -> f64 {
        median(self.values(kind, measure).collect())
    }

    /// The median of the ratios of the rounds. A disturbance in one round affects both sides of its ratio.
    pub(crate) fn ratio(&self, (kind, measure): (Kind, &str), (other, to): (Kind, &str)) -> f64 {
        median(
            self.values(kind, measure)
                .zip(self.values(other, to))
                .map(|(value, base)| value / base)
                .collect(),
        )
    }

    /// The sum over the rounds.
    pub(crate) fn sum(&self, kind: Kind, measure: &str) -> f64 {
        self.values(kind, measure).sum()
    }

    fn values(&self, kind: Kind, measure: &str) -> impl Iterator<Item = f64> {
        self.turns
            .get(&kind)
            .into_iter()
            .flatten()
            .map(move |turn| turn.get(measure).copied().unwrap_or(f64::NAN))
    }
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_unstable_by(f64::total_cmp);
    match values.len() {
        0 => f64::NAN,
        n if n % 2 == 1 => values[n / 2],
        n => f64::midpoint(values[n / 2 - 1], values[n / 2]),
    }
}
