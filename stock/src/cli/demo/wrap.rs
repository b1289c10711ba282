//! Breaks long lines between words, because a terminal would break them anywhere.

/// The width of a standard terminal, in columns.
pub(super) const TERMINAL_WIDTH: usize = 80;

/// Splits a text into lines of at most `width` characters. A longer word, such as a URL, stays
/// whole on its own line.
pub(super) fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match lines.last_mut() {
            Some(line) if line.chars().count() + 1 + word.chars().count() <= width => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::wrap;

    #[test]
    fn text_wrapping_fills_lines_without_breaking_words() {
        assert_eq!(wrap("one two three", 13), ["one two three"]);
        assert_eq!(wrap("one two three", 12), ["one two", "three"]);
        assert_eq!(wrap("größe zwei", 10), ["größe zwei"]);
        assert_eq!(wrap("at http://host a b", 5), ["at", "http://host", "a b"]);
    }
}
