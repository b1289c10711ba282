//! Checks the query parameters of a plain URL. Other Redis clients support many that this crate
//! does not.
//!
//! Messages never show a parameter's value, except for a database number, because a value may be a
//! secret.

use redis::{ConnectionAddr, ConnectionInfo};
use url::Url;

use super::name::may_have_secret_in_address;
use super::{SENTINEL_FORM, node_name};

/// The values with which other clients turn an option off.
const OFF_VALUES: [&str; 8] = ["0", "f", "false", "n", "no", "off", "disable", "disabled"];
/// If a parameter's name contains one of these, its value may be a secret.
const SECRET_NAME_PARTS: [&str; 6] = ["pass", "pwd", "auth", "token", "secret", "key"];

/// Checks the parameters of `url`, which was read as `info`. Returns a warning if some are ignored.
///
/// Fails if another client would read the URL as another database, or as one with TLS.
pub(super) fn check_parameters(url: &str, info: &ConnectionInfo) -> Result<Option<String>, String> {
    let mut ignored = IgnoredParameters {
        may_be_in_secret: may_have_secret_in_address(url),
        ..IgnoredParameters::default()
    };
    let Ok(url) = Url::parse(url) else {
        return Ok(None);
    };
    for (given, value) in url.query_pairs() {
        let (name, value) = (given.to_lowercase(), value.to_lowercase());
        let is_understood = match (&*name, info.addr()) {
            ("protocol", _) => true,
            ("user" | "pass", ConnectionAddr::Unix(_)) => given == name,
            ("db" | "database", _) => is_database_parameter_understood(&name, &value, info)?,
            ("ssl" | "tls", address) => is_tls_parameter_understood(&name, &value, address)?,
            _ => false,
        };
        if !is_understood {
            ignored.add(&given, &value);
        }
        ignored.may_be_in_secret |= SECRET_NAME_PARTS.iter().any(|part| name.contains(part));
    }
    Ok(ignored.warning(info.addr()))
}

/// Returns `true` if the parameter names the URL's database, and `false` if its value is not a
/// number. Fails if it names another database.
fn is_database_parameter_understood(
    name: &str,
    value: &str,
    info: &ConnectionInfo,
) -> Result<bool, String> {
    let used = info.redis_settings().db();
    match value.trim().parse::<i64>() {
        Ok(named) if named != used => {
            let form = match info.addr() {
                ConnectionAddr::Unix(_) => format!("only `db={named}`"),
                _ => format!("`/{named}` after the address"),
            };
            Err(format!(
                "the parameter `{name}` names database {named}, but the rest of the URL means \
                 database {used}. Drop the parameter, which keeps the locks in database {used}. Or \
                 write {form} once all clients have stopped: locks in two databases do not exclude \
                 each other"
            ))
        }
        named => Ok(named.is_ok()),
    }
}

/// Returns `true` if the parameter asks for nothing that the scheme lacks, and `false` if it is
/// meaningless here. Fails if it asks for TLS on a plain TCP URL.
fn is_tls_parameter_understood(
    name: &str,
    value: &str,
    address: &ConnectionAddr,
) -> Result<bool, String> {
    match address {
        _ if value.is_empty() => Ok(false),
        _ if OFF_VALUES.contains(&value) => Ok(true),
        ConnectionAddr::Tcp(..) => {
            let secure = node_name(address).replacen("redis", "rediss", 1);
            Err(format!(
                "the parameter `{name}` does not turn TLS on, so a password would be sent in plain \
                 text; write {secure}, with the same login and database"
            ))
        }
        ConnectionAddr::TcpTls { .. } => Ok(true),
        _ => Ok(false),
    }
}

/// The parameters that have no effect.
#[derive(Default)]
struct IgnoredParameters {
    names: Vec<String>,
    has_unnamed: bool,
    /// The names of all ignored parameters, in lower case. The warning chooses its advice by them,
    /// but does not show them.
    words: String,
    /// Whether the next parameter may be the rest of a secret with an `&`.
    may_be_in_secret: bool,
}

impl IgnoredParameters {
    fn add(&mut self, name: &str, value: &str) {
        let is_word = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte);
        let is_plain = name.len() <= 40 && name.bytes().all(is_word) && !value.is_empty();
        if is_plain && !self.may_be_in_secret {
            self.names.push(format!("`{name}`"));
        } else {
            self.has_unnamed = true;
        }
        self.words += &name.to_lowercase();
    }

    fn warning(mut self, address: &ConnectionAddr) -> Option<String> {
        if self.has_unnamed {
            self.names.push("one that is not shown".to_owned());
        }
        let mentions = |words: [&str; 2]| words.iter().any(|word| self.words.contains(word));
        let advice = if mentions(["master", "sentinel"]) {
            format!("for Sentinels, write {SENTINEL_FORM}")
        } else if mentions(["ssl", "tls"]) && matches!(address, ConnectionAddr::Tcp(..)) {
            "the connection is in plain text; for TLS, write rediss://".to_owned()
        } else if mentions(["user", "pass"]) {
            "put the login before the host, as in redis://:password@host or \
             redis://user:password@host"
                .to_owned()
        } else {
            "drop them".to_owned()
        };
        let names = self.names.join(", ");
        (!names.is_empty()).then(|| format!("some URL parameters are ignored ({names}); {advice}"))
    }
}
