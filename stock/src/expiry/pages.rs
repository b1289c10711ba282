//! Lists the expired holds, and sorts them into requests and transactions.

use crate::domain::hold::Hold;
use crate::domain::request::MAX_CHANGES;
use crate::store::{DueCursor, PageSize, Store, StoreError};

/// Holds of one order that have the same expiry time, and so expire in one request.
pub(super) type HoldGroup = Vec<Hold>;

/// The expired holds, earliest first.
pub(super) struct DuePages<'a> {
    store: &'a Store,
    size: PageSize,
    /// `None` after the last page.
    cursor: Option<DueCursor>,
    /// The holds with the latest expiry time so far. The next page may have more of their orders.
    incomplete: Vec<Hold>,
    /// The groups that were not returned yet, latest first.
    complete: Vec<HoldGroup>,
}

impl<'a> DuePages<'a> {
    pub(super) fn new(store: &'a Store, size: PageSize) -> Self {
        Self {
            store,
            size,
            cursor: Some(DueCursor::default()),
            incomplete: Vec::new(),
            complete: Vec::new(),
        }
    }

    /// Returns whole groups with about a page of holds, or `None` if no hold is left.
    pub(super) async fn next(&mut self) -> Result<Option<Vec<HoldGroup>>, StoreError> {
        while self.complete.is_empty() {
            if self.cursor.is_none() {
                return Ok(None);
            }
            self.read_page().await?;
        }
        let (mut groups, mut holds) = (Vec::new(), 0);
        // What was left over from the previous page comes on top of this one.
        while holds < 2 * self.size.get() as usize
            && let Some(group) = self.complete.pop()
        {
            holds += group.len();
            groups.push(group);
        }
        Ok(Some(groups))
    }

    async fn read_page(&mut self) -> Result<(), StoreError> {
        let page = self.store.due_holds(self.cursor, self.size).await?;
        self.cursor = page.next;
        self.incomplete.extend(page.items);
        let latest = self.incomplete.last().and_then(Hold::ends_at);
        let is_complete = |hold: &Hold| self.cursor.is_none() || hold.ends_at() < latest;
        let complete = self.incomplete.partition_point(is_complete);
        self.complete = into_groups(self.incomplete.drain(..complete).collect());
        self.complete.reverse();
        Ok(())
    }
}

fn into_groups(mut holds: Vec<Hold>) -> Vec<HoldGroup> {
    holds.sort_by(|a, b| (a.ends_at(), &a.order_id, a.key).cmp(&(b.ends_at(), &b.order_id, b.key)));
    holds
        .chunk_by(|a, b| a.ends_at() == b.ends_at() && a.order_id == b.order_id)
        .flat_map(|together| together.chunks(MAX_CHANGES))
        .map(<[Hold]>::to_vec)
        .collect()
}
