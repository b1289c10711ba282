//! Takes the request id from the body or the `Idempotency-Key` header.

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue};
use utoipa::IntoParams;

use crate::domain::request::RequestId;
use crate::service::problem::Problem;

pub(super) const IDEMPOTENCY_KEY_HEADER: HeaderName = HeaderName::from_static("idempotency-key");

/// The header for the request id, if the body has none.
#[derive(IntoParams)]
#[into_params(parameter_in = Header)]
#[expect(dead_code, reason = "only described")]
pub(in crate::service::api) struct IdempotencyKey {
    /// An alternative to `request_id` in the body. Any quotes count as part of the id, unless the
    /// body has the same id without them.
    #[param(
        rename = "idempotency-key",
        min_length = 1,
        max_length = 64,
        pattern = "^[!-~]+$"
    )]
    idempotency_key: Option<String>,
}

/// All the `Idempotency-Key` headers of a request.
pub(in crate::service::api) struct IdempotencyHeaders(Vec<HeaderValue>);

impl<S: Sync> FromRequestParts<S> for IdempotencyHeaders {
    type Rejection = !;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, !> {
        Ok(Self(
            parts
                .headers
                .get_all(IDEMPOTENCY_KEY_HEADER)
                .iter()
                .cloned()
                .collect(),
        ))
    }
}

impl IdempotencyHeaders {
    /// Returns the request id from the body or the header. An id is required because many clients
    /// automatically retry after a 503, which would otherwise change the stock twice.
    pub(in crate::service::api) fn request_id(
        &self,
        body: Option<&str>,
    ) -> Result<RequestId, Problem> {
        let header = self.0.first().map(|key| key.to_str().unwrap_or_default());
        let differ = |(body, header)| !header_matches_id(body, header);
        if self.0.len() > 1 || body.zip(header).is_some_and(differ) {
            return Err(Problem::invalid(
                "`request_id` and the `Idempotency-Key` header have different ids",
            ));
        }
        let id = body.or(header).ok_or_else(|| {
            Problem::invalid("the request needs a `request_id` or an `Idempotency-Key` header")
        })?;
        Ok(RequestId::new(id)?)
    }
}

/// Whether the `Idempotency-Key` header matches `id`, either verbatim or quoted as in the IETF
/// draft.
fn header_matches_id(id: &str, header: &str) -> bool {
    let escaped = || id.replace('\\', "\\\\").replace('"', "\\\"");
    header == id || header == format!("\"{}\"", escaped())
}
