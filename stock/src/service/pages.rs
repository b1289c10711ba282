//! The web pages: the control room with its views of records and orders, and the interactive API
//! documentation. Their files are embedded in the binary, and they load nothing from other hosts.

use axum::Router;
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::response::Html;
use axum::routing::get;
use serde_json::Value;
use utoipa_swagger_ui::{Config, SwaggerUi};

use super::app::App;

/// The path and contents of each file. They are served without a token, because the page asks for
/// one before it reads any data.
pub(super) const STATIC_FILES: [(&str, &str); 17] = [
    ("/", include_str!("pages/room.html")),
    ("/room.css", include_str!("pages/room.css")),
    ("/room.js", include_str!("pages/room.js")),
    ("/room.svg", include_str!("pages/room.svg")),
    ("/views.css", include_str!("pages/views.css")),
    ("/js/api.js", include_str!("pages/js/api.js")),
    ("/js/buttons.js", include_str!("pages/js/buttons.js")),
    ("/js/chart.js", include_str!("pages/js/chart.js")),
    ("/js/demo.js", include_str!("pages/js/demo.js")),
    ("/js/dom.js", include_str!("pages/js/dom.js")),
    (
        "/js/open-orders.js",
        include_str!("pages/js/open-orders.js"),
    ),
    ("/js/order.js", include_str!("pages/js/order.js")),
    ("/js/parts.js", include_str!("pages/js/parts.js")),
    ("/js/record.js", include_str!("pages/js/record.js")),
    ("/js/search.js", include_str!("pages/js/search.js")),
    ("/js/table.js", include_str!("pages/js/table.js")),
    ("/js/views.js", include_str!("pages/js/views.js")),
];

/// The page may only load files and data from this service, and no other website may embed it.
const PAGE_CSP: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// Builds the router for all pages. `description` is the OpenAPI document to serve.
pub(super) fn router(description: Value) -> Router<App> {
    static_files_router().merge(docs_router(description))
}

/// Whether `path` belongs to a web page or the OpenAPI document.
pub(super) fn is_page_path(path: &str) -> bool {
    STATIC_FILES.iter().any(|(file, _)| *file == path)
        || path == "/openapi.json"
        || path == "/docs"
        || path.starts_with("/docs/")
}

/// Serves `/openapi.json` and `/docs`. We supply our own HTML so that the page fits on a phone.
fn docs_router(description: Value) -> Router<App> {
    let config = Config::default()
        .validator_url("none")
        .persist_authorization(true)
        .use_base_layout();
    let assets = SwaggerUi::new("/docs/assets")
        .external_url_unchecked("/openapi.json", description)
        .config(config);
    let page = get(Html(include_str!("pages/docs.html")));
    Router::from(assets)
        .route("/docs", page.clone())
        .route("/docs/", page)
}

fn static_files_router() -> Router<App> {
    STATIC_FILES
        .into_iter()
        .fold(Router::new(), |router, (path, text)| {
            let headers = [
                (CONTENT_TYPE, content_type(path)),
                // Make browsers revalidate the file, because it can change with an upgrade of the
                // program.
                (CACHE_CONTROL, "no-cache"),
                (CONTENT_SECURITY_POLICY, PAGE_CSP),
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
