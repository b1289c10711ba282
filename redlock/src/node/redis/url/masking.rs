//! What messages may show of a URL, an argument or a server's error. Any other part may be a
//! secret.

use super::text::authority_and_path;

/// Returns the scheme, hosts and path of a URL that its parser has accepted, with `***` for a part
/// that is not plain. Of any other text, show nothing.
#[must_use]
pub fn shown_url(url: &str) -> String {
    let url = url.trim();
    let scheme = url.split(':').next().unwrap_or_default();
    let (authority, path) = authority_and_path(url);
    let authority = Vec::from_iter(authority.split(',').map(str::trim)).join(",");
    let hosts = authority.rsplit('@').next().unwrap_or_default();
    // In `redis://host:6379 -a pass@word`, the host is `word`.
    if authority.contains(char::is_whitespace) || !is_plain(hosts, ":,[]") {
        format!("{scheme}://***")
    } else if is_plain(path, "") {
        format!("{scheme}://{hosts}{path}")
    } else {
        format!("{scheme}://{hosts}/***")
    }
}

/// Whether `text` has only letters, digits, `_./%-` and these other `marks`.
#[must_use]
pub fn is_plain(text: &str, marks: &str) -> bool {
    let is_allowed = |c: char| c.is_alphanumeric() || "_./%-".contains(c) || marks.contains(c);
    text.chars().all(is_allowed)
}

/// Whether an argument has a login, a URL or PEM text.
#[must_use]
pub fn may_be_secret(argument: &str) -> bool {
    ["@", "://", "-----BEGIN", "-----END"]
        .iter()
        .any(|sign| argument.contains(sign))
}

/// Returns `NAME=***` for `NAME=value`, which may be a misplaced variable with a password. Returns
/// `None` if the argument has no `=`.
#[must_use]
pub fn hide_assigned_value(argument: &str) -> Option<String> {
    let (name, _) = argument.split_once('=')?;
    Some(format!("{name}=***"))
}

/// Hides the `quoted` texts in a usage error if they may be secret, or are part of an argument
/// that follows one of the `secret_flags`. Says which of the `arguments` it has hidden. Of an
/// assignment such as `PASSWORD=secret`, hides the value.
#[must_use]
pub fn hide_secret_arguments(
    mut message: String,
    quoted: impl Iterator<Item = String>,
    arguments: &[String],
    secret_flags: &[&str],
) -> String {
    let (mut secrets, mut others) = (Vec::new(), Vec::new());
    let (mut is_flag_value, mut may_continue) = (false, false);
    for (number, argument) in (1..).zip(arguments) {
        let (flag, value) = match argument.split_once('=') {
            Some((flag, value)) if flag.starts_with("--") && is_plain(flag, "") => (flag, value),
            _ => ("", &**argument),
        };
        others.push(flag);
        // A secret without quotes can be several arguments, but a URL is only one.
        let follows_flag = is_flag_value || (may_continue && !argument.starts_with("--"));
        may_continue = follows_flag && !argument.contains("://");
        is_flag_value = secret_flags.contains(&&**argument);
        let is_secret = follows_flag || may_be_secret(value) || secret_flags.contains(&flag);
        if is_secret {
            secrets.push((number, value));
        } else {
            others.push(value);
        }
    }
    for text in quoted.filter(|text| !text.is_empty()) {
        let shown = match secrets.iter().find(|(_, secret)| secret.contains(&text)) {
            _ if others.contains(&&*text) => match hide_assigned_value(&text) {
                Some(assignment) => format!("'{assignment}'"),
                None => continue,
            },
            Some((number, _)) => format!("'***' (argument {number})"),
            None if may_be_secret(&text) => "'***'".to_owned(),
            None => continue,
        };
        message = message.replace(&format!("'{text}'"), &shown);
        message = message.replace(&format!("'-- {text}'"), "'-- ***'");
    }
    message
}

/// Removes the user and the password from the `text` of a Redis error.
#[must_use]
pub fn without_login(text: &str, user: Option<&str>, password: Option<&str>) -> String {
    // The echo of an unknown command may have only the start of a long password.
    let end = text.find(", with args beginning with");
    let mut text = text[..end.unwrap_or(text.len())].to_owned();
    if let Some((start, _)) = text.split_once("User ")
        && let Some((_, end)) = text.rsplit_once(" has no permissions")
    {
        text = format!("{start}this user has no permissions{end}");
    }
    if let Some(password) = password.filter(|password| !password.is_empty()) {
        text = text.replace(password, "***");
    }
    // Replace only whole words, because a short name such as `app` occurs in others.
    let Some(user) = user.filter(|user| !user.is_empty()) else {
        return text;
    };
    let starts = Vec::from_iter(text.rmatch_indices(user).map(|(start, _)| start));
    for start in starts {
        let (before, after) = (&text[..start], &text[start + user.len()..]);
        if !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric) {
            text = format!("{before}***{after}");
        }
    }
    text
}
