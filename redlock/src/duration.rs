//! Durations as users write them in flags and variables, such as `1h30m`.

use std::time::Duration;

const SECOND: u128 = 1_000_000_000;
const DAY: u128 = 86_400 * SECOND;

/// The nanoseconds and names of each unit, longest first. A month has 30.44 days, and a year
/// 365.25.
const UNITS: [(u128, &[&str]); 10] = [
    (31_557_600 * SECOND, &["y", "yr", "yrs", "year", "years"]),
    (2_630_016 * SECOND, &["M", "month", "months"]),
    (7 * DAY, &["w", "wk", "wks", "week", "weeks"]),
    (DAY, &["d", "day", "days"]),
    (3_600 * SECOND, &["h", "hr", "hrs", "hour", "hours"]),
    (60 * SECOND, &["m", "min", "mins", "minute", "minutes"]),
    (SECOND, &["s", "sec", "secs", "second", "seconds"]),
    (1_000_000, &["ms", "msec", "millis"]),
    (1_000, &["us", "µs", "usec"]),
    (1, &["ns", "nsec", "nanos"]),
];

/// Parses `0`, or a sum of numbers with units, such as `90d`, `1.5h` or `1m 30s`.
#[must_use]
pub fn parse_duration(text: &str) -> Option<Duration> {
    if text == "0" {
        return Some(Duration::ZERO);
    }
    let (mut sum, mut rest) = (0_u128, text.trim_end());
    loop {
        let (number, from_unit) = rest.split_at(rest.find(char::is_alphabetic)?);
        rest = from_unit.trim_start_matches(char::is_alphabetic);
        let name = from_unit.trim_suffix(rest);
        let (unit, _) = UNITS.iter().find(|(_, names)| names.contains(&name))?;
        sum = sum.checked_add(multiply(number, *unit)?)?;
        if rest.is_empty() {
            return (sum <= Duration::MAX.as_nanos()).then(|| Duration::from_nanos_u128(sum));
        }
    }
}

/// Multiplies `unit` by a decimal number, without the rounding errors of a float.
fn multiply(number: &str, unit: u128) -> Option<u128> {
    let number = number.replace(char::is_whitespace, "");
    let (whole, fraction) = number.split_once('.').unwrap_or((&number, "0"));
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit());
    if !is_digits(whole) || !is_digits(fraction) {
        return None;
    }
    let digits: u128 = format!("{whole}{fraction}").parse().ok()?;
    let scale = 10_u128.checked_pow(fraction.len().try_into().ok()?)?;
    Some(digits.checked_mul(unit)? / scale)
}

/// Formats a duration in days and smaller units, as [`parse_duration`] accepts it.
#[must_use]
pub fn format_duration(duration: Duration) -> String {
    if duration.is_zero() {
        return "0s".to_owned();
    }
    let (mut text, mut rest) = (String::new(), duration.as_nanos());
    for (unit, names) in UNITS {
        if unit <= DAY && rest >= unit {
            text += &format!("{}{}", rest / unit, names[0]);
            rest %= unit;
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_is_the_sum_of_its_numbers_with_units() {
        for (text, millis) in [
            ("0", 0),
            ("500ms", 500),
            ("0.3s", 300),
            ("2000µs", 2),
            ("1h30m", 5_400_000),
            ("30m 1h", 5_400_000),
            (" 1.5 hours ", 5_400_000),
            ("1 000s", 1_000_000),
            ("1.5d", 129_600_000),
            ("2w", 1_209_600_000),
            ("1M", 2_630_016_000),
            ("6months", 15_780_096_000),
            ("1y", 31_557_600_000),
        ] {
            let expected = Duration::from_millis(millis);
            assert_eq!(parse_duration(text), Some(expected), "{text}");
        }
    }

    #[test]
    fn a_duration_without_a_number_or_a_known_unit_is_rejected() {
        for text in [
            "", "5", "s", "1h30", "1h m", "1.s", ".5s", "1,5s", "1.2.3s", "-1d", "+1d", "5H",
            "1e3s",
        ] {
            assert_eq!(parse_duration(text), None, "{text}");
        }
    }

    #[test]
    fn a_duration_that_is_too_long_is_rejected() {
        for digits in [20, 37, 100] {
            assert_eq!(parse_duration(&format!("{}s", "9".repeat(digits))), None);
        }
    }

    #[test]
    fn a_formatted_duration_parses_to_itself() {
        for text in ["0s", "1h30m", "8d", "400d1s5ms7ns"] {
            assert_eq!(format_duration(parse_duration(text).unwrap()), text);
        }
        let longest = format_duration(Duration::MAX);
        assert_eq!(parse_duration(&longest), Some(Duration::MAX));
    }
}
