//! Keeps the detail of an error response short.

use std::borrow::Cow;

/// The characters of a word in a detail. Each valid value fits, with its quotes.
const MAX_WORD_CHARS: usize = 140;

/// The characters of a detail.
const MAX_DETAIL_CHARS: usize = 700;

/// Shortens a detail, which may quote anything that the client has sent.
pub(super) fn shorten_detail(detail: &str) -> String {
    let words = detail.split(' ');
    let words: Vec<_> = words
        .map(|word| elide_middle(word, MAX_WORD_CHARS))
        .collect();
    elide_middle(&words.join(" "), MAX_DETAIL_CHARS).into_owned()
}

/// Keeps both ends of a long text: the start says what is wrong, and the end what is allowed.
fn elide_middle(text: &str, most: usize) -> Cow<'_, str> {
    let mut starts = text.char_indices().map(|(start, _)| start);
    match (starts.nth(most / 2), starts.nth_back(most / 2 - 1)) {
        (Some(from), Some(to)) => format!("{}…{}", &text[..from], &text[to..]).into(),
        _ => text.into(),
    }
}
