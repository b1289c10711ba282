//! Goods that are received, written off or counted, one record at a time.

use super::Inventory;
use super::basket::{Basket, BasketOperation};
use super::call::Call;
use super::error::Error;
use super::line::Line;
use super::name::RecordName;
use crate::domain::operation::Operation;
use crate::domain::record::StockRecord;
use crate::repository::BoxFuture;

/// The action of [`Inventory::add`], [`Inventory::remove`] and [`Inventory::count`]. Its call
/// returns the record after the change.
#[derive(Debug, Clone)]
pub struct Adjustment {
    operation: BasketOperation,
    line: Line,
}

impl Inventory {
    /// Adds units that were received. For several records, use a [basket](Self::basket).
    ///
    /// # Examples
    ///
    /// With a [request id](Call::request_id), a delivery counts once, even if you retry it.
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("TEE-M", 10).await?;
    ///
    /// let shirts = inventory.add("TEE-M", 5).request_id("delivery-7-TEE-M").await?;
    /// assert_eq!(shirts.available(), 15);
    ///
    /// inventory.add("TEE-M", 5).request_id("delivery-7-TEE-M").await?;
    /// assert_eq!(inventory.get("TEE-M").await?.available(), 15);
    /// # Ok(())
    /// # }
    /// ```
    pub fn add(&self, name: impl Into<RecordName>, quantity: u64) -> Call<'_, Adjustment> {
        self.adjust(
            BasketOperation::Logged(Operation::Add),
            Line::new(name, quantity),
        )
    }

    /// Writes off available units, or fails with `insufficient_stock`. It never takes units of
    /// orders.
    ///
    /// The log records this as a reset to the lower stock, with the reason `removed` unless another
    /// one is set.
    ///
    /// # Examples
    ///
    /// ```
    /// use stock::Code;
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("MUG", 10).await?;
    ///
    /// let mugs = inventory.remove("MUG", 3).reason("damaged").request_id("loss-1").await?;
    /// assert_eq!(mugs.available(), 7);
    ///
    /// // An order holds six of the seven mugs, so only one more can be written off.
    /// inventory.order("42").lock([("MUG", 6)]).await?;
    /// let error = inventory.remove("MUG", 2).request_id("loss-2").await.unwrap_err();
    /// assert_eq!(error.code(), Code::InsufficientStock);
    /// # Ok(())
    /// # }
    /// ```
    pub fn remove(&self, name: impl Into<RecordName>, quantity: u64) -> Call<'_, Adjustment> {
        self.adjust(BasketOperation::Remove, Line::new(name, quantity))
    }

    /// Sets the stock to what was counted, which the log records as a `reset`. Count the locked and
    /// reserved units too, even if they are packed, because they stay in stock until they are
    /// shipped. A smaller count fails with `below_committed`.
    ///
    /// # Examples
    ///
    /// Units may be shipped or received while you count. So read the stock first, and pass it to
    /// [`expected`](Call::expected).
    ///
    /// ```
    /// use stock::Code;
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("MUG", 16).await?;
    ///
    /// let before = inventory.get("MUG").await?.stock();
    /// let mugs = inventory.count("MUG", 15).expected(before).request_id("count-1").await?;
    /// assert_eq!(mugs.stock(), 15);
    ///
    /// // The stock has changed since `before` was read, so the shelf must be counted again.
    /// let error = inventory.count("MUG", 14).expected(before).await.unwrap_err();
    /// assert_eq!(error.code(), Code::VersionConflict);
    /// # Ok(())
    /// # }
    /// ```
    pub fn count(&self, name: impl Into<RecordName>, counted: u64) -> Call<'_, Adjustment> {
        self.adjust(
            BasketOperation::Logged(Operation::Reset),
            Line::new(name, counted),
        )
    }

    fn adjust(&self, operation: BasketOperation, line: Line) -> Call<'_, Adjustment> {
        Call::new(self, Adjustment { operation, line })
    }
}

impl Call<'_, Adjustment> {
    /// Rejects a [count](Inventory::count) with `version_conflict` unless the record still has this
    /// stock.
    pub fn expected(mut self, stock: u64) -> Self {
        self.action.line = self.action.line.expected(stock);
        self
    }

    /// Rejects the change with `version_conflict` unless the record still has this version.
    pub fn version(mut self, version: u64) -> Self {
        self.action.line = self.action.line.version(version);
        self
    }
}

impl<'a> IntoFuture for Call<'a, Adjustment> {
    type Output = Result<StockRecord, Error>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        let basket = self.map_action(|Adjustment { operation, line }| Basket {
            lines: vec![(operation, line)],
        });
        Box::pin(async move { Ok(basket.await.map_err(Error::without_line)?.records[0]) })
    }
}
