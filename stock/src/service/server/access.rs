//! Access control: tokens, and protection from other websites.
//!
//! Another website can point a host name of its own at the loopback address, and let a browser send
//! requests there (DNS rebinding). So the Host header must have a known name. Without a token, the
//! Origin must be the address of the request, or one of `STOCK_ORIGINS`. Other websites do not know
//! the token, and browsers do not send it by themselves, unlike cookies. So with a token any Origin
//! is allowed, and host names are only checked if `STOCK_HOSTS` is set.

use axum::extract::Request;
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, HOST, HeaderName, ORIGIN, RETRY_AFTER};
use axum::http::{HeaderMap, HeaderValue, Method, Uri};
use subtle::ConstantTimeEq as _;
use tower_http::cors::CorsLayer;

use super::scope;
use crate::forwarding;
use crate::service::pages;
use crate::service::problem::{Code, Problem};
use crate::settings::{Scope, Settings, Token};

/// Health checks. They always get a response: load balancers send no Host header, or any name, and
/// the responses are no secret.
pub(in crate::service) const PROBE_PATHS: [&str; 2] = ["/healthz", "/readyz"];

/// Marks a request beyond `STOCK_CLIENTS`. It is rejected, unless it is a health check.
#[derive(Debug, Clone, Copy)]
pub(in crate::service) struct OverClientLimit;

/// What decides about access.
#[derive(Debug)]
pub(in crate::service) struct AccessPolicy {
    tokens: Vec<Token>,
    hosts: Vec<String>,
    origins: Vec<HeaderValue>,
}

impl AccessPolicy {
    pub(in crate::service) fn new(settings: &Settings, tokens: Vec<Token>) -> Self {
        Self {
            tokens,
            hosts: settings.hosts.clone(),
            origins: settings.origins.clone(),
        }
    }

    /// Lets a request pass with the scope of its token, or rejects it with the reason.
    pub(in crate::service) fn admit(&self, request: &mut Request) -> Result<(), Problem> {
        if let Some(scope) = check_access(self, request)? {
            request.extensions_mut().insert(scope);
        }
        Ok(())
    }
}

/// Lets pages of these origins read responses.
pub(in crate::service) fn cors_layer(origins: &[HeaderValue]) -> CorsLayer {
    let ours = [
        "idempotency-key",
        "x-request-id",
        "stock-request-id",
        "stock-replayed",
        "x-cache",
    ];
    let [id, name, id_in_response, replayed, cache] = ours.map(HeaderName::from_static);
    CorsLayer::new()
        .allow_origin(origins.to_vec())
        .allow_methods([Method::GET, Method::PUT, Method::POST])
        .allow_headers([
            AUTHORIZATION,
            CONTENT_TYPE,
            id,
            name.clone(),
            HeaderName::from_static("last-event-id"),
            HeaderName::from_static("traceparent"),
        ])
        .expose_headers([RETRY_AFTER, name, id_in_response, replayed, cache])
}

/// Returns the scope of the token, if the request needs one.
fn check_access(policy: &AccessPolicy, request: &Request) -> Result<Option<Scope>, Problem> {
    let path = request.uri().path();
    if PROBE_PATHS.contains(&path) {
        return Ok(None);
    }
    if request.extensions().get::<OverClientLimit>().is_some() {
        return Err(Problem::overloaded());
    }
    // Skip all checks for the routes between instances. Other instances may use any host name, and
    // these routes check credentials themselves.
    if path.starts_with(forwarding::PREFIX) {
        return Ok(None);
    }
    let authority = request_authority(request.uri(), request.headers())?;
    if !is_allowed_host(policy, &authority) {
        let detail = "the host name in the Host header is unknown: add it to STOCK_HOSTS";
        return Err(Problem::new(Code::MISDIRECTED_REQUEST, detail));
    }
    if policy.tokens.is_empty() && !is_known_origin(policy, request.headers(), &authority) {
        let detail =
            "requests from other websites are rejected; add trusted origins to STOCK_ORIGINS";
        return Err(Problem::new(Code::ORIGIN_NOT_ALLOWED, detail));
    }
    // Serve the web pages without a token. They contain no data, and ask the user for a token
    // before they read any.
    if policy.tokens.is_empty() || pages::is_page_path(path) {
        return Ok(None);
    }
    let Some(token) = bearer_token(request.headers()) else {
        let detail = "the request has no token; send one as `Authorization: Bearer …`";
        return Err(Problem::new(Code::UNAUTHORIZED, detail));
    };
    let Some(scope) = find_token_scope(&policy.tokens, token) else {
        let detail = "the token is wrong or outdated: it matches neither STOCK_TOKENS nor \
                      STOCK_API_TOKEN on this instance";
        return Err(Problem::new(Code::UNAUTHORIZED, detail));
    };
    scope::check_route(scope, request)?;
    Ok(Some(scope))
}

/// The host and port of the request, in lower case: from the Host header, or from the address in
/// HTTP/2.
fn request_authority(uri: &Uri, headers: &HeaderMap) -> Result<String, Problem> {
    let rejected = || {
        Problem::new(
            Code::MISDIRECTED_REQUEST,
            "the request needs exactly one Host header",
        )
    };
    let mut hosts = headers.get_all(HOST).iter();
    let host = match (uri.authority(), hosts.next(), hosts.next()) {
        (_, Some(_), Some(_)) | (None, None, _) => return Err(rejected()),
        (None, Some(host), None) => host.to_str().map_err(|_| rejected())?,
        (Some(authority), _, _) => authority.as_str(),
    };
    Ok(host.to_ascii_lowercase())
}

fn is_allowed_host(policy: &AccessPolicy, authority: &str) -> bool {
    let name = match authority.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => authority,
    };
    let address = name
        .strip_prefix('[')
        .and_then(|name| name.strip_suffix(']'))
        .unwrap_or(name);
    // Accept any IP address as the host, because DNS rebinding works only with a name.
    let is_address = address.parse::<std::net::IpAddr>().is_ok();
    let is_any_allowed = !policy.tokens.is_empty() && policy.hosts.is_empty();
    is_any_allowed
        || is_address
        || name == "localhost"
        || policy.hosts.iter().any(|host| host == name)
}

/// Whether the request comes from a page of this service, from an allowed origin, or from no page.
fn is_known_origin(policy: &AccessPolicy, headers: &HeaderMap, authority: &str) -> bool {
    let mut origins = headers.get_all(ORIGIN).iter();
    let Some(origin) = origins.next() else {
        return true;
    };
    let text = origin.to_str().unwrap_or_default().to_ascii_lowercase();
    let own = text
        .strip_prefix("http://")
        .or_else(|| text.strip_prefix("https://"));
    (own == Some(authority)
        || policy
            .origins
            .iter()
            .any(|allowed| allowed == text.as_str()))
        && origins.next().is_none()
}

/// The token that a request has.
fn bearer_token(headers: &HeaderMap) -> Option<&[u8]> {
    let (scheme, given) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let is_bearer = scheme.eq_ignore_ascii_case("bearer");
    is_bearer.then(|| given.trim().as_bytes())
}

/// The scope of a token. The time of the comparison reveals only the lengths of the tokens.
fn find_token_scope(tokens: &[Token], given: &[u8]) -> Option<Scope> {
    let is_given = |token: &&Token| given.ct_eq(token.secret.reveal().as_bytes()).into();
    tokens.iter().find(is_given).map(|token| token.scope)
}

#[cfg(test)]
mod tests {
    use axum::response::IntoResponse as _;

    use super::*;
    use crate::settings::{Secret, ServiceSettings, Tokens};

    fn status(settings: &Settings, path: &str, headers: &[(&str, &str)]) -> u16 {
        let mut request = Request::builder().uri(path);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let all = ServiceSettings::new(settings.clone(), Tokens::default());
        let policy = AccessPolicy::new(settings, all.accepted_tokens().unwrap());
        match check_access(&policy, &request.body(axum::body::Body::empty()).unwrap()) {
            Ok(_) => 200,
            Err(problem) => problem.into_response().status().as_u16(),
        }
    }

    #[test]
    fn requests_with_an_unknown_host_header_are_rejected_with_421() {
        let mut settings = Settings::from_variables(&[]).unwrap();
        for host in [
            "localhost",
            "LOCALHOST:8080",
            "127.0.0.1:1",
            "[::1]:8080",
            "[::1]",
            "192.168.0.1",
        ] {
            assert_eq!(status(&settings, "/", &[("host", host)]), 200, "{host}");
        }
        for host in [
            "evil.example",
            "evil.example:8080",
            "localhost.evil.example",
            "",
            "127.0.0.1.evil.example",
        ] {
            assert_eq!(status(&settings, "/", &[("host", host)]), 421, "{host}");
        }
        assert_eq!(status(&settings, "/", &[]), 421);
        for path in PROBE_PATHS {
            for headers in [
                &[][..],
                &[("host", "")],
                &[("host", "the-backend"), ("origin", "http://evil.example")],
            ] {
                assert_eq!(status(&settings, path, headers), 200, "{path}: {headers:?}");
            }
        }
        assert_eq!(
            status(
                &settings,
                "/",
                &[("host", "localhost"), ("host", "evil.example")]
            ),
            421
        );
        settings.hosts = vec!["stock.example".into()];
        assert_eq!(status(&settings, "/", &[("host", "stock.example:80")]), 200);
        settings.api_token = Some(Secret::from("t".to_owned()));
        assert_eq!(status(&settings, "/", &[("host", "evil.example")]), 421);
        settings.hosts.clear();
        assert_eq!(status(&settings, "/", &[("host", "anything.example")]), 200);
    }

    #[test]
    fn requests_from_an_unlisted_foreign_origin_are_rejected_with_403() {
        let settings =
            Settings::from_variables(&[("STOCK_ORIGINS", "https://Shop.example, http://a:1")])
                .unwrap();
        let from = |origin| {
            status(
                &settings,
                "/",
                &[("host", "localhost:8080"), ("origin", origin)],
            )
        };
        assert_eq!(
            (
                from("https://shop.example"),
                from("http://a:1"),
                from("http://shop.example")
            ),
            (200, 200, 403)
        );
        assert_eq!(
            (
                from("http://localhost:8080"),
                from("https://LOCALHOST:8080")
            ),
            (200, 200)
        );
        for origin in [
            "http://localhost",
            "http://localhost:80801",
            "http://evil.example",
            "null",
            "",
            "localhost:8080",
        ] {
            assert_eq!(from(origin), 403, "{origin}");
        }
    }

    #[test]
    fn the_api_token_is_required_except_for_health_checks_pages_and_docs() {
        let settings = Settings::from_variables(&[("STOCK_API_TOKEN", "abc")]).unwrap();
        let with =
            |path, value: &str| status(&settings, path, &[("host", "a"), ("authorization", value)]);
        for path in PROBE_PATHS
            .into_iter()
            .chain(pages::STATIC_FILES.map(|(path, _)| path))
            .chain(["/docs", "/docs/x.css", "/openapi.json"])
        {
            assert_eq!(status(&settings, path, &[("host", "a")]), 200, "{path}");
        }
        for path in [
            "/v1/stocks",
            "/metrics",
            "/docsx",
            "/v1/room",
            "/nowhere",
            "/healthz/",
        ] {
            assert_eq!(status(&settings, path, &[("host", "a")]), 401, "{path}");
            assert_eq!(
                (with(path, "Bearer abc"), with(path, "bearer  abc")),
                (200, 200)
            );
        }
        let shop = [
            ("host", "upstream"),
            ("origin", "https://shop.example"),
            ("authorization", "Bearer abc"),
        ];
        assert_eq!(
            status(&settings, "/metrics", &shop),
            200,
            "the token decides"
        );
        for wrong in [
            "abc",
            "Bearer",
            "Bearer ",
            "Bearer ab",
            "Bearer abcd",
            "Basic abc",
            "Bearer ABC",
        ] {
            assert_eq!(with("/metrics", wrong), 401, "{wrong}");
        }
    }
}
