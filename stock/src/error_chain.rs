//! The text of an error with all its causes.

use std::error::Error;

/// Formats an error and its causes, such as `the database rejected the statement: INSERT command
/// denied`.
///
/// Log every error as `error = %chain(&error)`. The JSON log would drop the causes of a `&dyn
/// Error`, and `%error` drops them in every format.
pub(crate) fn chain(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let cause_text = cause.to_string();
        // Skip a cause that the text already ends with, because sqlx includes the cause in its own
        // message.
        if !text.ends_with(&cause_text) {
            text = format!("{text}: {cause_text}");
        }
        source = cause.source();
    }
    text
}
