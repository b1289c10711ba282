//! Reads the change feed, with the SKU of each change.

use super::Inventory;
use super::error::Error;
use super::reads::WriteBackScope;
use crate::domain::log::NotedEntry;
use crate::domain::sku::WithSku;
use crate::store::feed::{ChangeCursor, Head};

/// A page of the feed.
pub(crate) struct ChangePage {
    pub(crate) items: Vec<WithSku<NotedEntry>>,
    pub(crate) next: ChangeCursor,
}

impl Inventory {
    /// Returns how far consumers can read the log. `earlier` is the result of the previous call.
    pub(crate) async fn feed_head(&self, earlier: &Head) -> Result<Head, Error> {
        Ok(self.store().feed_head(earlier).await?)
    }

    /// Returns the next page of changes between a cursor and the head, or `None` if some of them
    /// have been pruned.
    pub(crate) async fn changes(
        &self,
        after: &ChangeCursor,
        head: &Head,
    ) -> Result<Option<ChangePage>, Error> {
        let changes = self.store().changes(after, head);
        let Some(changes) = self
            .read_from_database(WriteBackScope::Nothing, changes)
            .await?
        else {
            return Ok(None);
        };
        let items = self.with_skus(changes.entries, |logged| logged.entry.key);
        Ok(Some(ChangePage {
            items: items.await?,
            next: changes.next,
        }))
    }
}
