//! Access control: tokens, and protection from other websites.
//!
//! A malicious website can point one of its own host names at the loopback address, and have a
//! browser send requests there (DNS rebinding). To prevent that, the Host header must contain a
//! known name. If no token is configured, the Origin must also match the request's address or be
//! listed in `STOCK_ORIGINS`.
//!
//! If a token is configured, any Origin is allowed, and host names are checked only if
//! `STOCK_HOSTS` is set. That is safe because other websites do not know the token and, unlike a
//! cookie, browsers do not send it automatically.

use axum::extract::Request;
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, HOST, HeaderName, ORIGIN, RETRY_AFTER};
use axum::http::{HeaderMap, HeaderValue, Method, Uri};
use subtle::ConstantTimeEq as _;
use tower_http::cors::CorsLayer;

use super::scope;
use crate::domain::code::Code;
use crate::forwarding;
use crate::service::pages;
use crate::service::problem::Problem;
use crate::settings::{Scope, Settings, Token};

/// The paths of the health probes, which skip all access checks. Load balancers may send any Host
/// header or none, and the responses contain nothing secret.
pub(in crate::service) const PROBE_PATHS: [&str; 2] = ["/healthz", "/readyz"];

/// Marks a request that exceeds `STOCK_CLIENTS`. Such a request is rejected unless it is a probe.
#[derive(Debug, Clone, Copy)]
pub(in crate::service) struct OverClientLimit;

/// The tokens, host names and origins that the service accepts.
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

    /// Checks the request and attaches its token's scope, or returns the reason for rejecting it.
    pub(in crate::service) fn admit(&self, request: &mut Request) -> Result<(), Problem> {
        if let Some(scope) = check_access(self, request)? {
            request.extensions_mut().insert(scope);
        }
        Ok(())
    }
}

/// Builds the CORS layer that lets pages from these origins read responses.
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
            HeaderName::from_static("tracestate"),
        ])
        .expose_headers([RETRY_AFTER, name, id_in_response, replayed, cache])
}

/// Runs all access checks. Returns the token's scope, or `None` if the request needs no token.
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
    if path.starts_with(forwarding::INTERNAL_PATH_PREFIX) {
        return Ok(None);
    }
    let authority = request_authority(request.uri(), request.headers())?;
    if !is_allowed_host(policy, &authority) {
        let detail = "the host name in the Host header is unknown: add it to STOCK_HOSTS";
        return Err(Problem::new(Code::MisdirectedRequest, detail));
    }
    if policy.tokens.is_empty()
        && !is_origin_allowed_or_absent(policy, request.headers(), &authority)
    {
        let detail =
            "requests from other websites are rejected; add trusted origins to STOCK_ORIGINS";
        return Err(Problem::new(Code::OriginNotAllowed, detail));
    }
    // Serve the web pages without a token. They contain no data, and ask the user for a token
    // before they read any.
    if policy.tokens.is_empty() || pages::is_page_path(path) {
        return Ok(None);
    }
    let Some(token) = bearer_token(request.headers()) else {
        let detail = "the request has no token; send one as `Authorization: Bearer …`";
        return Err(Problem::new(Code::Unauthorized, detail));
    };
    let Some(scope) = find_token_scope(&policy.tokens, token) else {
        let detail = "the token is wrong or outdated: it matches neither STOCK_TOKENS nor \
                      STOCK_API_TOKEN on this instance";
        return Err(Problem::new(Code::Unauthorized, detail));
    };
    scope::check_route(scope, request)?;
    Ok(Some(scope))
}

/// Returns the request's host and port in lower case, from the Host header or, in HTTP/2, from the
/// URI.
fn request_authority(uri: &Uri, headers: &HeaderMap) -> Result<String, Problem> {
    let rejected = || {
        Problem::new(
            Code::MisdirectedRequest,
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
    let address = name.strip_circumfix('[', ']').unwrap_or(name);
    // Accept any IP address as the host, because DNS rebinding works only with a name.
    let is_address = address.parse::<std::net::IpAddr>().is_ok();
    let is_any_allowed = !policy.tokens.is_empty() && policy.hosts.is_empty();
    is_any_allowed
        || is_address
        || name == "localhost"
        || policy.hosts.iter().any(|host| host == name)
}

/// Whether the request comes from one of this service's pages or an allowed origin, or has no
/// Origin header at all.
fn is_origin_allowed_or_absent(
    policy: &AccessPolicy,
    headers: &HeaderMap,
    authority: &str,
) -> bool {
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

/// Extracts the bearer token from the `Authorization` header.
fn bearer_token(headers: &HeaderMap) -> Option<&[u8]> {
    let (scheme, given) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let is_bearer = scheme.eq_ignore_ascii_case("bearer");
    is_bearer.then(|| given.trim().as_bytes())
}

/// Looks up a token's scope. The comparison takes constant time, so timing reveals only the lengths
/// of the tokens.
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
