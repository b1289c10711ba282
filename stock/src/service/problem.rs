//! Error responses: `application/problem+json` with a stable code. The only place that turns errors
//! into statuses.

use std::borrow::Cow;
use std::time::Duration;

use axum::http::header::{CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use utoipa::ToSchema;

use super::record::Record;
use crate::domain::code::Code;
use crate::domain::note::InvalidText;
use crate::domain::operation::{Id, StockKey};
use crate::domain::request::{InvalidRequest, RequestId};
use crate::domain::sku::Sku;
use crate::error_chain::chain;
use crate::inventory::{Error, ErrorKind, OrderTotals, ShortLine};

/// The media type of problems.
pub(super) const MEDIA_TYPE: &str = "application/problem+json";

/// The maximum length of one word in a `detail`. Any valid value fits, including its quotes.
const MAX_DETAIL_WORD_CHARS: usize = 140;

/// The maximum length of a whole `detail`.
const MAX_DETAIL_CHARS: usize = 700;

/// An error response.
#[derive(Debug)]
pub(super) struct Problem {
    body: Box<ProblemBody>,
    retry_after: Option<Duration>,
}

/// An error (RFC 9457).
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Problem)]
pub(super) struct ProblemBody {
    /// Always `about:blank`, because `code` is more precise.
    #[serde(rename = "type")]
    kind: &'static str,
    /// The reason phrase of the HTTP status.
    title: &'static str,
    /// The HTTP status code.
    #[schema(minimum = 400, maximum = 599)]
    status: u16,
    /// A stable, machine-readable name for the error.
    code: Code,
    /// A human-readable explanation.
    detail: String,
    /// The id of the request whose outcome is unknown. Retry with the same id, which is applied
    /// only once.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    request_id: Option<String>,
    /// The variant of the record that caused the error.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, maximum = 9_223_372_036_854_775_807_u64)]
    variant_id: Option<u64>,
    /// The warehouse of that record.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, maximum = 9_223_372_036_854_775_807_u64)]
    warehouse_id: Option<u64>,
    /// The SKU that caused the error.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    sku: Option<String>,
    /// The request line that caused the error, counting from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, minimum = 1)]
    line: Option<usize>,
    /// The record that already exists.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    record: Option<Record>,
    /// With `insufficient_stock`: the largest quantity that would have succeeded.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    available: Option<u64>,
    /// The order's totals, if a request to move its units was rejected.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    order: Option<Totals>,
    /// With `insufficient_stock` from an order's `/lock`: every line that lacks units, up to the
    /// first line that fails for another reason.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    short: Vec<Short>,
}

/// A line that asks for more units than it can have.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = ShortLine)]
struct Short {
    /// The request line, counting from 1.
    #[schema(minimum = 1)]
    line: usize,
    /// Absent if the variant has no SKU.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    sku: Option<String>,
    #[schema(maximum = 9_223_372_036_854_775_807_u64)]
    variant_id: u64,
    /// For a line with several warehouses, the first one that has the item.
    #[schema(maximum = 9_223_372_036_854_775_807_u64)]
    warehouse_id: u64,
    /// The largest quantity that the line can have. With `replace`, this includes the units that
    /// the order already holds for it.
    available: u64,
}

impl From<&ShortLine> for Short {
    fn from(short: &ShortLine) -> Self {
        Self {
            line: short.line,
            sku: short.sku.as_ref().map(Sku::to_string),
            variant_id: short.key.variant_id.get(),
            warehouse_id: short.key.warehouse_id.get(),
            available: short.available,
        }
    }
}

/// What happened to all of an order's units. The five totals are null if an older release has
/// changed one of its holds.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = OrderTotals)]
struct Totals {
    /// Units that are ordered but not yet paid for.
    locked: u64,
    /// Units that are paid for but not yet shipped.
    reserved: u64,
    /// The total number of units shipped with `deduct`.
    shipped: Option<u64>,
    /// The total number of units that were unlocked, cancelled before payment, or removed from the
    /// cart.
    cancelled: Option<u64>,
    /// The total number of units that were released, or cancelled after payment.
    refunded: Option<u64>,
    /// The total number of units that expired, including any that were locked again.
    #[schema(example = 0)]
    expired: Option<u64>,
    /// The total number of units restocked with `return`.
    returned: Option<u64>,
}

impl From<OrderTotals> for Totals {
    fn from(totals: OrderTotals) -> Self {
        Self {
            locked: totals.locked,
            reserved: totals.reserved,
            shipped: totals.shipped,
            cancelled: totals.cancelled,
            refunded: totals.refunded,
            expired: totals.expired,
            returned: totals.returned,
        }
    }
}

impl Problem {
    pub(super) fn new(code: Code, detail: impl Into<String>) -> Self {
        let title = StatusCode::from_u16(code.status())
            .ok()
            .and_then(|status| status.canonical_reason());
        let body = ProblemBody {
            kind: "about:blank",
            title: title.unwrap_or("Unknown"),
            status: code.status(),
            code,
            detail: detail.into(),
            request_id: None,
            variant_id: None,
            warehouse_id: None,
            sku: None,
            line: None,
            record: None,
            available: None,
            order: None,
            short: Vec::new(),
        };
        Self {
            body: Box::new(body),
            retry_after: None,
        }
    }

    pub(super) fn body(&self) -> &ProblemBody {
        &self.body
    }

    /// An invalid request.
    pub(super) fn invalid(detail: impl Into<String>) -> Self {
        Self::new(Code::InvalidRequest, detail)
    }

    /// A temporary error, which the client should retry after `retry_after`.
    pub(super) fn unavailable(
        code: Code,
        detail: impl Into<String>,
        retry_after: Duration,
    ) -> Self {
        Self {
            retry_after: Some(retry_after),
            ..Self::new(code, detail)
        }
    }

    /// The instance has too many requests.
    pub(super) fn overloaded() -> Self {
        Self::unavailable(
            Code::Overloaded,
            "too many requests at once",
            Duration::from_secs(1),
        )
    }

    /// The outcome of the request is unknown.
    pub(super) fn outcome_unknown(request_id: &RequestId, detail: impl Into<String>) -> Self {
        let mut problem = Self::unavailable(Code::OutcomeUnknown, detail, Duration::from_secs(1));
        problem.body.request_id = Some(request_id.to_string());
        problem
    }

    /// Records which line caused the error, counting from 1.
    pub(super) fn with_line(mut self, line: usize) -> Self {
        self.body.detail = format!("line {line}: {}", self.body.detail);
        self.body.line = Some(line);
        self
    }

    /// The line that caused the error.
    pub(super) fn line(&self) -> Option<usize> {
        self.body.line
    }

    /// Records which SKU caused the error.
    pub(super) fn with_sku(mut self, sku: Option<&Sku>) -> Self {
        self.body.sku = sku.map(Sku::to_string);
        self
    }

    /// A bug in this program.
    pub(super) fn internal() -> Self {
        Self::new(
            Code::Internal,
            "the service hit a bug; see its log output for details",
        )
    }

    /// Records which stock record caused the error.
    pub(super) fn with_record(mut self, key: StockKey) -> Self {
        self.body.variant_id = Some(key.variant_id.get());
        self.body.warehouse_id = Some(key.warehouse_id.get());
        self
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let Self {
            mut body,
            retry_after,
        } = self;
        body.detail = shorten_detail(&body.detail);
        let status = StatusCode::from_u16(body.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let text = serde_json::to_vec(&body).unwrap_or_default();
        let mut response = (status, [(CONTENT_TYPE, MEDIA_TYPE)], text).into_response();
        let headers = response.headers_mut();
        if let Some(after) = retry_after {
            // Round up to whole seconds, and to at least one, because `Retry-After` has no
            // fractions.
            let seconds = after.as_secs() + u64::from(after.subsec_nanos() > 0);
            headers.insert(RETRY_AFTER, HeaderValue::from(seconds.max(1)));
        }
        if status == StatusCode::UNAUTHORIZED {
            headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        // Attach the error code to the response, for the layers that log and count it.
        response.extensions_mut().insert(body.code);
        response
    }
}

impl From<InvalidText> for Problem {
    fn from(error: InvalidText) -> Self {
        InvalidRequest::from(error).into()
    }
}

impl From<InvalidRequest> for Problem {
    fn from(error: InvalidRequest) -> Self {
        Self::new(error.code(), error.to_string())
    }
}

impl From<Error> for Problem {
    fn from(error: Error) -> Self {
        let code = error.code();
        if code.status() >= 500 && matches!(error.kind(), ErrorKind::Repository(_)) {
            tracing::warn!(error = %chain(error.kind()), code = %code.name(), "a request failed");
        }
        let mut problem = Self::new(code, error.to_string());
        problem.retry_after = error.retry_after();
        let body = &mut problem.body;
        body.request_id = error.request_id().map(RequestId::to_string);
        body.variant_id = error.variant_id().map(Id::get);
        body.warehouse_id = error.key().map(|key| key.warehouse_id.get());
        body.sku = error.sku().map(str::to_owned);
        body.line = error.line();
        body.record = error.record().map(Record::from);
        body.available = error.available();
        body.order = error.order().map(Totals::from);
        body.short = error.short().iter().map(Short::from).collect();
        problem
    }
}

/// Converts error responses that come from libraries such as axum into problems.
pub(super) fn library_errors_to_problems(response: Response) -> Response {
    let status = response.status();
    let is_error = status.is_client_error() || status.is_server_error();
    if !is_error || response.extensions().get::<Code>().is_some() {
        return response;
    }
    let code = match status {
        StatusCode::NOT_FOUND => Code::NotFound,
        StatusCode::METHOD_NOT_ALLOWED => Code::MethodNotAllowed,
        _ if status.is_server_error() => Code::Internal,
        _ => Code::InvalidRequest,
    };
    Problem::new(code, "the service cannot handle this request").into_response()
}

/// Limits the length of a `detail`, since it can quote arbitrary input from the client.
fn shorten_detail(detail: &str) -> String {
    let words = detail.split(' ');
    let words: Vec<_> = words
        .map(|word| elide_middle(word, MAX_DETAIL_WORD_CHARS))
        .collect();
    elide_middle(&words.join(" "), MAX_DETAIL_CHARS).into_owned()
}

/// Cuts the middle out of a long text. Both ends matter: the start says what is wrong, and the end
/// says what is allowed.
fn elide_middle(text: &str, most: usize) -> Cow<'_, str> {
    let mut starts = text.char_indices().map(|(start, _)| start);
    match (starts.nth(most / 2), starts.nth_back(most / 2 - 1)) {
        (Some(from), Some(to)) => format!("{}…{}", &text[..from], &text[to..]).into(),
        _ => text.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::hold::{Held, RejectionReason};
    use crate::domain::levels::LevelsError;
    use crate::domain::operation::Operation;
    use crate::domain::request::OrderId;
    use crate::domain::unit_of_work::Rejection;
    use crate::repository::RepositoryError;

    fn problem_of(error: RepositoryError) -> Problem {
        Error::from(error).into()
    }

    fn parts(problem: &Problem) -> (u16, &'static str) {
        (problem.body.status, problem.body.code.name())
    }

    #[test]
    fn repository_errors_map_to_their_http_status_and_error_code() {
        let (key, order_id) = (StockKey::new(1, 0).unwrap(), OrderId::new("o").unwrap());
        let held = Held {
            locked: 2,
            reserved: 0,
        };
        let reasons: [(RejectionReason, &str); 4] = [
            (
                LevelsError::Overflow {
                    stock: 1,
                    quantity: 1,
                }
                .into(),
                "overflow",
            ),
            (
                RejectionReason::HoldNotFound {
                    order_id: order_id.clone(),
                },
                "hold_not_found",
            ),
            (
                RejectionReason::HoldExceeded {
                    order_id: order_id.clone(),
                    held,
                    operation: Operation::Deduct,
                    quantity: 1,
                },
                "hold_exceeded",
            ),
            (RejectionReason::HoldExpired { order_id }, "hold_expired"),
        ];
        for (reason, code) in reasons {
            let problem = problem_of(RepositoryError::from(Rejection::not_allowed(key, reason)));
            assert_eq!(
                (parts(&problem), problem.body.variant_id),
                ((409, code), Some(1))
            );
        }
        assert_eq!(
            parts(&problem_of(RepositoryError::from(Rejection::NotFound {
                key
            }))),
            (404, "not_found")
        );
        assert_eq!(
            parts(&problem_of(RepositoryError::Overloaded)),
            (503, "overloaded")
        );
    }

    #[test]
    fn retry_after_is_rounded_up_to_whole_seconds_and_is_never_zero() {
        let key = StockKey::new(1, 0).unwrap();
        for (millis, seconds) in [(0, "1"), (1, "1"), (1_000, "1"), (1_001, "2")] {
            let retry_after = Duration::from_millis(millis);
            let response =
                problem_of(RepositoryError::LockContended { key, retry_after }).into_response();
            assert_eq!(response.headers()[RETRY_AFTER], seconds);
        }
    }

    #[test]
    fn an_unknown_outcome_responds_503_with_the_request_id() {
        let request_id = RequestId::new("mine").unwrap();
        let source = crate::store::StoreError::Conflict(None);
        let problem = problem_of(RepositoryError::OutcomeUnknown { request_id, source });
        assert_eq!(problem.body.request_id.as_deref(), Some("mine"));
        assert_eq!(parts(&problem), (503, "outcome_unknown"));
    }
}
