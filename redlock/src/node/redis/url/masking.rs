//! Hides anything in a URL, or in text pasted in its place, that may be a secret.

use super::text::{is_address_list, is_unambiguous_address_list, scheme, split_urls};
use crate::protocol::truncation::truncate_for_message;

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

/// Masks an unexpected `argument` where a usage error quotes it, if it has several words or a
/// setting, as a pasted command line or connection string does.
#[must_use]
pub fn mask_argument(message: &str, argument: &str) -> String {
    if !argument.contains(char::is_whitespace) && !argument.contains(['=', ':']) {
        return message.to_owned();
    }
    // Keep the name of a setting, but not the start of a password such as `c2VjcmV0==`.
    let (name, value) = argument.split_once('=').unwrap_or_default();
    let is_word = |text: &str| !text.is_empty() && text.chars().all(char::is_alphanumeric);
    let is_lower_case =
        !name.is_empty() && name.chars().all(|c| c.is_ascii_lowercase() || c == '_');
    let shown = if (is_lower_case && !value.starts_with('=')) || (is_word(name) && is_word(value)) {
        format!("{name}=***")
    } else {
        "***".to_owned()
    };
    message
        .replace(&format!("'{argument}'"), &format!("'{shown}'"))
        .replace(&format!("'-- {argument}'"), &format!("'-- {shown}'"))
}

/// Returns `url` with only its scheme, hosts, ports and path visible, as far as they are well
/// formed. Text that cannot be a URL is not shown at all.
pub(super) fn masked(url: &str) -> String {
    let (scheme, rest) = url.split_at(scheme(url).map_or(0, |scheme| scheme.len() + 3));
    let (login, place) = rest.split_at(rest.rfind('@').map_or(0, |at| at + 1));
    let has_several_words = scheme.is_empty() && rest.trim().contains(char::is_whitespace);
    if (has_several_words && !is_unambiguous_address_list(rest))
        || may_end_within_secret(scheme, login)
    {
        return format!("{scheme}***");
    }
    let start = mistyped_scheme_length(place);
    let (visible, hidden) = place.split_at(start + visible_length(scheme, login, &place[start..]));
    let login = if login.is_empty() { "" } else { "***@" };
    let hidden = match hidden.trim_end().chars().next() {
        None => String::new(),
        Some(mark) if "?#/:=,;&".contains(mark) => format!("{mark}***"),
        Some(_) if visible.is_empty() => "***".to_owned(),
        Some(_) => " ***".to_owned(),
    };
    truncate_for_message(&format!("{scheme}{login}{visible}{hidden}"))
}

/// Whether the `@` at the end of `login` may be inside the value of a flag or a parameter, so that
/// the text after it is secret too.
fn may_end_within_secret(scheme: &str, login: &str) -> bool {
    let after_separator = login.split_once(['?', ',', ';', '&']).unwrap_or_default().1;
    let (user, _) = login.split_once(':').unwrap_or((login, ""));
    login.contains(char::is_whitespace)
        || after_separator.contains('=')
        || login.to_ascii_lowercase().contains("password=")
        || (scheme.is_empty() && user.contains(['=', '"']))
}

/// The length of `place` up to the end of a scheme that lacks a slash or its colon, as in `redis:/`
/// and `a,redis//`. Zero if there is none.
fn mistyped_scheme_length(place: &str) -> usize {
    let (before, after) = place.split_once('/').unwrap_or_default();
    let last = before.rsplit(',').next().unwrap_or(before);
    let is_scheme = last.starts_with("redis") && (last.ends_with(':') || after.starts_with('/'));
    if is_scheme && is_address_list(&before.replace('+', "")) {
        place.len() - after.trim_start_matches('/').len()
    } else {
        0
    }
}

/// The length of the hosts and the path at the start of `place`, the part of a URL after its login.
fn visible_length(scheme: &str, login: &str, place: &str) -> usize {
    let length_before = |text: &str, marks: &str| {
        let is_end = |c: char| c.is_whitespace() || marks.contains(c);
        text.find(is_end).unwrap_or(text.len())
    };
    let (hosts, rest) = place.split_at(place.find(['/', '?', '#']).unwrap_or(place.len()));
    let takes_several_hosts = scheme.contains('+') && !login.is_empty();
    let is_well_formed = hosts.is_empty()
        || is_unambiguous_address_list(hosts)
        || (takes_several_hosts && is_address_list(hosts));
    if !is_well_formed {
        // Show only the first host. Without a login, a malformed port may be a password.
        let marks = if login.is_empty() { ":=,;&" } else { "=,;&" };
        let first_word = &hosts[..length_before(hosts, "")];
        let host = &hosts[..length_before(hosts, marks)];
        return if is_unambiguous_address_list(first_word) {
            first_word.len()
        } else if !scheme.is_empty() || !login.is_empty() || is_address_list(host) {
            host.len()
        } else {
            0
        };
    }
    if hosts.is_empty() || scheme.to_ascii_lowercase().contains("sentinel") {
        return hosts.len() + length_before(rest, "?#:=,;&");
    }
    let path = &rest[..length_before(rest, "?#")];
    let is_database = path
        .bytes()
        .all(|byte| byte == b'/' || byte.is_ascii_digit());
    hosts.len() + if is_database { path.len() } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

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
