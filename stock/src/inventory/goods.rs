//! Goods that are received or written off.

use super::Inventory;
use super::call::Call;
use super::error::Error;
use super::name::RecordName;
use crate::domain::operation::{Operation, Quantity, StockKey};
use crate::domain::record::StockRecord;
use crate::domain::request::{Change, Request};
use crate::domain::unit_of_work::Rejection;
use crate::repository::BoxFuture;

/// The action of [`Inventory::add`] and [`Inventory::remove`]. Its call returns the record after
/// the change.
#[derive(Debug, Clone)]
pub struct Adjustment {
    name: RecordName,
    quantity: u64,
    change: fn(StockKey, Quantity) -> Change,
}

impl Inventory {
    /// Adds units that were received.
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
        let change = |key, quantity| Change::new(key, Operation::Add, quantity);
        let name = name.into();
        Call::new(
            self,
            Adjustment {
                name,
                quantity,
                change,
            },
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
    /// use stock::domain::code::Code;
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
        let (name, change) = (name.into(), Change::remove);
        Call::new(
            self,
            Adjustment {
                name,
                quantity,
                change,
            },
        )
    }
}

impl<'a> IntoFuture for Call<'a, Adjustment> {
    type Output = Result<StockRecord, Error>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let options = self.checked_options()?;
            let names = [self.action.name];
            let keys = self.inventory.keys_of_request(&options.request_id, &names);
            let key = keys.await.map_err(Error::without_line)?[0];
            let mut change = (self.action.change)(key, Quantity::new(self.action.quantity)?);
            change.reason = options.reason;
            change.reference = options.reference;
            let request = Request::one(change).id(options.request_id);
            let answer = self.inventory.apply(request).await;
            let record = answer.map_err(Error::without_line)?.records.pop();
            Ok(record.ok_or(Rejection::NotFound { key })?)
        })
    }
}
