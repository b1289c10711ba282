//! Parses the age at which the log is pruned.

use std::time::Duration;

use redlock::internals::parse_duration;

/// Parses an age such as `90d`.
pub(crate) fn parse_age(text: &str) -> Result<Duration, String> {
    let age = parse_duration(text).ok_or("expected an age such as 90d")?;
    match number_before_bare_m(text) {
        Some(number) => Err(format!(
            "m could mean months or minutes; write {number}months or {number}min"
        )),
        None => Ok(age),
    }
}

/// Parses an age of at least an hour.
pub(super) fn parse_age_of_at_least_an_hour(text: &str) -> Result<Duration, String> {
    let age = parse_age(text)?;
    if age < Duration::from_hours(1) {
        return Err("expected an age of at least 1h, for example 90d".to_owned());
    }
    Ok(age)
}

/// Finds a bare `m`, which backup tools read as months. After hours, it can only mean minutes.
fn number_before_bare_m(age: &str) -> Option<&str> {
    let numbers = age.split(|c: char| !c.is_ascii_digit() && c != '.');
    let units = age.split(|c: char| !c.is_alphabetic());
    let parts = numbers
        .filter(|number| !number.is_empty())
        .zip(units.filter(|unit| !unit.is_empty()));
    let mut before_hours = parts.take_while(|(_, unit)| !unit.starts_with('h'));
    before_hours.find_map(|(number, unit)| (unit == "m").then_some(number))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_age_with_m_is_rejected_unless_hours_come_first() {
        for (text, minutes) in [("1h", 60), ("6min", 6), ("1h30m", 90), ("1M", 43_833)] {
            assert_eq!(parse_age(text).unwrap().as_secs() / 60, minutes, "{text}");
        }
        for (text, advice) in [
            ("6m", "6months or 6min"),
            ("2.0m", "2.0months"),
            ("1y6m", "6months"),
            ("1d 6 m", "6months"),
        ] {
            assert!(parse_age(text).unwrap_err().contains(advice), "{text}");
        }
    }
}
