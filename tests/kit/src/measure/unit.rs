//! How a figure is written.

/// The unit of a figure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    /// A duration in seconds.
    Seconds,
    /// A size in bytes.
    Bytes,
    /// A part of the whole, shown in percent.
    Share,
    /// A count, a rate or a ratio.
    Number,
}

impl Unit {
    /// Writes the figure for a reader, such as "1.67 ms" or "11,182".
    #[must_use]
    pub fn show(self, value: f64) -> String {
        match self {
            Self::Seconds if value < 1e-3 => format!("{} µs", number(value * 1e6)),
            Self::Seconds if value < 1.0 => format!("{} ms", number(value * 1e3)),
            Self::Seconds => format!("{} s", number(value)),
            Self::Bytes if value < 1e6 => format!("{} kB", number(value / 1e3)),
            Self::Bytes => format!("{} MB", number(value / 1e6)),
            Self::Share => format!("{:.0} %", value * 100.0),
            Self::Number => number(value),
        }
    }
}

/// Writes about three digits, or a larger whole number with commas.
fn number(value: f64) -> String {
    match value {
        0.0 => "0".to_owned(),
        ..10.0 => format!("{value:.2}"),
        ..100.0 => format!("{value:.1}"),
        _ => {
            let mut digits = format!("{value:.0}");
            for place in (1..digits.len()).rev().skip(2).step_by(3) {
                digits.insert(place, ',');
            }
            digits
        }
    }
}

#[test]
fn benchmark_figures_are_rounded_and_get_a_fitting_unit() {
    let times = [0.000_36, 0.001_674, 0.010_94, 2.9].map(|time| Unit::Seconds.show(time));
    assert_eq!(times, ["360 µs", "1.67 ms", "10.9 ms", "2.90 s"]);
    let numbers = [0.0, 847.2, 1_309.0, 1_114_176.0].map(number);
    assert_eq!(numbers, ["0", "847", "1,309", "1,114,176"]);
}
