//! Shortens long names and values for messages.

/// How many bytes of a name a message shows before truncating it.
pub(super) const MAX_NAME_BYTES_IN_MESSAGES: usize = 64;

/// Truncates a long name to [`MAX_NAME_BYTES_IN_MESSAGES`] for use in messages, and appends its
/// full length.
pub(crate) fn truncate_for_message(name: &str) -> String {
    truncate_with_reported_length(name, name.len())
}

/// Like [`truncate_for_message`], but reports `length` as the full length, because `name` may be an
/// escaped form of the value.
pub(super) fn truncate_with_reported_length(name: &str, length: usize) -> String {
    if name.len() <= MAX_NAME_BYTES_IN_MESSAGES {
        return name.to_owned();
    }
    let cut = name.floor_char_boundary(MAX_NAME_BYTES_IN_MESSAGES);
    format!("{}… ({} bytes)", &name[..cut], length)
}
