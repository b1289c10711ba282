//! The SKU: the name under which a shop knows a variant.

use std::borrow::Borrow;
use std::fmt;
use std::ops::Deref;
use std::str::FromStr;
use std::sync::Arc;

use crate::domain::operation::Id;

/// The longest SKU, in bytes.
pub const MAX_SKU: usize = 128;

/// How many characters of an invalid SKU its error quotes.
const MAX_QUOTED_CHARS: usize = 40;

/// Another name of a variant: 1 to 128 bytes of UTF-8, without control characters or surrounding
/// spaces.
///
/// SKUs are compared byte by byte. A variant has at most one. If it is renamed, its former SKUs
/// still name it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Sku(Arc<str>);

impl Sku {
    /// Checks a SKU.
    ///
    /// # Errors
    ///
    /// Returns [`InvalidSku`] if the text is not a valid SKU.
    pub fn new(text: &str) -> Result<Self, InvalidSku> {
        let reason = if text.is_empty() {
            "is empty"
        } else if text.len() > MAX_SKU {
            "is too long"
        } else if text.contains(char::is_control) {
            "has a control character"
        } else if text.trim() != text {
            "starts or ends with a space"
        } else {
            return Ok(Self(text.into()));
        };
        Err(InvalidSku {
            start: text.chars().take(MAX_QUOTED_CHARS).collect(),
            reason,
        })
    }

    /// The characters.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for Sku {
    type Err = InvalidSku;

    fn from_str(text: &str) -> Result<Self, InvalidSku> {
        Self::new(text)
    }
}

impl fmt::Display for Sku {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Deref for Sku {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl Borrow<str> for Sku {
    fn borrow(&self) -> &str {
        &self.0
    }
}

/// The error for a text that is not a valid SKU. It quotes the start of the text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "the SKU {start:?} {reason}; expected 1 to {MAX_SKU} bytes without control characters or \
     surrounding spaces"
)]
pub struct InvalidSku {
    start: String,
    reason: &'static str,
}

impl InvalidSku {
    /// Returns the error message without quoting the invalid SKU.
    #[cfg(feature = "service")]
    pub(crate) fn message_without_sku(&self) -> String {
        format!(
            "the SKU {}; expected 1 to {MAX_SKU} bytes without control characters or surrounding \
             spaces",
            self.reason
        )
    }
}

/// A record, a hold or a log entry, and the SKU of its variant.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct WithSku<T> {
    /// The record, the hold or the log entry.
    pub item: T,
    /// The variant's SKU, or `None` if it has none.
    pub sku: Option<Sku>,
}

impl<T> Deref for WithSku<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.item
    }
}

/// A SKU and its variant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SkuBinding {
    pub(crate) sku: Sku,
    pub(crate) variant_id: Id,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_skus_are_accepted_without_normalization() {
        for good in ["a", "007", "TEE M/ü", "=1+1", "<b>", "👕", &"ä".repeat(64)] {
            assert_eq!(Sku::new(good).unwrap().as_str(), good);
        }
    }

    #[test]
    fn invalid_skus_get_a_short_error_with_the_cause() {
        for (bad, cause) in [
            ("", "is empty"),
            (&"ä".repeat(65), "too long"),
            (&"x".repeat(100_000), "too long"),
            ("a\tb", "has a control character"),
            ("a\u{85}b", "has a control character"),
            (" a", "ends with a space"),
            ("a\u{a0}", "ends with a space"),
        ] {
            let error = Sku::new(bad).unwrap_err().to_string();
            assert!(error.contains(cause) && error.len() < 250, "{error}");
        }
    }
}
