//! The change feed, the probes, the metrics and the control room.

use serde_json::Value;

use super::{get, pruned, varying, with_header};

/// `cursor` is from the middle of the log.
pub(super) fn questions(cursor: &str) -> Vec<Value> {
    let reads = [
        "/v1/changes",
        &format!("/v1/changes?after={cursor}&wait=5"),
        &format!("/v1/changes?after={}", pruned().len()),
        "/v1/changes?after=1",
        "/v1/changes?after=5,9-3",
        "/healthz",
        "/readyz",
    ];
    let stream = with_header(get("/v1/changes"), "Accept", "text/event-stream");
    let momentary = ["/metrics", "/v1/room", "/v1/room/stream"];
    let mut requests = reads.map(get).to_vec();
    requests.push(get(&format!("/v1/changes?after={}", with_gap(cursor))));
    requests.push(with_header(stream, "Last-Event-ID", cursor));
    requests.extend(momentary.map(|path| varying(get(path), &["body"])));
    requests
}

/// The cursor of a consumer that lacks two entries, because their transactions were still open.
fn with_gap(cursor: &str) -> String {
    let newest = cursor.split(',').next().unwrap_or_default();
    format!("{newest},5-6")
}
