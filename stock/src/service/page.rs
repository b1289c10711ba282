//! The page of the control room. Its files are part of the program, and it loads nothing from other hosts.

use axum::Router;
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::routing::get;

use super::App;

/// These files need no token. The page asks for it before it reads any data.
pub(super) const PATHS: [&str; 4] = ["/", "/room.css", "/room.js", "/room.svg"];

/// The page may only load files and data from this service, and no other website may embed it.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

pub(super) fn router() -> Router<App> {
    let files = [
        ("text/html; charset=utf-8", include_str!("page/room.html")),
        ("text/css; charset=utf-8", include_str!("page/room.css")),
        (
            "text/javascript; charset=utf-8",
            include_str!("page/room.js"),
        ),
        ("image/svg+xml", include_str!("page/room.svg")),
    ];
    PATHS
        .into_iter()
        .zip(files)
        .fold(Router::new(), |router, (path, (kind, text))| {
            let headers = [
                (CONTENT_TYPE, kind),
                // Another version of the program may have another page.
                (CACHE_CONTROL, "no-cache"),
                (CONTENT_SECURITY_POLICY, POLICY),
            ];
            router.route(path, get(move || async move { (headers, text) }))
        })
}
