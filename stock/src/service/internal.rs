//! The endpoints that other instances call. They accept only the credentials of [`forwarding`], not
//! the service's API tokens.

use std::sync::Arc;

use axum::Router;
use axum::body::{Body, Bytes, to_bytes};
use axum::extract::State;
use axum::http::HeaderMap;
use axum::http::header::AUTHORIZATION;
use axum::routing::post;

use super::app::App;
use super::problem::Problem;
use crate::domain::code::Code;
use crate::forwarding::{self, Forwarding};

const MAX_CHALLENGE_BYTES: usize = 64;

pub(super) fn router() -> Router<App> {
    Router::new()
        .route(forwarding::HELLO_PATH, post(handle_hello))
        .route(forwarding::JOBS_PATH, post(handle_jobs))
}

async fn handle_hello(
    State(app): State<App>,
    headers: HeaderMap,
    body: Body,
) -> Result<String, Problem> {
    let (forwarding, credential) = forwarding_and_credential(&app, &headers)?;
    let challenge = read_body(&app, body, MAX_CHALLENGE_BYTES).await?;
    let challenge = String::from_utf8_lossy(&challenge);
    let proof = forwarding
        .receiver
        .sign_challenge(credential, &challenge)
        .await;
    proof.ok_or_else(unauthorized_caller_problem)
}

async fn handle_jobs(
    State(app): State<App>,
    headers: HeaderMap,
    body: Body,
) -> Result<Vec<u8>, Problem> {
    let (forwarding, credential) = forwarding_and_credential(&app, &headers)?;
    if !forwarding.receiver.is_authorized(credential).await {
        return Err(unauthorized_caller_problem());
    }
    let message = read_body(&app, body, forwarding::MAX_MESSAGE_BYTES).await?;
    let replies = forwarding.receiver.run_forwarded_jobs(&message).await;
    replies.map_err(|_| Problem::new(Code::InvalidJson, "failed to decode the forwarded message"))
}

/// Returns the forwarding state and the caller's credential. Fails if the request has no
/// credential, or this instance does not accept forwarded requests.
fn forwarding_and_credential<'a>(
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
        .ok_or_else(unauthorized_caller_problem)
}

async fn read_body(app: &App, body: Body, limit: usize) -> Result<Bytes, Problem> {
    let read = tokio::time::timeout(app.settings.base.request_timeout, to_bytes(body, limit));
    let late = Problem::new(Code::RequestTimeout, "the body did not arrive in time");
    read.await
        .map_err(|_| late)?
        .map_err(|_| unauthorized_caller_problem())
}

fn unauthorized_caller_problem() -> Problem {
    let detail = "this path is only for other instances on the same database";
    Problem::new(Code::Unauthorized, detail)
}
