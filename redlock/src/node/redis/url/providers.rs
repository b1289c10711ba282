//! Advice for the addresses that providers hand out in place of a Redis URL.

use super::masking::masked;
use super::text::{asks_for_tls, is_command_line, scheme, split_host_and_port};
use super::{MISSING_COMMA_MESSAGE, PERCENT_ENCODING_ADVICE};

/// The advice for text that may have the addresses of several nodes.
pub(super) const URL_PER_NODE_ADVICE: &str = "write redis://:PASSWORD@HOST:PORT for each \
    independent node, separated by commas, with any user before the colon and any /DATABASE at the \
    end, or one URL with redis+cluster:// or redis+sentinel:// for the hosts of one node";

/// Returns advice if the invalid `url` is such an address. The caller changes `redis` to `rediss`
/// if the address asks for TLS.
pub(super) fn suggest_url(url: &str) -> Option<String> {
    if scheme(url).is_none() && is_command_line(url) {
        return Some(format!("the text is a command line; {URL_PER_NODE_ADVICE}"));
    }
    if scheme(url) == Some("https") {
        let advice = "locks cannot use a REST address; write rediss://:PASSWORD@HOST:PORT";
        return Some(advice.to_owned());
    }
    if scheme(url).is_none() && (url.contains("redis://") || url.contains("rediss://")) {
        return Some(format!(
            "each URL must start with its scheme, without quotes or the name of a variable; \
             {MISSING_COMMA_MESSAGE}"
        ));
    }
    let is_no_url = scheme(url).is_none() && masked(url) == "***";
    let general = || format!("the text is not a URL; {URL_PER_NODE_ADVICE}");
    translate_connection_string(url).or_else(|| is_no_url.then(general))
}

/// Translates a .NET connection string, such as `host:6380,password=KEY,ssl=True`.
fn translate_connection_string(text: &str) -> Option<String> {
    let text = text.to_ascii_lowercase();
    let rest = match text.split_once("://") {
        Some(("redis" | "rediss", rest)) => rest,
        _ => &text,
    };
    let (address, options) = rest.split_once(',')?;
    let (host, port) = split_host_and_port(address.trim())?;
    let option = |name: &str| {
        let mut pairs = options.split(',').filter_map(|pair| pair.split_once('='));
        pairs.find_map(|(key, value)| (key.trim() == name).then_some(value.trim()))
    };
    // With an `@`, or without a known option, the address might be the start of a login.
    if text.contains('@') || option("password").or(option("ssl")).is_none() {
        return None;
    }
    // Further hosts stand among the options, or after a separator within a value.
    let has_host = |item: &str| {
        let value = item
            .split_once('=')
            .map(|(_, value)| value.trim().trim_end_matches(';'));
        value.is_none_or(|value| value.contains(|c: char| c.is_whitespace() || ";|".contains(c)))
    };
    if options.split_terminator(',').any(has_host) || option("servicename").is_some() {
        return Some(URL_PER_NODE_ADVICE.to_owned());
    }
    let port = port.unwrap_or(if asks_for_tls(&text) { "6380" } else { "6379" });
    let database = option("defaultdatabase").and_then(|number| number.parse::<u16>().ok());
    let path = database.map_or(String::new(), |number| format!("/{number}"));
    let user = option("user").map_or("", |_| "USER");
    Some(match option("password") {
        Some(_) => format!(
            "write redis://{user}:***@{host}:{port}{path} with the password in place of ***; \
             {PERCENT_ENCODING_ADVICE}"
        ),
        None => format!("write redis://{host}:{port}{path}"),
    })
}
