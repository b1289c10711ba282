//! The routes of the API. Handlers turn JSON into the library's types, and call the inventory.
//!
//! Reading order: `input` and `numbers` (requests), `stocks`, `levels`, `creation`, `skus`,
//! `operations`, `orders`, `changes`, `response`, `health`, `room`. `description` generates the
//! OpenAPI document from the handlers.

mod changes;
mod creation;
mod description;
mod health;
mod input;
mod levels;
mod lines;
mod numbers;
mod operations;
mod orders;
mod response;
mod room;
mod skus;
mod stocks;

use std::sync::Arc;

use axum::Router;
use axum::extract::MatchedPath;
use utoipa::openapi::{OpenApi, PathItem};
use utoipa_axum::router::OpenApiRouter;

use super::app::App;
use super::pages;
use super::problem::Problem;
use crate::domain::code::Code;
use crate::instance::Mode;

/// Builds the router for the API and the pages, with fallbacks for unknown paths and methods.
pub(super) fn router(mode: Mode, needs_token: bool) -> Router<App> {
    let general = description::base_document(needs_token);
    let (router, mut description) = documented_routes(general, mode).split_for_parts();
    description::add_error_responses(&mut description);
    let paths = Arc::new(description.paths.clone());
    let reject =
        async move |route: MatchedPath| method_not_allowed(paths.get_path_item(route.as_str()));
    router
        .merge(pages::router(description::to_json_with_examples(
            &description,
        )))
        .fallback(unknown_path)
        .method_not_allowed_fallback(reject)
}

/// The routes that OpenAPI describes.
fn documented_routes(general: OpenApi, mode: Mode) -> OpenApiRouter<App> {
    OpenApiRouter::with_openapi(general)
        .merge(stocks::router())
        .merge(operations::router())
        .merge(orders::router())
        .merge(room::router(mode))
        .merge(health::router())
}

/// Builds the response to an unsupported method. A path that is missing from OpenAPI is a web page,
/// and so allows only GET.
fn method_not_allowed(path: Option<&PathItem>) -> Problem {
    let methods = path
        .into_iter()
        .flat_map(|path| [("GET", &path.get), ("PUT", &path.put), ("POST", &path.post)]);
    let allowed: Vec<_> = methods
        .filter_map(|(name, operation)| operation.as_ref().and(Some(name)))
        .collect();
    let allowed = if allowed.is_empty() {
        "GET".to_owned()
    } else {
        allowed.join(" or ")
    };
    Problem::new(
        Code::MethodNotAllowed,
        format!("the path does not support this method; use {allowed}"),
    )
}

/// The response for an unknown path.
async fn unknown_path() -> Problem {
    Problem::new(Code::NotFound, "no such path; /docs lists all paths")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The test of the scopes takes its routes from the description.
    #[test]
    fn every_route_that_needs_a_token_is_in_the_openapi_description() {
        // Parse the router's `Debug` output, because axum has no other way to list its routes.
        let router = format!("{:?}", router(Mode::Demo, true));
        let paths: Vec<_> = router.split('"').filter(|it| it.starts_with('/')).collect();
        assert!(paths.contains(&"/metrics") && paths.contains(&"/docs"));
        let described =
            documented_routes(description::base_document(true), Mode::Demo).into_openapi();
        for path in paths {
            let is_described = described.paths.paths.contains_key(path);
            let is_fallback = path.contains("__private__axum_fallback");
            assert!(
                is_described || is_fallback || pages::is_page_path(path),
                "{path}"
            );
        }
    }
}
