//! Inventories for tests.

use stock::Inventory;

use crate::support::backends::Backend;

/// An inventory with the default settings on this database.
pub(crate) async fn open(backend: &Backend) -> Inventory {
    Inventory::builder(&backend.url).open().await.unwrap()
}
