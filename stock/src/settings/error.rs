//! The error for a missing or invalid setting.

use std::fmt;

use redlock::node::mask_urls;

/// A setting that is missing, or whose value cannot be used. Passwords in it are masked.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages say it")]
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

    /// An error about the lock nodes. Shows no passwords.
    pub fn of_nodes(nodes: &[String], reason: impl fmt::Display) -> Self {
        let reason = format!("{reason}. A list has the form redis://host:port,redis://host:port");
        Self::new("REDLOCK_NODES", mask_urls(&nodes.join(",")), reason)
    }
}
