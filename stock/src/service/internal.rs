//! The routes for other instances. They accept no token of the service, only the credentials of
//! [`forwarding`].

use std::sync::Arc;

use axum::Router;
use axum::body::{Body, Bytes, to_bytes};
use axum::extract::State;
use axum::http::HeaderMap;
use axum::http::header::AUTHORIZATION;
use axum::routing::post;

use super::app::App;
use super::problem::{Code, Problem};
use crate::forwarding::{self, Forwarding};

/// The most bytes of a challenge.
const MAX_CHALLENGE: usize = 64;

pub(super) fn router() -> Router<App> {
    Router::new()
        .route(forwarding::HELLO, post(hello))
        .route(forwarding::JOBS, post(jobs))
}

async fn hello(State(app): State<App>, headers: HeaderMap, body: Body) -> Result<String, Problem> {
    let (forwarding, credential) = caller(&app, &headers)?;
    let challenge = read(&app, body, MAX_CHALLENGE).await?;
    let challenge = String::from_utf8_lossy(&challenge);
    let proof = forwarding.receiver.hello(credential, &challenge).await;
    proof.ok_or_else(no_instance)
}

async fn jobs(State(app): State<App>, headers: HeaderMap, body: Body) -> Result<Vec<u8>, Problem> {
    let (forwarding, credential) = caller(&app, &headers)?;
    if !forwarding.receiver.admits(credential).await {
        return Err(no_instance());
    }
    let message = read(&app, body, forwarding::MAX_MESSAGE).await?;
    let replies = forwarding.receiver.run(&message).await;
    replies.map_err(|_| Problem::new(Code::INVALID_JSON, "failed to decode the forwarded message"))
}

/// Returns the credential of a request, if it has one and this instance takes forwarded requests.
fn caller<'a>(
    app: &'a App,
    headers: &'a HeaderMap,
) -> Result<(&'a Arc<Forwarding>, &'a str), Problem> {
    let header = headers
        .get(AUTHORIZATION)
        .and_then(|value| value.to_str().ok());
    let credential = header.and_then(|header| header.strip_prefix("Bearer "));
    app.forwarding
        .as_ref()
        .zip(credential)
        .ok_or_else(no_instance)
}

async fn read(app: &App, body: Body, limit: usize) -> Result<Bytes, Problem> {
    let read = tokio::time::timeout(app.settings.base.request_timeout, to_bytes(body, limit));
    let late = Problem::new(Code::REQUEST_TIMEOUT, "the body did not arrive in time");
    read.await.map_err(|_| late)?.map_err(|_| no_instance())
}

fn no_instance() -> Problem {
    let detail = "this path is only for other instances on the same database";
    Problem::new(Code::UNAUTHORIZED, detail)
}
