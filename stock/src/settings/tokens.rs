//! `STOCK_TOKENS`: API tokens whose access is limited to a scope.

use std::fmt;

use clap::ValueEnum;

use super::values::{choice_name, parse_choice};
use super::{Secret, SettingsError};

const TOKENS_VARIABLE: &str = "STOCK_TOKENS";

/// The setting `STOCK_TOKENS`. The default has no tokens.
#[derive(Debug, Clone, Default, clap::Args)]
#[command(next_help_heading = "Settings (each is also a variable)")]
pub struct Tokens {
    /// Tokens with a scope that limits their access, as SCOPE:TOKEN pairs separated by commas. The
    /// scopes are read, order, monitor and admin. Each token follows the rules for STOCK_API_TOKEN
    /// [default: none]
    #[arg(long, env = "STOCK_TOKENS", hide_env_values = true)]
    tokens: Option<Secret>,
}

/// What a token may do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Scope {
    /// Read and list records.
    Read,
    /// The same, and everything about orders.
    Order,
    /// Every `GET`.
    Monitor,
    /// Everything.
    Admin,
}

/// A token that the service accepts.
#[derive(Debug, Clone)]
pub(crate) struct Token {
    pub(crate) scope: Scope,
    pub(crate) secret: Secret,
}

impl Tokens {
    /// Takes a list in the format of `STOCK_TOKENS`. The list is checked when it is used.
    pub fn new(list: impl Into<String>) -> Self {
        let list = Some(list.into()).filter(|list| !list.is_empty());
        Self {
            tokens: list.map(Secret::from),
        }
    }

    /// Reads the list from the environment.
    pub fn from_env() -> Self {
        let list = std::env::var_os(TOKENS_VARIABLE).unwrap_or_default();
        Self::new(list.to_string_lossy())
    }

    /// Formats the list for display, with each token replaced by `***`.
    pub(super) fn masked(&self) -> String {
        let Ok(listed) = self.parse_list() else {
            return "***".to_owned();
        };
        let entries = listed.iter().map(|token| format!("{}:***", token.scope));
        entries.collect::<Vec<_>>().join(",")
    }

    pub(super) fn parse_list(&self) -> Result<Vec<Token>, SettingsError> {
        let entries = self.tokens.iter().flat_map(|list| list.reveal().split(','));
        (1..)
            .zip(entries)
            .map(|(number, entry)| {
                parse_entry(entry).map_err(|reason| entry_error(number, &reason))
            })
            .collect()
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&choice_name(self))
    }
}

/// Parses `SCOPE:TOKEN`. The error quotes nothing, because any part may be the secret.
fn parse_entry(entry: &str) -> Result<Token, String> {
    let (scope, secret) = entry
        .trim()
        .split_once(':')
        .ok_or("is not SCOPE:TOKEN; separate entries with commas")?;
    let scope =
        parse_choice(scope).map_err(|expected| format!("has an unknown scope; {expected}"))?;
    if secret.is_empty() || !secret.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err("needs a token of visible ASCII characters, without spaces".to_owned());
    }
    let secret = secret.to_owned().into();
    Ok(Token { scope, secret })
}

pub(super) fn entry_error(number: usize, reason: &str) -> SettingsError {
    SettingsError::hidden(TOKENS_VARIABLE, format!("entry {number} {reason}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_output_hides_the_tokens() {
        let tokens = Tokens::new("read:for-the-storefront,order:for-the-backend-1");
        assert!(!format!("{tokens:?}").contains("storefront"));
    }
}
