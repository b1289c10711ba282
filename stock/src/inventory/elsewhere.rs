//! Tells a caller that has named the wrong warehouse where the item is.

use super::Inventory;
use super::error::Error;
use crate::domain::code::Code;

/// The maximum number of warehouses to list in an error message.
const MAX_LISTED_WAREHOUSES: usize = 10;

impl Inventory {
    /// Adds a hint to a `not_found` error that lists the warehouses in which the variant does
    /// exist. The hint is optional, so the error is returned unchanged if the lookup fails.
    pub(super) async fn add_warehouse_hint(&self, error: Error) -> Error {
        let Some(key) = error.key().filter(|_| error.code() == Code::NotFound) else {
            return error;
        };
        let warehouses = match Box::pin(self.store().warehouses_of(key.variant_id)).await {
            Ok(warehouses) if !warehouses.is_empty() => warehouses,
            _ => return error,
        };
        let mut listed = Vec::from_iter(
            warehouses
                .iter()
                .take(MAX_LISTED_WAREHOUSES)
                .map(ToString::to_string),
        );
        if warehouses.len() > MAX_LISTED_WAREHOUSES {
            listed.push("…".into());
        }
        let listed = listed.join(", ");
        error.with_explanation(Some(format!(
            "the item exists with `warehouse_id` {listed}"
        )))
    }
}
