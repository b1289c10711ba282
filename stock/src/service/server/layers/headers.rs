//! The headers of every answer.

use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderName, REFERRER_POLICY,
    X_CONTENT_TYPE_OPTIONS, X_FRAME_OPTIONS,
};
use axum::http::{HeaderMap, HeaderValue};

/// The id of a request in logs. The client sends it, or the service makes one.
const ID: HeaderName = HeaderName::from_static("x-request-id");

/// JSON answers are no pages, so browsers must not load or run anything.
const NOTHING: &str =
    "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// The page for trying requests sets its own styles, and contains its pictures.
const DOCS: &str = "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; \
                    connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// Tells nginx to pass events on at once.
const BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");

const SAME_SITE: HeaderName = HeaderName::from_static("cross-origin-resource-policy");

type Defaults = [(HeaderName, HeaderValue); 6];

static FOR_DOCS: Defaults = defaults("no-cache", DOCS);
static FOR_OTHERS: Defaults = defaults("no-store", NOTHING);

const fn defaults(cache: &'static str, policy: &'static str) -> Defaults {
    [
        (CACHE_CONTROL, HeaderValue::from_static(cache)),
        (CONTENT_SECURITY_POLICY, HeaderValue::from_static(policy)),
        (REFERRER_POLICY, HeaderValue::from_static("no-referrer")),
        (X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
        (X_FRAME_OPTIONS, HeaderValue::from_static("DENY")),
        (SAME_SITE, HeaderValue::from_static("same-origin")),
    ]
}

/// The client's id, if it can be logged. Otherwise a new one.
pub(super) fn request_id(headers: &HeaderMap) -> HeaderValue {
    let is_usable = |id: &&HeaderValue| {
        (1..=128).contains(&id.len())
            && id
                .as_bytes()
                .iter()
                .all(|byte| byte.is_ascii_alphanumeric() || b"-_.:".contains(byte))
    };
    let made = || {
        let id = format!("{:032x}", rand::random::<u128>());
        HeaderValue::try_from(id).unwrap_or(HeaderValue::from_static("none"))
    };
    headers
        .get(ID)
        .filter(is_usable)
        .cloned()
        .unwrap_or_else(made)
}

/// Adds the id of the request, and the headers that the answer does not have.
pub(super) fn complete(headers: &mut HeaderMap, id: HeaderValue, is_docs: bool) {
    let defaults = if is_docs { &FOR_DOCS } else { &FOR_OTHERS };
    headers.reserve(defaults.len() + 1);
    if headers
        .get(CONTENT_TYPE)
        .is_some_and(|kind| kind == "text/event-stream")
    {
        headers.insert(BUFFERING, HeaderValue::from_static("no"));
    }
    for (name, value) in defaults {
        headers.entry(name).or_insert_with(|| value.clone());
    }
    headers.insert(ID, id);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_cannot_be_logged_is_replaced() {
        let with = |id: &str| {
            let headers = HeaderMap::from_iter([(ID, HeaderValue::from_str(id).unwrap())]);
            request_id(&headers)
        };
        assert_eq!(with("abc-1.2:3"), "abc-1.2:3");
        for strange in ["", "a b", "a=\"b\"", &"x".repeat(129)] {
            assert_eq!(with(strange).len(), 32, "{strange}");
        }
        assert_ne!(request_id(&HeaderMap::new()), request_id(&HeaderMap::new()));
    }
}
