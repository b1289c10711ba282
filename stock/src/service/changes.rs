//! The change feed, by long poll and as server-sent events.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt as _, stream};
use serde::Deserialize;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};
use utoipa::IntoParams;

use super::App;
use super::answer::ChangeList;
use super::app::Shared;
use super::input::{InQuery, id};
use super::problem::{Code, Problem};
use crate::domain::operation::Id;
use crate::store::changes::{ChangeCursor, Changes};

/// How often the log is read while consumers wait for changes.
const PAUSE: Duration = Duration::from_millis(100);

/// How long a request waits for changes at most.
const LONGEST_WAIT: Duration = Duration::from_secs(60);

/// The last read of the log, and its start. Consumers that wait for changes share it.
#[derive(Debug, Default)]
pub(super) struct Feed(Mutex<Option<(Instant, Arc<Changes>)>>);

impl Feed {
    /// Returns a cursor after the changes that the log has now. The log is read up to there, to find its gaps.
    async fn newest(&self, app: &Shared) -> Result<ChangeCursor, Problem> {
        let store = app.inventory.instance().store();
        let both = async { Ok((store.recent_cursor().await?, store.newest_change().await?)) };
        let (mut cursor, newest) = app.read(both).await?;
        while !cursor.contains(newest)
            && !self
                .next(app, &mut cursor, Duration::ZERO)
                .await?
                .items
                .is_empty()
        {}
        Ok(cursor)
    }

    /// Returns the changes after a cursor, and moves the cursor. Waits for a change until `wait` is over or the service
    /// ends.
    async fn next(
        &self,
        app: &Shared,
        cursor: &mut ChangeCursor,
        wait: Duration,
    ) -> Result<ChangeList, Problem> {
        let mut since = Instant::now();
        let until = since + wait;
        loop {
            let mut last = self.0.lock().await;
            // The last read is usable if it began at or before this cursor, and found new changes for it, or none at all.
            let is_usable = |(began, last): &(Instant, Arc<Changes>)| {
                let is_end = last.entries.is_empty() && last.next.union(cursor) == last.next;
                let has_new = || {
                    last.entries
                        .iter()
                        .any(|logged| !cursor.contains(logged.id))
                };
                *began > since && cursor.union(&last.after) == *cursor && (is_end || has_new())
            };
            if !last.as_ref().is_some_and(is_usable) {
                let began = Instant::now();
                let found = app
                    .read(async { Ok(app.inventory.instance().store().changes(cursor).await?) })
                    .await?;
                let pruned = || {
                    Problem::new(
                        Code::ChangesPruned,
                        "old or unknown cursor: read all records again",
                    )
                };
                *last = Some((began, Arc::new(found.ok_or_else(pruned)?)));
            }
            let Some((began, changes)) = last.clone() else {
                continue;
            };
            drop(last);
            let new = changes
                .entries
                .iter()
                .filter(|logged| !cursor.contains(logged.id));
            let items = app
                .inventory
                .with_skus(new.cloned().collect(), |logged| logged.entry.key);
            let items: Vec<_> = app
                .in_time(items)
                .await?
                .into_iter()
                .map(Into::into)
                .collect();
            *cursor = cursor.union(&changes.next);
            since = began;
            let is_over = !items.is_empty() || began + PAUSE > until;
            if is_over
                || app
                    .closing
                    .run_until_cancelled(sleep_until(began + PAUSE))
                    .await
                    .is_none()
            {
                return Ok(ChangeList {
                    items,
                    next_cursor: cursor.to_string(),
                });
            }
        }
    }
}

/// The parameters of the change feed.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(super) struct ChangesQuery {
    /// The `next_cursor` of the previous answer, or 0 for all changes that are still in the log.
    #[param(pattern = "^[0-9]+(,[0-9]+-[0-9]+)*$", example = "0")]
    after: Option<String>,
    /// How many seconds to wait for a change, at most 60.
    #[param(value_type = Option<u64>, maximum = 9_223_372_036_854_775_807_u64, example = 0)]
    #[serde(default, deserialize_with = "id")]
    wait: Option<Id>,
}

/// Get every change once, each record in the order of its versions
///
/// Without `after` the answer has only the newest cursor. Get it, read all records, and continue from there at any
/// instance. With `Accept: text/event-stream` the answer is an endless stream. The data of each event is such an
/// answer, and its id is the cursor. Browsers send it as `Last-Event-ID` when they reconnect.
#[utoipa::path(
    get, path = "/v1/changes", tag = "changes", params(ChangesQuery),
    responses((status = 200, description = "The next changes, at most 1,000",
        content((ChangeList = "application/json"), (String = "text/event-stream"))))
)]
pub(super) async fn read_changes(
    State(app): State<App>,
    headers: HeaderMap,
    InQuery(query): InQuery<ChangesQuery>,
) -> Result<Response, Problem> {
    let header = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let (changes, cursor) = if let Some(after) = header("last-event-id").or(query.after.as_deref())
    {
        let mut cursor = ChangeCursor::parse(after)
            .ok_or_else(|| Problem::invalid("after: this is not a cursor"))?;
        let wait = Duration::from_secs(query.wait.map_or(0, Id::get)).min(LONGEST_WAIT);
        (app.feed.next(&app, &mut cursor, wait).await?, cursor)
    } else {
        let cursor = app.feed.newest(&app).await?;
        (
            ChangeList {
                items: Vec::new(),
                next_cursor: cursor.to_string(),
            },
            cursor,
        )
    };
    if !header("accept").is_some_and(|accepted| accepted.contains("text/event-stream")) {
        return Ok(Json(changes).into_response());
    }
    let later = stream::unfold((app, cursor), async |(app, mut cursor)| {
        // An error ends the stream. The client reconnects and gets the error as an answer.
        let changes = app.feed.next(&app, &mut cursor, LONGEST_WAIT).await.ok()?;
        (!app.closing.is_cancelled()).then_some((changes, (app, cursor)))
    });
    let event = |changes: ChangeList| {
        Event::default()
            .id(&changes.next_cursor)
            .json_data(&changes)
    };
    Ok(Sse::new(stream::iter([changes]).chain(later).map(event))
        .keep_alive(KeepAlive::default())
        .into_response())
}
