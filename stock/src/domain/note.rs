//! The reason and the reference of a change, which the log keeps beside its entry.

use std::fmt;
use std::sync::Arc;

/// The longest reason, in characters.
pub const MAX_REASON: usize = 32;

/// The longest reference, in characters.
pub const MAX_REFERENCE: usize = 64;

/// Why a change was made, such as `damaged`: 1 to 32 characters, without control characters.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Reason(Arc<str>);

impl Reason {
    /// Checks a reason.
    ///
    /// # Errors
    ///
    /// Returns [`InvalidText`] if the text is empty, is too long or has a control character.
    pub fn new(text: &str) -> Result<Self, InvalidText> {
        validate_text("reason", text, MAX_REASON).map(Self)
    }

    /// The reason that is logged for a removal if the caller gives none.
    pub(crate) fn default_for_removal() -> Self {
        Self("removed".into())
    }

    /// The reason that is logged for a return if the caller gives none.
    pub(crate) fn default_for_return() -> Self {
        Self("returned".into())
    }

    /// A reason from the database.
    pub(crate) fn new_unchecked(text: String) -> Self {
        Self(text.into())
    }

    /// The characters.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The number of a document, such as a delivery note: 1 to 64 characters, without control
/// characters.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Reference(Arc<str>);

impl Reference {
    /// Checks a reference.
    ///
    /// # Errors
    ///
    /// Returns [`InvalidText`] if the text is empty, is too long or has a control character.
    pub fn new(text: &str) -> Result<Self, InvalidText> {
        validate_text("reference", text, MAX_REFERENCE).map(Self)
    }

    /// A reference from the database.
    pub(crate) fn new_unchecked(text: String) -> Self {
        Self(text.into())
    }

    /// The characters.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The extra details of a change that the log stores alongside its entry.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Note {
    /// Why the change was made.
    pub reason: Option<Reason>,
    /// The document that belongs to the change.
    pub reference: Option<Reference>,
    /// The details of the request that the log entry does not show. A retry must match them.
    pub(crate) asked: Option<String>,
}

impl Note {
    /// Returns the note, or `None` if none of its fields is set.
    pub(crate) fn non_empty(self) -> Option<Self> {
        (self != Self::default()).then_some(self)
    }
}

/// Why a text is not a valid reason or reference.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{field}` {fault}; expected 1 to {limit} characters without control characters")]
pub struct InvalidText {
    field: &'static str,
    fault: String,
    limit: usize,
}

fn validate_text(field: &'static str, text: &str, limit: usize) -> Result<Arc<str>, InvalidText> {
    let length = text.chars().count();
    let fault = if length == 0 {
        "is empty".to_owned()
    } else if length > limit {
        format!("has {length} characters")
    } else if let Some(control) = text.chars().find(|character| character.is_control()) {
        format!("contains the character U+{:04X}", u32::from(control))
    } else {
        return Ok(text.into());
    };
    Err(InvalidText {
        field,
        fault,
        limit,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_and_reference_length_limits_count_characters_not_bytes() {
        assert!(Reason::new(&"📦".repeat(32)).is_ok());
        assert!(Reference::new(&"📦".repeat(64)).is_ok());
        assert!(Reference::new(&"x".repeat(65)).is_err());
    }

    #[test]
    fn the_error_for_an_invalid_reason_text_names_the_cause() {
        for (text, fault) in [
            ("", "`reason` is empty"),
            (&"x".repeat(33), "`reason` has 33 characters"),
            ("a\nb", "`reason` contains the character U+000A"),
            ("a\u{85}", "`reason` contains the character U+0085"),
        ] {
            let error = Reason::new(text).unwrap_err().to_string();
            assert!(error.starts_with(fault), "{error}");
        }
    }
}
