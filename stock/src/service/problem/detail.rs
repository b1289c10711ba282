//! Keeps the detail of an error response short.

use std::borrow::Cow;

/// The maximum length of one word in a `detail`. Any valid value fits, including its quotes.
const MAX_WORD_CHARS: usize = 140;

/// The maximum length of a whole `detail`.
const MAX_DETAIL_CHARS: usize = 700;

/// Limits the length of a `detail`, since it can quote arbitrary input from the client.
pub(super) fn shorten_detail(detail: &str) -> String {
    let words = detail.split(' ');
    let words: Vec<_> = words
        .map(|word| elide_middle(word, MAX_WORD_CHARS))
        .collect();
    elide_middle(&words.join(" "), MAX_DETAIL_CHARS).into_owned()
}

/// Cuts the middle out of a long text. Both ends matter: the start says what is wrong, and the end
/// says what is allowed.
fn elide_middle(text: &str, most: usize) -> Cow<'_, str> {
    let mut starts = text.char_indices().map(|(start, _)| start);
    match (starts.nth(most / 2), starts.nth_back(most / 2 - 1)) {
        (Some(from), Some(to)) => format!("{}…{}", &text[..from], &text[to..]).into(),
        _ => text.into(),
    }
}
