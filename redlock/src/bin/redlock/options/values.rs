//! Parses the values of options and variables. Each error says what is allowed.

use std::time::Duration;

use redlock::internals::{format_duration, parse_duration};
use redlock::{MAX_ANY_NAMES, RestartGuard};

const TIME_FORMAT_HINT: &str =
    "expected whole seconds, or times with a unit, such as 500ms, 10s, 5m or 1h30m";
const RESTART_GUARD_HINT: &str = "expected max-ttl, off or whole seconds from 1 to 86400";

/// How long to wait for a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wait {
    /// Do not wait for the current holder, as with `try_lock`.
    TryOnce,
    /// Wait at most this long.
    For(Duration),
    /// Wait without a time limit.
    Forever,
}

pub(super) fn parse_wait(text: &str) -> Result<Wait, String> {
    match text {
        "forever" => Ok(Wait::Forever),
        _ => match parse_time(text) {
            Ok(Duration::ZERO) => Ok(Wait::TryOnce),
            Ok(time) => Ok(Wait::For(time)),
            Err(error) => Err(format!("{error}, or 0, or forever")),
        },
    }
}

pub(super) fn parse_slots(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(count @ 1..=MAX_ANY_NAMES) => Ok(count),
        _ => Err(format!("expected a number from 1 to {MAX_ANY_NAMES}")),
    }
}

pub(crate) fn parse_time(text: &str) -> Result<Duration, String> {
    if let Ok(seconds) = text.parse() {
        return Ok(Duration::from_secs(seconds));
    }
    parse_duration(text).ok_or_else(|| TIME_FORMAT_HINT.to_owned())
}

/// Parses a restart guard.
///
/// # Errors
///
/// If the text is invalid. The error lists the allowed values.
pub(crate) fn parse_restart_guard(text: &str) -> Result<RestartGuard, String> {
    match (text, text.parse()) {
        ("max-ttl", _) => Ok(RestartGuard::MaxTtl),
        ("off", _) => Ok(RestartGuard::Off),
        (_, Ok(seconds @ 1..=86_400)) => Ok(RestartGuard::For(Duration::from_secs(seconds))),
        _ => Err(RESTART_GUARD_HINT.to_owned()),
    }
}

/// Formats a `time` that is too long. Adds a hint if the command line has it as a bare number,
/// because the user may have meant milliseconds.
pub(crate) fn format_excessive_time(time: Duration) -> String {
    let (text, seconds) = (format_duration(time), time.as_secs().to_string());
    let mut ours = std::env::args_os().take_while(|arg| arg != "--");
    if ours.any(|arg| arg.to_string_lossy().rsplit('=').next() == Some(&seconds)) {
        format!("{text} (a bare number means seconds; for milliseconds, write {seconds}ms)")
    } else {
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_flag_parses_zero_durations_and_forever() {
        assert_eq!(parse_wait("0"), Ok(Wait::TryOnce));
        assert_eq!(parse_wait("0s"), Ok(Wait::TryOnce));
        assert_eq!(parse_wait("1m 30s"), Ok(Wait::For(Duration::from_secs(90))));
        assert_eq!(parse_wait("forever"), Ok(Wait::Forever));
        assert_eq!(parse_wait("15"), Ok(Wait::For(Duration::from_secs(15))));
        assert!(
            parse_wait("1.5")
                .unwrap_err()
                .contains("expected whole seconds")
        );
    }
}
