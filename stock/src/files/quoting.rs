//! Quotes text from a file for use in messages, and in the flags that they suggest.

/// A cell that is quoted in a message is cut off after this many characters.
const MAX_QUOTED_CHARS: usize = 130;

/// Wraps text from a file in backticks for use in a message. Truncates long text, and escapes
/// control characters and invisible ones.
pub(crate) fn quoted(text: &str) -> String {
    let mut quoted = String::from("`");
    for character in text.chars().take(MAX_QUOTED_CHARS) {
        match character {
            '"' | '\'' | '\\' => quoted.push(character),
            _ => quoted.extend(character.escape_debug()),
        }
    }
    if text.chars().nth(MAX_QUOTED_CHARS).is_some() {
        quoted.push('…');
    }
    quoted + "`"
}

/// Quotes a flag's value so that it can be pasted into a shell. Returns `None` if the value would
/// need escaping.
pub(crate) fn shell_argument_if_safe(value: &str) -> Option<String> {
    let is_plain = |character: char| character.is_alphanumeric() || "-_.=".contains(character);
    if value.starts_with('-') || value.contains('\'') || quoted(value) != format!("`{value}`") {
        None
    } else if value.chars().all(is_plain) {
        Some(value.to_owned())
    } else {
        Some(format!("'{value}'"))
    }
}
