//! Reads a request's JSON body, enforcing its size limit and timeout.

use std::fmt::Display;

use axum::extract::{FromRequest, Request};
use axum::http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE};
use axum::http::{HeaderMap, Uri};
use futures_util::StreamExt as _;
use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_path_to_error::Segment;
use url::form_urlencoded;

use crate::domain::code::Code;
use crate::engine::{Wait, Waits};
use crate::service::app::{App, WritePermit};
use crate::service::memory::MemoryReservation;
use crate::service::problem::Problem;

/// The `Content-Encoding` values that mean compression. Other values are ignored, because some
/// clients put a charset in that header.
const COMPRESSED_CONTENT_ENCODINGS: [&str; 6] =
    ["gzip", "x-gzip", "deflate", "br", "zstd", "compress"];

/// Windows programs put these bytes at the start of UTF-8 text.
const BYTE_ORDER_MARK: &[u8] = b"\xEF\xBB\xBF";

/// Extracts a JSON body together with the request's write permit. The permit is acquired before the
/// first byte is read, so a slow upload counts against the write limit too.
pub(in crate::service::api) struct Body<T>(
    pub(in crate::service::api) T,
    pub(in crate::service::api) WritePermit,
);

/// Reports how many lines a parsed body has, so that they count towards the memory limit for
/// bodies.
pub(in crate::service::api) trait LineCount {
    fn line_count(&self) -> usize {
        0
    }
}

impl<T: DeserializeOwned + LineCount> FromRequest<App> for Body<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, app: &App) -> Result<Self, Problem> {
        let permit = app.acquire_write_permit(request.extensions().get().cloned())?;
        require_uncompressed_json(request.headers())?;
        reject_query_parameters(request.uri())?;
        let read = read_body(request, app.settings.base.body_limit);
        let bytes = tokio::time::timeout(app.settings.base.request_timeout, read)
            .await
            .map_err(|_| Problem::new(Code::RequestTimeout, "the body did not arrive in time"))??;
        Waits::current().begin(Wait::Database);
        let text = check_encoding_and_strip_bom(&bytes)?;
        let body: T = parse(text)?;
        if let Some(memory) = &permit.memory {
            memory.grow_to_parsed(text.len(), body.line_count())?;
        }
        if may_have_positional_fields(text) {
            reject_positional_fields(&parse(text)?)?;
        }
        Ok(Self(body, permit))
    }
}

/// A client that sends `?warehouse=2` or `?dry_run=true` expects it to have an effect.
fn reject_query_parameters(uri: &Uri) -> Result<(), Problem> {
    match form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()).next() {
        Some((name, _)) => Err(Problem::invalid(format!(
            "the URL has `{name}`, but a change takes no query parameters; send its fields in the \
             JSON body"
        ))),
        None => Ok(()),
    }
}

fn require_uncompressed_json(headers: &HeaderMap) -> Result<(), Problem> {
    let text = |name| {
        let value = headers.get(name).and_then(|value| value.to_str().ok());
        value.unwrap_or_default().to_ascii_lowercase()
    };
    let content_type = text(CONTENT_TYPE);
    let media_type = content_type.split(';').next().unwrap_or_default().trim();
    let subtype = media_type.strip_prefix("application/");
    if !subtype.is_some_and(|subtype| subtype == "json" || subtype.ends_with("+json")) {
        let detail = "the request needs a `Content-Type: application/json` header";
        return Err(Problem::new(Code::UnsupportedMediaType, detail));
    }
    let encodings = text(CONTENT_ENCODING);
    let mut encodings = encodings.split(',').map(str::trim);
    match encodings.find(|encoding| COMPRESSED_CONTENT_ENCODINGS.contains(encoding)) {
        Some(compression) => Err(compression_problem(compression)),
        None => Ok(()),
    }
}

/// Copies the body into a single buffer. Keeping the chunks instead would keep one of the
/// connection's buffers alive for each of them.
async fn read_body(request: Request, limit: usize) -> Result<Vec<u8>, Problem> {
    let too_large = || {
        let detail = format!("the body exceeds the limit of {limit} bytes");
        Problem::new(Code::PayloadTooLarge, detail)
    };
    let announced = request.headers().get(CONTENT_LENGTH);
    let announced = announced.and_then(|length| length.to_str().ok()?.parse::<usize>().ok());
    if announced.is_some_and(|length| length > limit) {
        return Err(too_large());
    }
    let reservation = request.extensions().get::<MemoryReservation>().cloned();
    let mut parts = request.into_body().into_data_stream();
    let mut bytes = Vec::new();
    while let Some(part) = parts.next().await {
        let part = part.map_err(|error| {
            let detail = format!("failed to read the body: {error}");
            Problem::new(Code::InvalidJson, detail)
        })?;
        if bytes.len() + part.len() > limit {
            return Err(too_large());
        }
        bytes.extend_from_slice(&part);
        if let Some(reservation) = &reservation {
            reservation.grow_to(bytes.capacity())?;
        }
    }
    Ok(bytes)
}

/// Strips a UTF-8 byte order mark. Rejects the body if its first bytes show that it is gzip or
/// UTF-16.
fn check_encoding_and_strip_bom(bytes: &[u8]) -> Result<&[u8], Problem> {
    match bytes {
        [0x1F, 0x8B, ..] => Err(compression_problem("gzip")),
        [0xFF, 0xFE, ..] | [0xFE, 0xFF, ..] | [b'{', 0, ..] | [0, b'{', ..] => {
            let detail = "the body is UTF-16; send it as UTF-8";
            Err(Problem::new(Code::UnsupportedMediaType, detail))
        }
        _ => Ok(bytes.trim_prefix(BYTE_ORDER_MARK)),
    }
}

fn compression_problem(compression: &str) -> Problem {
    let detail = format!("the body is compressed with {compression}; send it uncompressed");
    Problem::new(Code::UnsupportedMediaType, detail)
}

fn parse<T: DeserializeOwned>(text: &[u8]) -> Result<T, Problem> {
    serde_json::from_slice(text).map_err(|error| explain_parse_error::<T>(text, &error))
}

/// Parses an invalid body again to find the path of the offending field. Tracking the path is too
/// slow to do for every body.
fn explain_parse_error<T: DeserializeOwned>(text: &[u8], error: &serde_json::Error) -> Problem {
    let invalid_json = |error: &dyn Display| {
        let detail = format!("Failed to parse the request body as JSON: {error}");
        Problem::new(Code::InvalidJson, detail)
    };
    let mut parser = serde_json::Deserializer::from_slice(text);
    let Err(error) = serde_path_to_error::deserialize::<_, T>(&mut parser) else {
        // Report the original error if the value itself parses, because the mistake is then in the
        // text after the value.
        return invalid_json(error);
    };
    if !error.inner().is_data() {
        return invalid_json(&error);
    }
    let problem = Problem::invalid(error.to_string());
    let mut path = error.path().iter();
    match (path.next(), path.next()) {
        (Some(Segment::Map { .. }), Some(Segment::Seq { index })) => problem.with_line(index + 1),
        _ => problem,
    }
}

/// A cheap check for arrays that are not the value of a field. If every `[` follows a colon, as in
/// most bodies, there are none and the full check can be skipped.
fn may_have_positional_fields(text: &[u8]) -> bool {
    let mut before_lists = text.rsplit(|byte| *byte == b'[').skip(1);
    before_lists.any(|before| !before.trim_ascii_end().ends_with(b":"))
}

/// Rejects an array sent in place of the body or one of its lines. serde would accept it, and
/// assign the fields by position.
fn reject_positional_fields(body: &Value) -> Result<(), Problem> {
    let rejected = |part: &str| {
        let detail = format!("{part} is a list; expected a JSON object with named fields");
        Problem::invalid(detail)
    };
    let Some(fields) = body.as_object() else {
        return Err(rejected("the body"));
    };
    for (name, field) in fields {
        let mut lines = field.as_array().into_iter().flatten();
        if let Some(index) = lines.position(Value::is_array) {
            return Err(rejected(&format!("{name}[{index}]")).with_line(index + 1));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_json_body_precheck_flags_only_arrays_that_are_not_field_values() {
        for named in ["{}", r#"{"lines": [{"warehouse_ids" :  [1, 2]}]}"#] {
            assert!(!may_have_positional_fields(named.as_bytes()), "{named}");
        }
        for unnamed in [
            "[1]",
            " [1]",
            r#"{"lines": [ [1]]}"#,
            r#"{"lines": [{}, [1]]}"#,
        ] {
            assert!(may_have_positional_fields(unnamed.as_bytes()), "{unnamed}");
        }
    }
}
