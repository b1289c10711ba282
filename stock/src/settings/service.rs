//! The settings that the service works with.

use std::num::NonZeroU16;
use std::time::Duration;

use url::Host;

use super::tokens::{Scope, Token, Tokens, entry_error};
use super::values::seconds_parser;
use super::{MIN_TOKEN_LENGTH, Settings, SettingsError};
use crate::timing::DEFAULT_LEASE_TTL;

/// All settings of `stock serve`.
///
/// Most commands take only [`Settings`], so that a value that concerns just the service cannot stop
/// them. For example, a backup job may get `STOCK_ADVERTISE` without the address that belongs in
/// it.
#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "Settings (each is also a variable)")]
pub struct ServiceSettings {
    #[command(flatten)]
    pub(crate) base: Settings,
    #[command(flatten)]
    tokens: Tokens,
    /// HOST:PORT to which other instances forward requests while this instance is the writer. Set
    /// it to off to neither send nor receive forwarded requests [default: the bound address; for
    /// 0.0.0.0 and ::, the local address that leads to the database, or else to a lock node]
    #[arg(long, env = "STOCK_ADVERTISE", value_parser = parse_advertise)]
    pub(crate) advertise: Option<Advertise>,
    /// How long a lease lasts without renewal, 2 to 60 seconds. Instances may use different values
    #[arg(long, env = "STOCK_LOCK_TTL", default_value = "10", value_parser = seconds_parser(2..=60))]
    pub(crate) lock_ttl: Duration,
}

/// A value of `STOCK_ADVERTISE`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Advertise {
    Off,
    /// `HOST:PORT`.
    At(String),
}

impl ServiceSettings {
    /// Uses the defaults for everything else.
    pub fn new(base: Settings, tokens: Tokens) -> Self {
        Self {
            base,
            tokens,
            advertise: None,
            lock_ttl: DEFAULT_LEASE_TTL,
        }
    }

    /// All tokens that the service accepts: those of `STOCK_TOKENS`, and `STOCK_API_TOKEN` with the
    /// scope `admin`.
    pub(crate) fn accepted_tokens(&self) -> Result<Vec<Token>, SettingsError> {
        let admin = self.base.api_token.clone().map(|secret| Token {
            scope: Scope::Admin,
            secret,
        });
        let mut accepted = Vec::from_iter(admin);
        for (number, token) in (1..).zip(self.tokens.parse_list()?) {
            let mut same = accepted.iter().filter(|other| other.secret == token.secret);
            if let Some(other) = same.find(|other| other.scope != token.scope) {
                let reason = format!("also has the scope {}; use another token", other.scope);
                return Err(entry_error(number, &reason));
            }
            accepted.push(token);
        }
        Ok(accepted)
    }

    /// Checks that there is a token if other machines can connect, and that each is long enough.
    pub(crate) fn check_token_requirements(&self) -> Result<(), SettingsError> {
        let listed = self.tokens.parse_list()?;
        if listed.is_empty() || self.base.api_token.is_some() {
            self.base.check_exposure()?;
        }
        if self.base.bind.ip().is_loopback() {
            return Ok(());
        }
        for (number, token) in (1..).zip(listed) {
            let length = token.secret.reveal().len();
            if length < MIN_TOKEN_LENGTH {
                let reason = format!(
                    "has a token of {length} characters, but needs at least {MIN_TOKEN_LENGTH}, \
                     because other machines can connect"
                );
                return Err(entry_error(number, &reason));
            }
        }
        Ok(())
    }
}

/// Parses `HOST:PORT` or `off`.
fn parse_advertise(text: &str) -> Result<Advertise, String> {
    let text = text.trim();
    if text == "off" {
        return Ok(Advertise::Off);
    }
    let is_reachable = |(host, port): (&str, &str)| {
        let is_host = match Host::parse(host) {
            Ok(Host::Domain(_)) => host.is_ascii() && host.len() <= 253,
            Ok(Host::Ipv4(ip)) => !ip.is_unspecified(),
            Ok(Host::Ipv6(ip)) => !ip.is_unspecified(),
            Err(_) => false,
        };
        is_host && port.parse::<NonZeroU16>().is_ok()
    };
    if text.rsplit_once(':').is_some_and(is_reachable) {
        return Ok(Advertise::At(text.to_owned()));
    }
    Err(
        "expected off, or the HOST:PORT at which other instances can reach this one, such as \
     10.0.0.7:8080, stock-1:8080 or [fd00::7]:8080"
            .to_owned(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advertise_setting_accepts_only_off_or_a_specific_host_and_port() {
        assert_eq!(parse_advertise("off\r"), Ok(Advertise::Off));
        for good in ["10.0.0.7:8080", "stock-1.shop.svc:443", "[fd00::7]:8080"] {
            assert_eq!(parse_advertise(good), Ok(Advertise::At(good.to_owned())));
        }
        for bad in [
            "on",
            "stock-1",
            ":8080",
            "a:0",
            "a:65536",
            "0.0.0.0:8080",
            "[::]:80",
            "fd00::7:80",
            "http://a:80",
            "a b:80",
        ] {
            assert!(parse_advertise(bad).is_err(), "{bad}");
        }
    }
}
