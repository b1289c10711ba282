//! URLs of nodes, and names that show no secrets.

use redis::{ConnectionAddr, ConnectionInfo, IntoConnectionInfo};
use url::{Position, Url};

use crate::error::ConfigError;
use crate::protocol::resource::shorten;

const EXPECTED: &str = "expected redis://[user:password@]host[:port][/db]";
const ENCODING: &str =
    "in user and password write `/` as %2F, `?` as %3F, `#` as %23, `@` as %40 and `%` as %25";

/// Splits a list of URLs at its commas. A comma in a password remains, because no URL begins behind it.
pub fn split_urls(list: &str) -> Vec<&str> {
    let mut urls = Vec::new();
    let mut start = 0;
    for (comma, _) in list.match_indices(',') {
        let next = list[comma + 1..].trim_start();
        if next.is_empty() || next.starts_with(',') || scheme(next).is_some() {
            urls.push(list[start..comma].trim());
            start = comma + 1;
        }
    }
    urls.push(list[start..].trim());
    urls
}

/// Returns a list of URLs as messages may show it: without user, password and parameters.
#[must_use]
pub fn mask_urls(list: &str) -> String {
    split_urls(list)
        .into_iter()
        .map(masked)
        .collect::<Vec<_>>()
        .join(",")
}

/// Parses `url`. Errors show no part of its password.
pub(super) fn parse(url: &str) -> Result<ConnectionInfo, ConfigError> {
    let refuse = |reason: String| ConfigError::InvalidUrl {
        url: masked(url),
        reason,
    };
    check(url, cfg!(feature = "tls")).map_err(refuse)?;
    // Only the kind of error, because the parser may quote the URL.
    url.into_connection_info()
        .map_err(|error| refuse(error.category().to_owned()))
}

/// Finds mistakes that the client library does not explain, or takes for a host name.
fn check(url: &str, has_tls: bool) -> Result<(), String> {
    if url.is_empty() {
        return Err(format!("it is empty; {EXPECTED}"));
    }
    let encoding = if url.contains('@') {
        format!("; {ENCODING}")
    } else {
        String::new()
    };
    let parsed = Url::parse(url).map_err(|error| format!("{error}; {EXPECTED}{encoding}"))?;
    match parsed.scheme() {
        "unix" | "redis+unix" | "valkey+unix" => return Ok(()),
        "rediss" | "valkeys" if !has_tls => {
            return Err("TLS needs the feature `tls` of the crate `redlock`".to_owned());
        }
        "redis" | "valkey" | "rediss" | "valkeys" => {}
        // Without `//` this may be a user with a password.
        _ if scheme(url).is_none() => return Err(EXPECTED.to_owned()),
        other => {
            return Err(format!(
                "unknown scheme `{}`; expected redis, rediss (TLS) or unix",
                shorten(other)
            ));
        }
    }
    if parsed[Position::AfterPort..].contains('@') {
        return Err(format!(
            "user or password has an unencoded character{encoding}"
        ));
    }
    if parsed.scheme().ends_with("ss") && parsed.fragment().is_some_and(|it| it != "insecure") {
        return Err("only `#insecure` may follow the address".to_owned());
    }
    match parsed.host_str() {
        Some(host) if host.contains(',') => {
            Err("each URL of a list begins with redis:// or rediss://".to_owned())
        }
        _ => Ok(()),
    }
}

/// Returns what stands before `://`, if it can be a scheme.
fn scheme(url: &str) -> Option<&str> {
    let (scheme, _) = url.split_once("://")?;
    scheme
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"+.-".contains(&byte))
        .then_some(scheme)
}

/// Returns the node's name: its address without user, password and database.
pub(super) fn name(address: &ConnectionAddr) -> String {
    match address {
        ConnectionAddr::Tcp(host, port) => format!("redis://{}:{port}", bracketed(host)),
        ConnectionAddr::TcpTls { host, port, .. } => {
            format!("rediss://{}:{port}", bracketed(host))
        }
        ConnectionAddr::Unix(path) => format!("unix://{}", path.display()),
        other => other.to_string(),
    }
}

/// Replaces `secret` in `text`.
pub(super) fn without_secret(text: &str, secret: Option<&str>) -> String {
    match secret.filter(|secret| !secret.is_empty()) {
        Some(secret) => text.replace(secret, "***"),
        None => text.to_owned(),
    }
}

fn bracketed(host: &str) -> String {
    if host.contains(':') {
        format!("[{host}]")
    } else {
        host.to_owned()
    }
}

/// Shows scheme, host and port of `url`, which may be invalid. Hides everything that may be part of a secret: what
/// stands before the last `@`, parameters, and a port that is no number. It may be a password without a host.
fn masked(url: &str) -> String {
    let scheme = scheme(url).map_or(0, |scheme| scheme.len() + 3);
    let (scheme, rest) = url.split_at(scheme);
    let (login, place) = rest
        .rsplit_once('@')
        .map_or((None, rest), |(login, place)| (Some(login), place));
    if login.is_some_and(|login| login.contains('?') && login.contains('=')) {
        // The `@` may belong to a parameter.
        return format!("{scheme}***");
    }
    let parameters = place.find(['?', '#']).unwrap_or(place.len());
    let (place, parameters) = (
        &place[..parameters],
        if parameters < place.len() { "?***" } else { "" },
    );
    let is_port = |port: &str| port.len() <= 5 && port.bytes().all(|byte| byte.is_ascii_digit());
    match place.split_once(':') {
        _ if login.is_some() => shorten(&format!("{scheme}***@{place}{parameters}")),
        Some((host, port))
            if host.is_empty()
                || !(host == "[" || is_port(port.split('/').next().unwrap_or(port))) =>
        {
            shorten(&format!("{scheme}{host}:***"))
        }
        _ => shorten(&format!("{scheme}{place}{parameters}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(url: &str) -> String {
        parse(url).unwrap_err().to_string()
    }

    #[test]
    fn names_show_neither_user_nor_password_nor_database() {
        let name_of = |url: &str| name(parse(url).unwrap().addr());
        assert_eq!(
            name_of("redis://me:secret@10.0.0.1:7000/3"),
            "redis://10.0.0.1:7000"
        );
        assert_eq!(name_of("redis://[::1]:7000"), "redis://[::1]:7000");
        assert_eq!(name_of("unix:///run/redis.sock"), "unix:///run/redis.sock");
    }

    #[test]
    fn unreadable_urls_are_named_without_their_password() {
        for url in [
            "redis://me:s3cret@host:99999",
            "http://me:s3cret@host",
            "me:s3cret@host",
            "redis://me:s3cret@host/notadb",
            "redis://me:s3cr@t@host:x",
            "unix:///host.sock?pass=s3cret&db=abc",
            "http://host/?pass=s3cret",
            "me:s3cret://x@host",
        ] {
            let message = refusal(url);
            assert!(message.contains("host"), "{message}");
            assert!(!message.contains("s3cr"), "{message}");
        }
        assert!(refusal("10.0.0.1:6379").contains("expected redis://"));
        assert!(refusal("ftp://10.0.0.1").contains("unknown scheme `ftp`"));
    }

    /// Every character that can stand in a password, at every place, with and without user and host.
    #[test]
    fn no_part_of_a_password_is_shown_however_the_url_is_spelled() {
        let marks = "/?#@%:,;=&+ []\\\"'<>{}|^`$!*()~ä\t";
        for mark in marks.chars() {
            let password = format!("qqq{mark}wwwwww{mark}");
            for place in [
                "@host:6379/0",
                "@host",
                "@host:port",
                "@",
                "@host/x?protocol=resp3",
                "",
            ] {
                for start in [
                    "redis://me:",
                    "redis://:",
                    "rediss://me:",
                    "redis:",
                    "me:",
                    ":",
                    "unix:///run/x?pass=",
                ] {
                    let url = format!("{start}{password}{place}");
                    let shown = match parse(&url) {
                        Ok(info) if info.redis_settings().password().is_some() => name(info.addr()),
                        Ok(info) => panic!("{url} is taken for {:?}", info.addr()),
                        Err(error) => format!("{error} {error:?}"),
                    };
                    assert!(
                        !shown.contains("qqq") && !shown.contains("wwwwww"),
                        "{url}: {shown}"
                    );
                }
            }
        }
    }

    #[test]
    fn a_password_that_is_not_encoded_is_refused_with_the_characters_to_encode() {
        for url in [
            "redis://me:s3cret?x@host",
            "redis://me:12/34@host",
            "redis://me:12#34@host:6379",
        ] {
            let message = refusal(url);
            assert!(
                message.contains("***@host") && message.contains("`?` as %3F"),
                "{message}"
            );
        }
        let encoded = parse("redis://me:12%2F34@host").unwrap();
        assert_eq!(encoded.redis_settings().password(), Some("12/34"));
    }

    #[test]
    fn tls_without_the_feature_names_it() {
        assert!(
            check("rediss://host", false)
                .unwrap_err()
                .contains("the feature `tls`")
        );
        assert_eq!(check("rediss://host", true), Ok(()));
        assert_eq!(check("redis://host", false), Ok(()));
    }

    #[test]
    fn lists_are_split_at_commas_between_urls() {
        assert_eq!(
            split_urls("redis://a, rediss://b:1"),
            ["redis://a", "rediss://b:1"]
        );
        assert_eq!(
            split_urls("redis://:p,w@a,unix:///b"),
            ["redis://:p,w@a", "unix:///b"]
        );
        assert_eq!(
            split_urls("redis://a,,redis://b,"),
            ["redis://a", "", "redis://b", ""]
        );
        assert!(refusal("redis://a,b:6379").contains("each URL of a list"));
        assert!(refusal("").contains("it is empty; expected redis://"));
    }

    #[test]
    fn a_list_is_shown_with_its_hosts_and_ports_only() {
        assert_eq!(mask_urls("redis://h:1,,"), "redis://h:1,,");
        assert_eq!(
            mask_urls("redis://:a,b@h:1,rediss://me:c@i/2"),
            "redis://***@h:1,rediss://***@i/2"
        );
    }
}
