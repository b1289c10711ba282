//! Tells a caller that has named the wrong warehouse where the article is.

use super::Inventory;
use super::error::Error;
use crate::domain::code::Code;
use crate::store::{Filter, PageSize};

/// How many warehouses a message lists.
const LISTED: u32 = 10;

impl Inventory {
    /// If a record does not exist, adds the warehouses that have its variant to the error. They are only a hint, so a
    /// failure to read them leaves the error as it is.
    pub(super) async fn add_warehouses(&self, error: Error) -> Error {
        let Some(key) = error.key().filter(|_| error.code() == Code::NotFound) else {
            return error;
        };
        let filter = Filter::Variant(key.variant_id);
        let read = self.store().list(&filter, None, PageSize::clamped(LISTED));
        let page = match Box::pin(read).await {
            Ok(page) if !page.items.is_empty() => page,
            _ => return error,
        };
        let warehouses = page.items.iter().map(|record| record.key.warehouse_id);
        let mut listed: Vec<_> = warehouses.map(|id| id.to_string()).collect();
        if page.next.is_some() {
            listed.push("…".into());
        }
        let listed = listed.join(", ");
        error.with_history(Some(format!(
            "the article exists with `warehouse_id` {listed}"
        )))
    }
}
