//! The headers of every response.

use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderName, REFERRER_POLICY,
    X_CONTENT_TYPE_OPTIONS, X_FRAME_OPTIONS,
};
use axum::http::{HeaderMap, HeaderValue};

/// Identifies a request in the log output. The service generates an id if the client sends none.
const REQUEST_ID_HEADER: HeaderName = HeaderName::from_static("x-request-id");

/// The trace that a request belongs to, as in W3C Trace Context.
const TRACEPARENT_HEADER: HeaderName = HeaderName::from_static("traceparent");

/// JSON responses are not web pages, so browsers must not load or run anything for them.
const DENY_ALL_CSP: &str =
    "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// The API documentation page needs inline styles and embedded images.
const DOCS_CSP: &str = "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; \
                    connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// Tells nginx to forward server-sent events immediately instead of buffering them.
const NGINX_BUFFERING_HEADER: HeaderName = HeaderName::from_static("x-accel-buffering");

const RESOURCE_POLICY_HEADER: HeaderName = HeaderName::from_static("cross-origin-resource-policy");

type DefaultHeaders = [(HeaderName, HeaderValue); 6];

static DOCS_HEADERS: DefaultHeaders = default_headers("no-cache", DOCS_CSP);
static DEFAULT_HEADERS: DefaultHeaders = default_headers("no-store", DENY_ALL_CSP);

const fn default_headers(cache: &'static str, policy: &'static str) -> DefaultHeaders {
    [
        (CACHE_CONTROL, HeaderValue::from_static(cache)),
        (CONTENT_SECURITY_POLICY, HeaderValue::from_static(policy)),
        (REFERRER_POLICY, HeaderValue::from_static("no-referrer")),
        (X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
        (X_FRAME_OPTIONS, HeaderValue::from_static("DENY")),
        (
            RESOURCE_POLICY_HEADER,
            HeaderValue::from_static("same-origin"),
        ),
    ]
}

/// Returns the client's request id if it can be logged without escaping, and otherwise generates
/// one.
pub(super) fn client_or_generated_request_id(headers: &HeaderMap) -> HeaderValue {
    let is_usable = |id: &&HeaderValue| {
        (1..=128).contains(&id.len())
            && id
                .as_bytes()
                .iter()
                .all(|byte| byte.is_ascii_graphic() && !br#""\"#.contains(byte))
    };
    let made = || {
        let id = format!("{:032x}", rand::random::<u128>());
        HeaderValue::try_from(id).unwrap_or(HeaderValue::from_static("none"))
    };
    headers
        .get(REQUEST_ID_HEADER)
        .filter(is_usable)
        .cloned()
        .unwrap_or_else(made)
}

/// The id of the client's trace, from a header such as
/// `00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01`. `None` if the header is missing or
/// invalid.
pub(super) fn trace_id(headers: &HeaderMap) -> Option<&str> {
    let mut fields = headers.get(TRACEPARENT_HEADER)?.to_str().ok()?.split('-');
    let mut digits = |length: usize| {
        let is_digit = |byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        let field = fields.next()?;
        (field.len() == length && field.bytes().all(is_digit)).then_some(field)
    };
    let (version, trace, parent, _flags) = (digits(2)?, digits(32)?, digits(16)?, digits(2)?);
    // Reject version `ff`, and further fields in version `00`, as W3C Trace Context requires.
    let has_valid_version = version != "ff" && (version != "00" || fields.next().is_none());
    let is_zero = |id: &str| id.bytes().all(|byte| byte == b'0');
    (has_valid_version && !is_zero(trace) && !is_zero(parent)).then_some(trace)
}

/// Adds the request id, and any default headers that the response has not already set.
pub(super) fn add_standard_headers(headers: &mut HeaderMap, id: HeaderValue, is_docs: bool) {
    let defaults = if is_docs {
        &DOCS_HEADERS
    } else {
        &DEFAULT_HEADERS
    };
    headers.reserve(defaults.len() + 1);
    if headers
        .get(CONTENT_TYPE)
        .is_some_and(|kind| kind == "text/event-stream")
    {
        headers.insert(NGINX_BUFFERING_HEADER, HeaderValue::from_static("no"));
    }
    for (name, value) in defaults {
        headers.entry(name).or_insert_with(|| value.clone());
    }
    headers.insert(REQUEST_ID_HEADER, id);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_id_header_that_is_unsafe_to_log_is_replaced() {
        let with = |id: &str| {
            let headers =
                HeaderMap::from_iter([(REQUEST_ID_HEADER, HeaderValue::from_str(id).unwrap())]);
            client_or_generated_request_id(&headers)
        };
        for usual in ["abc-1.2:3", "a/b+c==", "Root=1-67;Parent=53", "|4bf.1."] {
            assert_eq!(with(usual), usual);
        }
        for strange in ["", "a b", "a\\b", "a=\"b\"", &"x".repeat(129)] {
            assert_eq!(with(strange).len(), 32, "{strange}");
        }
        assert_ne!(
            client_or_generated_request_id(&HeaderMap::new()),
            client_or_generated_request_id(&HeaderMap::new())
        );
    }

    #[test]
    fn only_a_valid_traceparent_has_a_trace_id() {
        let (trace, parent) = ("4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7");
        let zeros = "0".repeat(32);
        for (header, is_valid) in [
            (format!("00-{trace}-{parent}-01"), true),
            (format!("01-{trace}-{parent}-00-more"), true),
            (format!("00-{trace}-{parent}-01-more"), false),
            (format!("ff-{trace}-{parent}-01"), false),
            (format!("00-{zeros}-{parent}-01"), false),
            (format!("00-{trace}-{}-01", &zeros[16..]), false),
            (format!("00-{}-{parent}-01", trace.to_uppercase()), false),
            (format!("00-{trace}0-{parent}-01"), false),
            (format!("00-{trace}-{parent}"), false),
        ] {
            let headers = HeaderMap::from_iter([(TRACEPARENT_HEADER, header.parse().unwrap())]);
            assert_eq!(trace_id(&headers), is_valid.then_some(trace), "{header}");
        }
    }
}
