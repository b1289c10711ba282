//! Works on URLs as plain text, which may be invalid: splits lists of URLs, and masks anything that
//! may be a secret.

use std::net::Ipv6Addr;

use crate::protocol::resource::truncate_for_message;

/// Splits a comma-separated list of URLs. A comma only separates if a new URL starts after it, so
/// commas in a password or between a cluster's hosts are kept.
pub fn split_urls(list: &str) -> Vec<&str> {
    let mut urls = Vec::new();
    let mut start = 0;
    for (comma, _) in list.match_indices(',') {
        let next = list[comma..].trim_start_matches(|c: char| c == ',' || c.is_whitespace());
        if next.is_empty() || scheme(next).is_some() {
            urls.push(list[start..comma].trim());
            start = comma + 1;
        }
    }
    urls.push(list[start..].trim());
    urls
}

/// Returns a list of URLs in a form that is safe for messages, with users, passwords and parameters
/// masked.
#[must_use]
pub fn mask_urls(list: &str) -> String {
    split_urls(list)
        .into_iter()
        .map(masked)
        .collect::<Vec<_>>()
        .join(",")
}

/// Whether the scheme of `url` asks for TLS.
#[must_use]
pub fn has_tls(url: &str) -> bool {
    let scheme = url.trim_start().split([':', '+']).next();
    let scheme = scheme.unwrap_or_default();
    scheme.eq_ignore_ascii_case("rediss") || scheme.eq_ignore_ascii_case("valkeys")
}

/// Whether `text` asks for TLS in any client's syntax.
pub(super) fn asks_for_tls(text: &str) -> bool {
    let text = text.to_ascii_lowercase().replace(' ', "");
    let signs = [
        "rediss:", "rediss+", "rediss-", "valkeys", "ssl=true", "tls=true", "--tls",
    ];
    signs.iter().any(|sign| text.contains(sign))
}

/// Rewrites the URLs in `advice` with TLS if `url` asks for it, unless the advice already covers
/// TLS.
pub(super) fn keep_tls(url: &str, advice: String) -> String {
    if !asks_for_tls(url) || advice.contains(" rediss") {
        return advice;
    }
    advice
        .replace("redis://", "rediss://")
        .replace("redis+", "rediss+")
}

/// Whether `text` is a call of `redis-cli` or a similar program.
pub(super) fn is_command_line(text: &str) -> bool {
    text.contains("-cli") && text.contains(" -")
}

/// Returns the text before `://`, if it can be a scheme.
pub(super) fn scheme(url: &str) -> Option<&str> {
    let (scheme, _) = url.split_once("://")?;
    scheme
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"+.-".contains(&byte))
        .then_some(scheme)
}

/// Splits `host[:port]`. `None` if `address` has another form. The port may still be too large.
pub(super) fn split_host_and_port(address: &str) -> Option<(&str, Option<&str>)> {
    let (host, port) = match address.rsplit_once(':') {
        Some((host, port)) if !address.ends_with(']') => (host, Some(port)),
        _ => (address, None),
    };
    let is_name = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    let is_host = match host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'))
    {
        Some(bracketed) => bracketed.parse::<Ipv6Addr>().is_ok(),
        None => !host.is_empty() && host.bytes().all(is_name),
    };
    let is_port = |port: &str| port.len() <= 5 && port.bytes().all(|byte| byte.is_ascii_digit());
    (is_host && port.is_none_or(is_port)).then_some((host, port))
}

/// Whether `text` is definitely a `host[:port]` or a comma-separated list of them. A host without a
/// port may not follow one with a port, because text like `me:12,ab` could be a user and a
/// password.
pub(super) fn is_unambiguous_address_list(text: &str) -> bool {
    let has_port = |address: &str| Some(split_host_and_port(address.trim())?.1.is_some());
    let ports: Option<Vec<bool>> = text.split(',').map(has_port).collect();
    ports.is_some_and(|ports| ports.is_sorted())
}

/// Returns `url` with only its scheme, hosts, ports and path visible. Masks everything before the
/// last `@`, the parameters, and a non-numeric port, which may be a password whose host is missing.
pub(super) fn masked(url: &str) -> String {
    if is_command_line(url) {
        return "***".to_owned();
    }
    let scheme = scheme(url).map_or(0, |scheme| scheme.len() + 3);
    let (scheme, rest) = url.split_at(scheme);
    let (login, place) = rest
        .rsplit_once('@')
        .map_or((None, rest), |(login, place)| (Some(login), place));
    let has_parameter = |login: &str| {
        let login = login.to_ascii_lowercase().replace(' ', "");
        login.contains('?') && login.contains('=') || login.contains("password=")
    };
    if login.is_some_and(has_parameter) {
        // Hide everything after the scheme. The `@` may be inside a password parameter, so the text
        // after it may be secret too.
        return format!("{scheme}***");
    }
    // Hide the parameters. Cut at `=` too, because the user may have left out the `?`.
    let (place, parameters) =
        match place.split_at(place.find(['?', '#', '=']).unwrap_or(place.len())) {
            (place, "") => (place, ""),
            (place, hidden) if hidden.starts_with('=') => (place, "=***"),
            (place, _) => (place, "?***"),
        };
    let hosts = place.split('/').next().unwrap_or(place);
    match place.split_once(':') {
        _ if login.is_some() => truncate_for_message(&format!("{scheme}***@{place}{parameters}")),
        Some((host, _)) if !is_unambiguous_address_list(hosts) => {
            truncate_for_message(&format!("{scheme}{host}:***"))
        }
        _ => truncate_for_message(&format!("{scheme}{place}{parameters}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_list_is_split_only_at_commas_between_urls() {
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
        assert_eq!(
            split_urls("redis+cluster://a,b:1,redis+sentinel://c, d/locks,redis://e"),
            [
                "redis+cluster://a,b:1",
                "redis+sentinel://c, d/locks",
                "redis://e"
            ]
        );
    }

    #[test]
    fn masking_a_url_list_hides_credentials_and_query_parameters() {
        for (list, shown) in [
            ("redis://h:1,,", "redis://h:1,,"),
            ("redis://me:12,cret", "redis://me:***"),
            (
                "redis://:a,b@h:1,rediss://me:c@i/2",
                "redis://***@h:1,rediss://***@i/2",
            ),
            (
                "redis+sentinel://h:1,[::1]:2/locks?sentinel_password=a,,b",
                "redis+sentinel://h:1,[::1]:2/locks?***",
            ),
        ] {
            assert_eq!(mask_urls(list), shown);
        }
    }
}
