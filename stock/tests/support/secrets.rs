//! Secrets with any characters, and the check that a text does not show them.

/// A part of every secret here. It looks the same in a URL and in quotes.
pub(crate) const PART: &str = "ABCDEFGHIJKLM";

/// A password with every printable character.
pub(crate) fn password() -> String {
    (' '..='~').collect()
}

/// Percent-encodes every character.
pub(crate) fn encoded(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02X}")).collect()
}

#[track_caller]
pub(crate) fn assert_hidden(text: &str, from: &str) {
    let line = text
        .lines()
        .find(|line| line.contains(PART) || line.contains(&encoded(PART)));
    assert!(line.is_none(), "{from}: {line:?}");
}
