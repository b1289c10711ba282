//! The settings that the service works with.

use super::tokens::{Scope, Token, Tokens, refused};
use super::{SHORTEST_TOKEN, Settings, SettingsError};

/// All settings of `stock serve`.
///
/// [`Settings`] is public and exhaustive, so a new setting is a field here. Flags, `stock config` and the table of the
/// manual then have it. [`new`](Self::new) gives it its default for programs that use the library.
#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "Settings (each is also a variable)")]
pub(crate) struct ServiceSettings {
    #[command(flatten)]
    pub(crate) base: Settings,
    #[command(flatten)]
    tokens: Tokens,
}

impl ServiceSettings {
    /// The settings from the public types.
    pub(crate) fn new(base: Settings, tokens: Tokens) -> Self {
        Self { base, tokens }
    }

    /// All tokens that the service accepts: those of `STOCK_TOKENS`, and `STOCK_API_TOKEN` with the scope `admin`.
    pub(crate) fn accepted_tokens(&self) -> Result<Vec<Token>, SettingsError> {
        let admin = self.base.api_token.clone().map(|secret| Token {
            scope: Scope::Admin,
            secret,
        });
        let mut accepted = Vec::from_iter(admin);
        for (number, token) in (1..).zip(self.tokens.listed()?) {
            let mut same = accepted.iter().filter(|it| it.secret == token.secret);
            if let Some(other) = same.find(|it| it.scope != token.scope) {
                let reason = format!("also has the scope {}; use another token", other.scope);
                return Err(refused(number, &reason));
            }
            accepted.push(token);
        }
        Ok(accepted)
    }

    /// Checks that there is a token if other machines can connect, and that each is long enough.
    pub(crate) fn check_exposure(&self) -> Result<(), SettingsError> {
        let listed = self.tokens.listed()?;
        if listed.is_empty() || self.base.api_token.is_some() {
            self.base.check_exposure()?;
        }
        if self.base.bind.ip().is_loopback() {
            return Ok(());
        }
        for (number, token) in (1..).zip(listed) {
            let length = token.secret.reveal().len();
            if length < SHORTEST_TOKEN {
                let reason = format!(
                    "has a token of {length} characters; {SHORTEST_TOKEN} are needed, because other \
                     machines can connect to STOCK_BIND"
                );
                return Err(refused(number, &reason));
            }
        }
        Ok(())
    }
}
