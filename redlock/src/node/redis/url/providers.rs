//! Advice for the addresses that providers hand out in place of a Redis URL.

use super::text::{asks_for_tls, scheme};

const NO_SCHEME_MESSAGE: &str =
    "it must start with its scheme, without quotes or the name of a variable";

/// The advice for text that may have the addresses of several nodes.
pub(super) const URL_PER_NODE_ADVICE: &str = "write redis://:PASSWORD@HOST:PORT for each \
    independent node, separated by commas, with any user before the colon and any /DATABASE at the \
    end, or one URL with redis+cluster:// or redis+sentinel:// for the hosts of one node";

/// Returns advice if the invalid `url` is such an address. The caller changes `redis` to `rediss`
/// if the address asks for TLS.
pub(super) fn suggest_url(url: &str) -> Option<String> {
    match scheme(url) {
        Some("https") => {
            Some("locks cannot use a REST address; write rediss://:PASSWORD@HOST:PORT".to_owned())
        }
        None if asks_for_tls(url) => Some(format!("{NO_SCHEME_MESSAGE}; {URL_PER_NODE_ADVICE}")),
        None if !url.is_empty() => Some(format!(
            "{NO_SCHEME_MESSAGE}; {URL_PER_NODE_ADVICE}. With TLS, write rediss://:PASSWORD@HOST:PORT"
        )),
        _ if url.to_ascii_lowercase().contains(",password=") => {
            Some(format!("it is a connection string; {URL_PER_NODE_ADVICE}"))
        }
        _ => None,
    }
}
