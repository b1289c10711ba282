//! Checks the query parameters of a plain URL. Other Redis clients support many that this crate
//! does not.
//!
//! Messages name an unknown parameter by its position, because any part may belong to a secret.

use redis::{ConnectionAddr, ConnectionInfo};
use url::Url;

use super::SENTINEL_FORM;

/// The values with which other clients turn an option off.
const OFF_VALUES: [&str; 8] = ["0", "f", "false", "n", "no", "off", "disable", "disabled"];

/// Checks the parameters of `url`, which was read as `info`. Returns a warning if some are ignored.
///
/// Fails if another client would read the URL as another database, or as one with TLS.
pub(super) fn check_parameters(url: &str, info: &ConnectionInfo) -> Result<Option<String>, String> {
    let (mut positions, mut names) = (Vec::new(), String::new());
    let Ok(url) = Url::parse(url) else {
        return Ok(None);
    };
    for (position, (given, value)) in (1..).zip(url.query_pairs()) {
        let (name, value) = (given.to_lowercase(), value.to_lowercase());
        let is_understood = match (&*name, info.addr()) {
            ("protocol", _) => true,
            ("user" | "pass", ConnectionAddr::Unix(_)) => given == name,
            ("db" | "database", _) => is_database_parameter_understood(&name, &value, info)?,
            ("ssl" | "tls", address) => is_tls_parameter_understood(&name, &value, address)?,
            _ => false,
        };
        if !is_understood {
            positions.push(format!("number {position}"));
            names += &name;
        }
    }
    let advice = advice_for_ignored(&names, info.addr());
    let positions = positions.join(", ");
    Ok((!positions.is_empty())
        .then(|| format!("some URL parameters are ignored ({positions}); {advice}")))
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
        ConnectionAddr::Tcp(..) => Err(format!(
            "the parameter `{name}` does not turn TLS on, so a password would be sent in plain \
             text; start the URL with rediss://"
        )),
        ConnectionAddr::TcpTls { .. } => Ok(true),
        _ => Ok(false),
    }
}

/// Chooses advice by the `names` of the ignored parameters, in lower case.
fn advice_for_ignored(names: &str, address: &ConnectionAddr) -> String {
    let mentions = |words: [&str; 2]| words.iter().any(|word| names.contains(word));
    if mentions(["master", "sentinel"]) {
        format!("for Sentinels, write {SENTINEL_FORM}")
    } else if mentions(["ssl", "tls"]) && matches!(address, ConnectionAddr::Tcp(..)) {
        "the connection is in plain text; for TLS, write rediss://".to_owned()
    } else if mentions(["user", "pass"]) {
        "put the login before the host, as in redis://:password@host or redis://user:password@host"
            .to_owned()
    } else {
        "drop them".to_owned()
    }
}
