//! Lets all of an instance's feed consumers share database reads: of the feed's head, and of the
//! latest changes.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, OnceCell};
use tokio::time::{Instant, sleep_until, timeout};

use crate::domain::code::Code;
use crate::service::api::response::{ChangeList, LogItem};
use crate::service::app::AppState;
use crate::service::problem::Problem;
use crate::store::feed::{ChangeCursor, FeedHead};

/// How often the head is read while consumers are waiting for changes.
const HEAD_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Caches the latest read of the feed's head for all consumers.
#[derive(Debug, Default)]
pub(super) struct Feed(Mutex<Option<Arc<HeadRead>>>);

/// A page of changes for a consumer, with the cursor to continue from.
#[derive(Debug)]
pub(super) struct FeedResponse {
    pub(super) list: ChangeList,
    pub(super) next: ChangeCursor,
}

impl FeedResponse {
    fn new(items: Vec<LogItem>, next: ChangeCursor) -> Arc<Self> {
        let next_cursor = next.to_string();
        let list = ChangeList { items, next_cursor };
        Arc::new(Self { list, next })
    }
}

/// One read of the feed's head, with the times at which it started and finished.
#[derive(Debug)]
struct HeadRead {
    started_at: Instant,
    head: FeedHead,
    finished_at: Instant,
    /// The most recently requested page. Waiting consumers all have the same cursor, so they share
    /// it.
    page: Mutex<Arc<SharedPage>>,
}

/// The changes after one cursor. The first consumer reads them on behalf of all the others. The
/// cell holds `None` if some of the changes were pruned.
#[derive(Debug, Default)]
struct SharedPage {
    after: ChangeCursor,
    changes: OnceCell<Option<Arc<FeedResponse>>>,
}

impl Feed {
    /// Returns an empty page whose cursor points at the current end of the log.
    pub(super) async fn empty_page_at_head(
        &self,
        app: &AppState,
    ) -> Result<Arc<FeedResponse>, Problem> {
        let arrived = Instant::now();
        let reading = self
            .recent_head_read(app, |read| read.started_at > arrived)
            .await?;
        Ok(FeedResponse::new(Vec::new(), reading.head.decided.clone()))
    }

    /// Returns the changes after `cursor`. If there are none, waits for one until `wait` has
    /// elapsed or the service shuts down.
    pub(super) async fn wait_for_changes_after(
        &self,
        app: &AppState,
        mut cursor: ChangeCursor,
        wait: Duration,
    ) -> Result<Arc<FeedResponse>, Problem> {
        let arrived = Instant::now();
        loop {
            // The head is the position up to which the change log can be delivered. Reading it can
            // cost a database commit, so a consumer that is willing to wait reuses a recent
            // reading. Read it again if the consumer's cursor is already past that head, which
            // happens if another instance issued the cursor.
            let is_usable = |reading: &HeadRead| {
                if wait.is_zero() {
                    return reading.started_at > arrived;
                }
                let covers_cursor =
                    reading.head.has_reached(&cursor) || reading.started_at > arrived;
                covers_cursor && reading.finished_at.elapsed() < HEAD_POLL_INTERVAL
            };
            let reading = self.recent_head_read(app, is_usable).await?;
            let changes = reading.read_changes_after(app, cursor).await?;
            let next_read = reading.finished_at + HEAD_POLL_INTERVAL;
            if !changes.list.items.is_empty() || next_read > arrived + wait {
                return Ok(changes);
            }
            let pause = app.closing.run_until_cancelled(sleep_until(next_read));
            if pause.await.is_none() {
                return Ok(changes);
            }
            cursor = changes.next.clone();
        }
    }

    /// Returns the latest read of the head if it is usable, and otherwise a new one.
    async fn recent_head_read(
        &self,
        app: &AppState,
        is_usable: impl Fn(&HeadRead) -> bool,
    ) -> Result<Arc<HeadRead>, Problem> {
        let latest = timeout(app.settings.base.request_timeout, self.0.lock()).await;
        let mut latest = latest.map_err(|_| Problem::overloaded())?;
        let earlier = match &*latest {
            Some(reading) if is_usable(reading) => return Ok(reading.clone()),
            Some(reading) => reading.head.clone(),
            None => FeedHead::default(),
        };
        let started_at = Instant::now();
        let reading = HeadRead {
            started_at,
            head: app.run_read(app.inventory.feed_head(&earlier)).await?,
            finished_at: Instant::now(),
            page: Mutex::default(),
        };
        Ok(latest.insert(Arc::new(reading)).clone())
    }
}

impl HeadRead {
    async fn read_changes_after(
        &self,
        app: &AppState,
        after: ChangeCursor,
    ) -> Result<Arc<FeedResponse>, Problem> {
        let gone = |cause: &str| {
            let detail =
                format!("{cause}: discard your copy, get a new cursor, and read all records again");
            Problem::new(Code::ChangesPruned, detail)
        };
        if !self.head.has_reached(&after) {
            return Err(gone(
                "the cursor is newer than the log, so it is from another database or from before a restore",
            ));
        }
        if self.head.was_restored_since(&after) {
            return Err(gone(
                "the database was restored or has lost changes since the cursor was issued",
            ));
        }
        let page = self.shared_page_after(after).await;
        let read = async {
            let Some(changes) = app
                .inventory
                .read_change_page_unless_pruned(&page.after, &self.head)
                .await?
            else {
                return Ok(None);
            };
            let items = changes.items.into_iter().map(Into::into).collect();
            Ok(Some(FeedResponse::new(items, changes.next)))
        };
        let changes = page.changes.get_or_try_init(|| app.run_read(read)).await?;
        changes
            .clone()
            .ok_or_else(|| gone("changes after the cursor were pruned"))
    }

    async fn shared_page_after(&self, after: ChangeCursor) -> Arc<SharedPage> {
        let mut page = self.page.lock().await;
        if page.after != after {
            *page = Arc::new(SharedPage {
                after,
                changes: OnceCell::new(),
            });
        }
        page.clone()
    }
}
