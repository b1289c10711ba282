//! The figures of all rounds, with their medians and ratios.

use std::fmt;

use super::Unit;

/// A quantity that a bench measures.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Measure {
    pub(super) name: &'static str,
    pub(super) unit: Unit,
}

impl Measure {
    /// A measure with its name in the list of all figures.
    #[must_use]
    pub const fn new(name: &'static str, unit: Unit) -> Self {
        Self { name, unit }
    }
}

/// The figures of one contender in one round. A figure that could not be measured is not a number.
pub type Turn = Vec<(Measure, f64)>;

/// The figures of a run. It is displayed as a Markdown table of all of them.
#[derive(Debug, Default)]
pub struct Sheet {
    lines: Vec<Line>,
}

/// One measure in one scene. The first contender is the base of the ratios.
#[derive(Debug)]
struct Line {
    scene: String,
    measure: Measure,
    contenders: Vec<Rounds>,
}

#[derive(Debug)]
struct Rounds {
    contender: &'static str,
    values: Vec<f64>,
}

impl Sheet {
    /// Adds the next round of a contender in a scene.
    pub fn add(&mut self, scene: &str, contender: &'static str, turn: Turn) {
        for (measure, value) in turn {
            let place = self.place(scene, measure).unwrap_or(self.lines.len());
            if place == self.lines.len() {
                self.lines.push(Line {
                    scene: scene.to_owned(),
                    measure,
                    contenders: Vec::new(),
                });
            }
            self.lines[place].add(contender, value);
        }
    }

    /// The median of the rounds. `None` if no round has the figure.
    #[must_use]
    pub fn median(&self, scene: &str, measure: Measure, contender: &str) -> Option<f64> {
        let contenders = &self.lines[self.place(scene, measure)?].contenders;
        let rounds = contenders.iter().find(|it| it.contender == contender)?;
        median(&sorted(rounds.values.iter().copied()))
    }

    fn place(&self, scene: &str, measure: Measure) -> Option<usize> {
        let is_wanted = |line: &Line| line.scene == scene && line.measure == measure;
        self.lines.iter().position(is_wanted)
    }
}

impl Line {
    fn add(&mut self, contender: &'static str, value: f64) {
        let mut known = self.contenders.iter_mut();
        match known.find(|rounds| rounds.contender == contender) {
            Some(rounds) => rounds.values.push(value),
            None => self.contenders.push(Rounds {
                contender,
                values: vec![value],
            }),
        }
    }

    /// Divides the first contender by `other` round by round, because a disturbance affects both
    /// sides of a round.
    fn ratio(&self, other: &Rounds) -> Option<String> {
        let first = self.contenders.first()?;
        if first.contender == other.contender {
            return None;
        }
        let rounds = first.values.iter().zip(&other.values);
        let ratio = median(&sorted(rounds.map(|(first, other)| first / other)))?;
        let names = [first.contender, other.contender].join(" / ");
        Some(format!("{names} = {}", Unit::Number.show(ratio)))
    }
}

impl fmt::Display for Sheet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("| scene | measure | contender | median | least | most | ratio |\n")?;
        f.write_str("|---|---|---|---:|---:|---:|---|\n")?;
        for line in &self.lines {
            let Measure { name, unit } = line.measure;
            for rounds in &line.contenders {
                let values = sorted(rounds.values.iter().copied());
                let Some(median) = median(&values) else {
                    continue;
                };
                let figures = [median, values[0], values[values.len() - 1]];
                let figures = figures.map(|figure| unit.show(figure)).join(" | ");
                let ratio = line.ratio(rounds).unwrap_or_default();
                let place = [line.scene.as_str(), name, rounds.contender].join(" | ");
                writeln!(f, "| {place} | {figures} | {ratio} |")?;
            }
        }
        Ok(())
    }
}

/// Sorts the values, without those that could not be measured.
fn sorted(values: impl Iterator<Item = f64>) -> Vec<f64> {
    let mut values: Vec<_> = values.filter(|value| value.is_finite()).collect();
    values.sort_by(f64::total_cmp);
    values
}

fn median(sorted: &[f64]) -> Option<f64> {
    let upper = sorted.get(sorted.len() / 2)?;
    Some(f64::midpoint(sorted[(sorted.len() - 1) / 2], *upper))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_benchmark_ratio_is_the_median_of_the_ratios_per_round() {
        let rate = Measure::new("rate", Unit::Number);
        let mut sheet = Sheet::default();
        for (ours, theirs) in [(900.0, 100.0), (9_900.0, 200.0), (1_500.0, 500.0)] {
            sheet.add("hot", "ours", vec![(rate, ours)]);
            sheet.add("hot", "theirs", vec![(rate, theirs)]);
        }
        assert_eq!(
            Vec::from_iter(sheet.to_string().lines().skip(2)),
            [
                "| hot | rate | ours | 1,500 | 900 | 9,900 |  |",
                "| hot | rate | theirs | 200 | 100 | 500 | ours / theirs = 9.00 |",
            ]
        );
    }

    #[test]
    fn the_median_of_an_even_count_is_the_mean_of_the_two_middle_values() {
        let rounds = [1.0, 4.0, f64::NAN, 9.0, 2.0];
        assert_eq!(median(&sorted(rounds.into_iter())), Some(3.0));
        assert_eq!(median(&[]), None);
    }
}
