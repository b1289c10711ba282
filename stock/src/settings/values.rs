//! The types and parsers of settings.

use std::fmt;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use clap::ValueEnum;
use http::HeaderValue;
use redlock::RestartGuard;
use url::Url;

use crate::domain::operation::{InvalidStockKey, StockKey};

/// The files for TLS.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsFiles {
    /// The certificate and its chain, in PEM format.
    pub certificates: PathBuf,
    /// The private key, in PEM format.
    pub key: PathBuf,
}

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum LogFormat {
    /// Plain text for people to read.
    #[default]
    Text,
    /// One JSON object a line.
    Json,
}

pub(super) fn choice_name(kind: &impl ValueEnum) -> String {
    kind.to_possible_value()
        .map(|value| value.get_name().to_owned())
        .unwrap_or_default()
}

/// Parses a variant of `T` by its name. The error lists the allowed names.
pub(super) fn parse_choice<T: ValueEnum>(text: &str) -> Result<T, String> {
    let names: Vec<_> = T::value_variants().iter().map(choice_name).collect();
    let (last, others) = names
        .split_last()
        .map_or(("", &[][..]), |(last, others)| (last, others));
    T::from_str(text, false).map_err(|_| format!("expected {} or {last}", others.join(", ")))
}

/// Parses whole numbers within these bounds.
pub(crate) fn number_parser<T>(
    allowed: RangeInclusive<T>,
) -> impl Fn(&str) -> Result<T, String> + Clone
where
    T: FromStr + PartialOrd + fmt::Display + Clone,
{
    move |text| {
        let number = text.parse().ok().filter(|number| allowed.contains(number));
        number.ok_or_else(|| format!("expected {} to {}", allowed.start(), allowed.end()))
    }
}

/// Parses whole seconds within these bounds.
pub(crate) fn seconds_parser(
    allowed: RangeInclusive<u64>,
) -> impl Fn(&str) -> Result<Duration, String> + Clone {
    let number = number_parser(allowed);
    move |text| {
        number(text)
            .map(Duration::from_secs)
            .map_err(|expected| expected + " seconds, without a unit")
    }
}

/// Parses the name of a file. Rejects a URL or a variable, whose password later messages would
/// show.
pub(crate) fn file_parser() -> impl clap::builder::TypedValueParser<Value = PathBuf> {
    use clap::builder::{PathBufValueParser, TypedValueParser as _};

    PathBufValueParser::new().try_map(|path| {
        let text = path.to_string_lossy();
        if text.contains("://") {
            return Err("expected a file, not a URL");
        }
        if is_assignment(&text) {
            return Err("there is no such file; put a variable before `stock`, or ./ before the name of a new file");
        }
        Ok(path)
    })
}

/// Whether an argument looks like `NAME=value`, and does not start with an existing file or folder.
fn is_assignment(argument: &str) -> bool {
    let is_name = |name: &str| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let first_part = argument
        .split(std::path::is_separator)
        .next()
        .unwrap_or_default();
    argument
        .split_once('=')
        .is_some_and(|(name, _)| is_name(name))
        && !Path::new(first_part).exists()
}

/// Parses on and off.
pub(super) fn parse_switch(text: &str) -> Result<bool, String> {
    match text {
        "on" | "true" | "1" => Ok(true),
        "off" | "false" | "0" => Ok(false),
        _ => Err("expected on or off".to_owned()),
    }
}

/// Parses a socket address.
pub(crate) fn parse_address(text: &str) -> Result<SocketAddr, String> {
    let local = text
        .strip_prefix("localhost:")
        .map(|port| format!("127.0.0.1:{port}"));
    let address = local.as_deref().unwrap_or(text).parse();
    address.map_err(|_| {
        "expected address:port, such as 127.0.0.1:8080, 0.0.0.0:8080 or [::1]:0".to_owned()
    })
}

/// Parses the time for which a restarted lock node does not vote.
pub(super) fn parse_restart_guard(text: &str) -> Result<RestartGuard, String> {
    match (text, text.parse()) {
        ("max-ttl", _) => Ok(RestartGuard::MaxTtl),
        ("off", _) => Ok(RestartGuard::Off),
        (_, Ok(seconds @ 1..=86_400)) => Ok(RestartGuard::For(Duration::from_secs(seconds))),
        _ => Err("expected max-ttl, off or whole seconds from 1 to 86400".to_owned()),
    }
}

/// Parses one entry of a comma-separated list of records.
pub(super) fn parse_stock_key(text: &str) -> Result<StockKey, InvalidStockKey> {
    text.trim().parse()
}

/// Parses one entry of a comma-separated list of host names.
pub(super) fn parse_host(text: &str) -> Result<String, String> {
    let name = text.trim().to_ascii_lowercase();
    if !name.is_empty()
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
    {
        return Ok(name);
    }
    Err("expected host names without ports, separated by commas".to_owned())
}

/// Parses one entry of a comma-separated list of web origins.
pub(super) fn parse_origin(text: &str) -> Result<HeaderValue, String> {
    let expected = || {
        "expected origins such as https://shop.example, separated by commas, without paths"
            .to_owned()
    };
    let url = Url::parse(text.trim()).map_err(|_| expected())?;
    let is_origin = matches!(url.scheme(), "http" | "https")
        && url.as_str() == format!("{}/", url.origin().ascii_serialization());
    HeaderValue::from_str(&url.origin().ascii_serialization())
        .ok()
        .filter(|_| is_origin)
        .ok_or_else(expected)
}
