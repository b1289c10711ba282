//! The change feed, by long poll and as server-sent events.

use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::http::header::ACCEPT;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt as _, stream};
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{QueryParams, id};
use super::response::ChangeList;
use crate::domain::operation::Id;
use crate::inventory::ChangePage;
use crate::service::app::App;
use crate::service::problem::Problem;
use crate::store::feed::ChangeCursor;

/// The longest that a long poll may wait for changes.
const MAX_LONG_POLL_WAIT: Duration = Duration::from_mins(1);

pub(super) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(read_changes))
}

/// The parameters of the change feed.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(super) struct ChangesQuery {
    /// The `next_cursor` of the previous response. Use 0 to start from the first change, which
    /// returns 410 once the log has been pruned.
    #[param(pattern = "^[0-9]+(,[0-9]+-[0-9]+)*$", example = "0")]
    after: Option<String>,
    /// How many seconds to wait for a change, at most 60.
    #[param(value_type = Option<u64>, maximum = 9_223_372_036_854_775_807_u64, example = 0)]
    #[serde(default, deserialize_with = "id")]
    wait: Option<Id>,
}

/// Follow all changes
///
/// Each change is delivered once, and a record's changes arrive in `version` order. To start, omit
/// `after`, which returns only the latest cursor. Then read all the records, and poll any instance
/// for changes after that cursor. You get 410 if an unread change was pruned or the database was
/// restored. Then discard your copy, and start over.
///
/// To receive the same responses as an endless stream of server-sent events, prefer
/// `text/event-stream` to JSON in `Accept`. Each event's id is its cursor, which you can send as
/// `Last-Event-ID` when you reconnect. A browser's `EventSource` cannot send a token, so if you
/// need one, read the stream with `fetch`. `EventSource` also gives up after an error status, so
/// you must then open a new stream with your last cursor as `after`.
#[utoipa::path(
    get, path = "/v1/changes", tag = "changes", params(ChangesQuery),
    responses((status = 200, description = "The next changes, at most 1,000",
        content((ChangeList = "application/json"), (String = "text/event-stream"))))
)]
async fn read_changes(
    State(app): State<App>,
    headers: HeaderMap,
    QueryParams(query): QueryParams<ChangesQuery>,
) -> Result<Response, Problem> {
    let first = if let Some(cursor) = request_cursor(&headers, &query)? {
        let wait = Duration::from_secs(query.wait.map_or(0, Id::get)).min(MAX_LONG_POLL_WAIT);
        wait_for_changes(&app, &cursor, wait).await?
    } else {
        ChangePage {
            items: Vec::new(),
            next: app.inventory.latest_cursor().await?,
        }
    };
    if !prefers_event_stream(&headers) {
        return Ok(Json(ChangeList::from(first)).into_response());
    }
    let later = stream::unfold((app, first.next.clone()), async |(app, cursor)| {
        // End the stream on an error. The client then reconnects, and gets the error as a normal
        // response.
        let page = wait_for_changes(&app, &cursor, MAX_LONG_POLL_WAIT)
            .await
            .ok()?;
        let cursor = page.next.clone();
        (!app.closing.is_cancelled()).then_some((page, (app, cursor)))
    });
    let event = |page| {
        let list = ChangeList::from(page);
        Event::default().id(&list.next_cursor).json_data(&list)
    };
    Ok(Sse::new(stream::iter([first]).chain(later).map(event))
        .keep_alive(KeepAlive::default())
        .into_response())
}

/// Returns the changes after `cursor`. Waits for one until `wait` has elapsed or the service shuts
/// down.
async fn wait_for_changes(
    app: &App,
    cursor: &ChangeCursor,
    wait: Duration,
) -> Result<ChangePage, Problem> {
    let page = app.inventory.changes(cursor, wait);
    Ok(match app.closing.run_until_cancelled(page).await {
        Some(page) => page?,
        None => app.inventory.changes(cursor, Duration::ZERO).await?,
    })
}

/// Extracts the request's cursor. `Last-Event-ID` takes precedence over `after`, because a
/// reconnecting browser repeats its original URL.
fn request_cursor(
    headers: &HeaderMap,
    query: &ChangesQuery,
) -> Result<Option<ChangeCursor>, Problem> {
    let last_event = headers.get("last-event-id").filter(|id| !id.is_empty());
    let (name, text) = match (last_event, &query.after) {
        (Some(header), _) => ("Last-Event-ID", header.to_str().unwrap_or_default()),
        (None, Some(after)) => ("after", after.as_str()),
        (None, None) => return Ok(None),
    };
    let invalid = |error| Problem::invalid(format!("{name}: {error}"));
    text.parse().map(Some).map_err(invalid)
}

/// Whether `Accept` lists `text/event-stream` and prefers it to JSON. If both are listed with the
/// same weight, JSON wins.
fn prefers_event_stream(headers: &HeaderMap) -> bool {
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
