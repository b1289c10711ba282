//! Works on URLs as plain text, which may be invalid: splits lists of URLs, and recognises
//! their parts.

use std::net::Ipv6Addr;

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

/// Whether further words follow the hosts or the database in `url`. They are allowed in a login,
/// and in the path of a socket or a Sentinel's service.
pub(super) fn has_words_after_address(url: &str) -> bool {
    let (authority, path) = authority_and_path(url);
    let hosts = authority.rsplit('@').next().unwrap_or(authority);
    let scheme = scheme(url).unwrap_or_default().to_ascii_lowercase();
    let is_path_a_name = scheme.ends_with("unix") || scheme.ends_with("+sentinel");
    starts_with_address_and_word(&[hosts, if is_path_a_name { "" } else { path }].concat())
}

/// Whether `text` starts with hosts, perhaps with a path, and continues with a separate word.
fn starts_with_address_and_word(text: &str) -> bool {
    let text = text.replace(", ", ",");
    let mut words = text.split_whitespace();
    let hosts = words.next().and_then(|place| place.split('/').next());
    let is_rest_of_url = |word: &str| word.starts_with([':', ',', '/']);
    hosts.is_some_and(is_address_list) && !words.next().is_none_or(is_rest_of_url)
}

/// Returns the login with the hosts, and the path with its first slash.
pub(super) fn authority_and_path(url: &str) -> (&str, &str) {
    let (_, rest) = url.split_once(':').unwrap_or_default();
    let rest = rest.trim_prefix("//");
    let rest = rest.split(['?', '#']).next().unwrap_or(rest);
    rest.split_at(rest.find('/').unwrap_or(rest.len()))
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
    let is_host = match host.strip_circumfix('[', ']') {
        Some(bracketed) => bracketed.parse::<Ipv6Addr>().is_ok(),
        None => !host.is_empty() && host.bytes().all(is_name),
    };
    let is_port = |port: &str| port.len() <= 5 && port.bytes().all(|byte| byte.is_ascii_digit());
    (is_host && port.is_none_or(is_port)).then_some((host, port))
}

/// Whether `text` is a `host[:port]` or a comma-separated list of them.
fn is_address_list(text: &str) -> bool {
    let is_name = |host: &str| !host.starts_with('-') && host.parse::<u16>().is_err();
    let is_address =
        |address: &str| split_host_and_port(address).is_some_and(|(host, _)| is_name(host));
    text.split(',').map(str::trim).all(is_address)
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
}
