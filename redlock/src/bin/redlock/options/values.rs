//! Parses the values of options and variables. Each error says what is allowed.

use std::time::Duration;

use redlock::{MAX_ANY_NAMES, RestartGuard};

const ALLOWED_TIMES: &str =
    "expected seconds, or times with a unit, such as 500ms, 10s, 5m or 1h30m";
const ALLOWED_GUARDS: &str = "expected max-ttl, off or whole seconds from 1 to 86400";

/// How long to wait for a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wait {
    /// No wait for a holder, as with `try_lock`.
    Once,
    /// This long.
    For(Duration),
    /// Without a limit.
    Forever,
}

pub(super) fn wait(text: &str) -> Result<Wait, String> {
    match text {
        "forever" => Ok(Wait::Forever),
        _ => match time(text) {
            Ok(Duration::ZERO) => Ok(Wait::Once),
            Ok(time) => Ok(Wait::For(time)),
            Err(error) => Err(format!("{error}, or 0, or forever")),
        },
    }
}

pub(super) fn slots(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(count @ 1..=MAX_ANY_NAMES) => Ok(count),
        _ => Err(format!("expected a number from 1 to {MAX_ANY_NAMES}")),
    }
}

pub(crate) fn time(text: &str) -> Result<Duration, String> {
    if let Ok(seconds) = text.parse() {
        return Ok(Duration::from_secs(seconds));
    }
    humantime::parse_duration(text).map_err(|error| format!("{error}; {ALLOWED_TIMES}"))
}

/// Parses a restart guard.
///
/// # Errors
///
/// Returns the allowed values.
pub(crate) fn restart_guard(text: &str) -> Result<RestartGuard, String> {
    match (text, text.parse()) {
        ("max-ttl", _) => Ok(RestartGuard::MaxTtl),
        ("off", _) => Ok(RestartGuard::Off),
        (_, Ok(seconds @ 1..=86_400)) => Ok(RestartGuard::For(Duration::from_secs(seconds))),
        _ => Err(ALLOWED_GUARDS.to_owned()),
    }
}

/// Writes a time as an option takes it.
pub(crate) fn flag_value(time: Duration) -> String {
    humantime::format_duration(time)
        .to_string()
        .replace(' ', "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_flag_parses_zero_durations_and_forever() {
        assert_eq!(wait("0"), Ok(Wait::Once));
        assert_eq!(wait("0s"), Ok(Wait::Once));
        assert_eq!(wait("1m 30s"), Ok(Wait::For(Duration::from_secs(90))));
        assert_eq!(wait("forever"), Ok(Wait::Forever));
        assert_eq!(wait("15"), Ok(Wait::For(Duration::from_secs(15))));
        assert!(wait("1.5").unwrap_err().contains("expected seconds"));
    }
}
