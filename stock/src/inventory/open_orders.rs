//! Lists the orders that have locked or reserved units.

use super::Inventory;
use super::error::Error;
use super::reads::WriteBackScope;
use crate::domain::operation::Id;
use crate::domain::request::OrderId;
use crate::store::{OpenOrder, OrderSelection, Page, PageSize};

impl Inventory {
    /// Returns a page of the orders that have locked or reserved units, sorted by their ids, byte
    /// by byte. `cursor` is the `next` of the previous page.
    ///
    /// Each page reads all records and all open holds, so choose large pages for a long list.
    /// Finished orders add nothing to that.
    ///
    /// # Examples
    ///
    /// Find the orders that are paid and not shipped yet.
    ///
    /// ```
    /// use stock::{OrderSelection, PageSize};
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("MUG", 10).await?;
    /// inventory.order("42").lock([("MUG", 2)]).await?;
    /// inventory.order("42").reserve().await?;
    /// inventory.order("43").lock([("MUG", 1)]).await?;
    ///
    /// let paid = OrderSelection::reserved();
    /// let page = inventory.open_orders(&paid, None, PageSize::default()).await?;
    /// let order = &page.items[0];
    /// assert_eq!((order.order_id.as_str(), order.held.reserved), ("42", 2));
    /// assert_eq!((page.items.len(), page.next), (1, None));
    /// # Ok(())
    /// # }
    /// ```
    pub async fn open_orders(
        &self,
        selection: &OrderSelection,
        cursor: Option<OrderId>,
        size: PageSize,
    ) -> Result<Page<OpenOrder, OrderId>, Error> {
        if let Some(warehouse_id) = selection.warehouse_id {
            Id::new(warehouse_id)?;
        }
        let page = self.store().open_orders(selection, cursor.as_ref(), size);
        self.with_timeout(self.write_back_then_read(WriteBackScope::All, page))
            .await
    }
}
