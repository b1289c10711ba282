//! The change feed. All consumers of an inventory share their database reads: of the feed's head,
//! and of the latest changes. Only the consumer that runs such a query takes a read permit.

use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, OnceCell};
use tokio::time::{Instant, sleep};

use super::Inventory;
use super::error::{Error, ErrorKind};
use super::reads::WriteBackScope;
use crate::domain::log::LoggedEntry;
use crate::domain::sku::WithSku;
use crate::store::feed::{ChangeCursor, FeedHead};

/// How often the head is read while consumers are waiting for changes.
const HEAD_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How many characters of an invalid cursor its error quotes.
const MAX_QUOTED_CHARS: usize = 40;

/// The next changes of the feed, as [`Inventory::changes`] returns them.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ChangePage {
    /// Up to 1,000 log entries. The entries of a record are in the order of their versions.
    pub items: Vec<WithSku<LoggedEntry>>,
    /// The cursor to continue with, even if there are no items.
    pub next: ChangeCursor,
}

/// Caches the latest read of the feed's head for all consumers.
#[derive(Debug, Default)]
pub(super) struct Feed(Mutex<Option<Arc<HeadRead>>>);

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

/// The changes after one cursor. The first consumer reads them on behalf of all the others.
#[derive(Debug, Default)]
struct SharedPage {
    after: ChangeCursor,
    changes: OnceCell<ChangePage>,
}

impl Inventory {
    /// Returns a cursor at the end of the change feed. To copy the stock, get this cursor first,
    /// then [list](Self::list) all records, and then follow the [changes](Self::changes). Skip a
    /// change whose version is no newer than your copy of its record.
    ///
    /// # Examples
    ///
    /// ```
    /// use std::time::Duration;
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("MUG", 10).await?;
    /// let cursor = inventory.latest_cursor().await?;
    ///
    /// // The record's creation lies before the cursor.
    /// assert!(inventory.changes(&cursor, Duration::ZERO).await?.items.is_empty());
    /// # Ok(())
    /// # }
    /// ```
    pub async fn latest_cursor(&self) -> Result<ChangeCursor, Error> {
        let arrived = Instant::now();
        let reading = self.recent_head_read(|reading| reading.started_at > arrived);
        let reading = self.with_timeout(reading).await?;
        let cursor = async { Ok(self.store().cursor_at(&reading.head).await?) };
        self.with_timeout(self.with_read_permit(cursor)).await
    }

    /// Returns the changes after a cursor, whichever process has made them. If there are none yet,
    /// it waits up to `wait` for one, and then returns an empty page. That wait does not count
    /// towards the [timeout](super::InventoryBuilder::timeout).
    ///
    /// Each change is delivered once. To keep that across restarts, store
    /// [`next`](ChangePage::next) as text, in the same transaction as your results.
    ///
    /// # Errors
    ///
    /// Fails with `changes_pruned` if an unread change was pruned, or the database was restored.
    /// Then discard your copy, and start over with the [latest cursor](Self::latest_cursor).
    ///
    /// # Cancel safety
    ///
    /// No change is lost, because the same cursor returns it again.
    ///
    /// # Examples
    ///
    /// ```
    /// use std::time::Duration;
    ///
    /// use stock::ChangeCursor;
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// let stored = inventory.latest_cursor().await?.to_string();
    /// inventory.create("MUG", 10).await?;
    /// inventory.order("42").lock([("MUG", 2)]).await?;
    ///
    /// let cursor: ChangeCursor = stored.parse()?;
    /// let page = inventory.changes(&cursor, Duration::from_secs(30)).await?;
    /// let available = page.items.iter().map(|change| change.entry.after.available());
    /// assert_eq!(Vec::from_iter(available), [10, 8]);
    /// let stored = page.next.to_string();
    /// # Ok(())
    /// # }
    /// ```
    pub async fn changes(&self, after: &ChangeCursor, wait: Duration) -> Result<ChangePage, Error> {
        let arrived = Instant::now();
        let mut cursor = after.clone();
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
            let reading = self.with_timeout(self.recent_head_read(is_usable)).await?;
            let page = self
                .with_timeout(self.shared_page(&reading, cursor))
                .await?;
            let wait_left = wait.saturating_sub(arrived.elapsed());
            if !page.items.is_empty() || wait_left.is_zero() {
                return Ok(page);
            }
            let until_next_read = HEAD_POLL_INTERVAL.saturating_sub(reading.finished_at.elapsed());
            sleep(until_next_read.min(wait_left)).await;
            cursor = page.next;
        }
    }

    /// Returns the latest read of the head if it is usable, and otherwise a new one.
    async fn recent_head_read(
        &self,
        is_usable: impl Fn(&HeadRead) -> bool,
    ) -> Result<Arc<HeadRead>, Error> {
        let mut latest = self.shared.feed.0.lock().await;
        let earlier = match &*latest {
            Some(reading) if is_usable(reading) => return Ok(reading.clone()),
            Some(reading) => reading.head.clone(),
            None => FeedHead::default(),
        };
        let started_at = Instant::now();
        let head = async { Ok(self.store().read_and_advance_feed_head(&earlier).await?) };
        let reading = HeadRead {
            started_at,
            head: self.with_read_permit(head).await?,
            finished_at: Instant::now(),
            page: Mutex::default(),
        };
        Ok(latest.insert(Arc::new(reading)).clone())
    }

    /// Returns the changes between a cursor and this head. Consumers with the same cursor share one
    /// query.
    async fn shared_page(
        &self,
        reading: &HeadRead,
        after: ChangeCursor,
    ) -> Result<ChangePage, Error> {
        let page = {
            let mut latest = reading.page.lock().await;
            if latest.after != after {
                let changes = OnceCell::new();
                *latest = Arc::new(SharedPage { after, changes });
            }
            latest.clone()
        };
        let read = || self.with_read_permit(self.read_page(&page.after, &reading.head));
        page.changes.get_or_try_init(read).await.cloned()
    }

    async fn read_page(&self, after: &ChangeCursor, head: &FeedHead) -> Result<ChangePage, Error> {
        let page = self.store().changes_after(after, head);
        let page = self
            .write_back_then_read(WriteBackScope::Nothing, page)
            .await?
            .map_err(|cause| ErrorKind::ChangesPruned { cause })?;
        let items = self.with_skus(page.items, |logged| logged.entry.key);
        Ok(ChangePage {
            items: items.await?,
            next: page.next,
        })
    }
}

impl FromStr for ChangeCursor {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        Self::parse(text).ok_or_else(|| {
            let start: String = text.chars().take(MAX_QUOTED_CHARS).collect();
            Error::invalid(format!(
                "{start:?} is not a cursor; use one from the change feed, unchanged"
            ))
        })
    }
}
