//! The error for a setting that cannot be used.

use std::fmt;

/// A setting that is missing, or whose value cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages say it")]
pub enum SettingsError {
    #[error("{variable} is not set: {reason}")]
    NotSet {
        variable: &'static str,
        reason: String,
    },
    #[error("{variable}: `{value}` cannot be used: {reason}")]
    Invalid {
        variable: &'static str,
        value: String,
        reason: String,
    },
    #[error("{variable} cannot be used: {reason}")]
    Hidden {
        variable: &'static str,
        reason: String,
    },
}

impl SettingsError {
    /// An error about a value that contains no secret.
    pub fn new(
        variable: &'static str,
        value: impl fmt::Display,
        reason: impl Into<String>,
    ) -> Self {
        Self::Invalid {
            variable,
            value: value.to_string(),
            reason: reason.into(),
        }
    }

    /// An error about a value that may be a secret.
    pub fn hidden(variable: &'static str, reason: impl Into<String>) -> Self {
        let reason = reason.into();
        Self::Hidden { variable, reason }
    }

    /// An error about a missing value.
    pub fn not_set(variable: &'static str, reason: impl Into<String>) -> Self {
        let reason = reason.into();
        Self::NotSet { variable, reason }
    }
}
