//! The page: the control room, and the views of records and orders. Its files are part of the program, and it loads nothing from other hosts.

use axum::Router;
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::routing::get;

use super::App;

/// The path of each file, and its text. They need no token: the page asks for it before it reads any data.
pub(super) const FILES: [(&str, &str); 14] = [
    ("/", include_str!("page/room.html")),
    ("/room.css", include_str!("page/room.css")),
    ("/room.js", include_str!("page/room.js")),
    ("/room.svg", include_str!("page/room.svg")),
    ("/views.css", include_str!("page/views.css")),
    ("/js/api.js", include_str!("page/js/api.js")),
    ("/js/chart.js", include_str!("page/js/chart.js")),
    ("/js/dom.js", include_str!("page/js/dom.js")),
    ("/js/order.js", include_str!("page/js/order.js")),
    ("/js/parts.js", include_str!("page/js/parts.js")),
    ("/js/record.js", include_str!("page/js/record.js")),
    ("/js/search.js", include_str!("page/js/search.js")),
    ("/js/table.js", include_str!("page/js/table.js")),
    ("/js/views.js", include_str!("page/js/views.js")),
];

/// The page may only load files and data from this service, and no other website may embed it.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

pub(super) fn router() -> Router<App> {
    FILES
        .into_iter()
        .fold(Router::new(), |router, (path, text)| {
            let headers = [
                (CONTENT_TYPE, content_type(path)),
                // Another version of the program may have another page.
                (CACHE_CONTROL, "no-cache"),
                (CONTENT_SECURITY_POLICY, POLICY),
            ];
            router.route(path, get(move || async move { (headers, text) }))
        })
}

fn content_type(path: &str) -> &'static str {
    match path.rsplit_once('.') {
        Some((_, "css")) => "text/css; charset=utf-8",
        Some((_, "js")) => "text/javascript; charset=utf-8",
        Some((_, "svg")) => "image/svg+xml",
        _ => "text/html; charset=utf-8",
    }
}
