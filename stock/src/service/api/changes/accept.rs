//! Chooses between JSON and a stream, by the header `Accept`.

use axum::http::HeaderMap;
use axum::http::header::ACCEPT;

/// Whether `Accept` lists `text/event-stream` and prefers it to JSON. If both are listed with the
/// same weight, JSON wins.
pub(super) fn prefers_stream(headers: &HeaderMap) -> bool {
    let Some(stream) = accept_weight(headers, "text/event-stream").filter(|stream| *stream > 0.0)
    else {
        return false;
    };
    if let Some(json) = accept_weight(headers, "application/json") {
        return stream > json;
    }
    let any = accept_weight(headers, "application/*").or_else(|| accept_weight(headers, "*/*"));
    any.is_none_or(|any| stream >= any)
}

/// Returns the `q` value that `Accept` gives this media range, or `None` if the range is not
/// listed.
fn accept_weight(headers: &HeaderMap, media_range: &str) -> Option<f32> {
    let lines = headers.get_all(ACCEPT).iter();
    let lines = lines.filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(',')).find_map(|item| {
        let item = item.to_ascii_lowercase();
        let mut parts = item.split(';').map(str::trim);
        if parts.next()? != media_range {
            return None;
        }
        let weight = parts.find_map(|part| part.strip_prefix("q=")?.parse().ok());
        Some(weight.unwrap_or(1.0))
    })
}
