//! Baskets: any operations on any records, all or nothing.

use super::Inventory;
use super::call::Call;
use super::error::Error;
use super::line::Line;
use crate::domain::operation::{Operation, Quantity, StockKey};
use crate::domain::request::{Change, InvalidRequest, MAX_CHANGES, Request};
use crate::domain::unit_of_work::Answer;
use crate::repository::BoxFuture;

/// The action of [`Inventory::basket`]. Its response has the record after each line.
#[derive(Debug, Clone)]
pub struct Basket {
    pub(super) lines: Vec<(BasketOperation, Line)>,
}

/// What a line of a basket does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BasketOperation {
    /// One of the seven actions of the log.
    Logged(Operation),
    /// A write-off, which the log has as a reset.
    Remove,
}

impl BasketOperation {
    fn to_change(self, key: StockKey, quantity: Quantity) -> Change {
        match self {
            Self::Logged(operation) => Change::new(key, operation, quantity),
            Self::Remove => Change::remove(key, quantity),
        }
    }
}

impl Inventory {
    /// Starts a basket: 1 to 1,000 lines that are applied in order, all or nothing. Each method of
    /// the [call](Call), such as [`add`](Call::add), appends some [lines](Line).
    ///
    /// # Examples
    ///
    /// A delivery of two items, and a transfer to another warehouse:
    ///
    /// ```
    /// use stock::RecordName;
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// let outlet = RecordName::sku("MUG").warehouse(2);
    /// inventory.create_all([("TEE-M", 0), ("MUG", 0)]).await?;
    /// inventory.create(&outlet, 0).await?;
    ///
    /// let delivery = inventory.basket().add([("TEE-M", 20), ("MUG", 12)]);
    /// delivery.reference("D-7").request_id("delivery-7").await?;
    ///
    /// let transfer = inventory.basket().remove([("MUG", 5)]).add([(&outlet, 5)]);
    /// let answer = transfer.reason("transfer").request_id("transfer-8").await?;
    /// assert_eq!(answer.records[0].stock(), 7);
    /// assert_eq!(answer.records[1].stock(), 5);
    /// # Ok(())
    /// # }
    /// ```
    pub fn basket(&self) -> Call<'_, Basket> {
        Call::new(self, Basket { lines: Vec::new() })
    }
}

impl Call<'_, Basket> {
    /// Adds units that were received, like [`Inventory::add`].
    #[expect(clippy::should_implement_trait, reason = "the operation has this name")]
    pub fn add(self, lines: impl IntoIterator<Item = impl Into<Line>>) -> Self {
        self.with_lines(BasketOperation::Logged(Operation::Add), lines)
    }

    /// Writes off available units, like [`Inventory::remove`].
    pub fn remove(self, lines: impl IntoIterator<Item = impl Into<Line>>) -> Self {
        self.with_lines(BasketOperation::Remove, lines)
    }

    /// Sets the stock to what was counted, like [`Inventory::count`]. A line can say which stock it
    /// [expects](Line::expected).
    pub fn count(self, lines: impl IntoIterator<Item = impl Into<Line>>) -> Self {
        self.with_lines(BasketOperation::Logged(Operation::Reset), lines)
    }

    /// Locks available units, for the line's [order](Line::order) if it names one.
    pub fn lock(self, lines: impl IntoIterator<Item = impl Into<Line>>) -> Self {
        self.with_lines(BasketOperation::Logged(Operation::Lock), lines)
    }

    /// Makes locked units available again.
    pub fn unlock(self, lines: impl IntoIterator<Item = impl Into<Line>>) -> Self {
        self.with_lines(BasketOperation::Logged(Operation::Unlock), lines)
    }

    /// Turns locked units into reserved ones.
    pub fn reserve(self, lines: impl IntoIterator<Item = impl Into<Line>>) -> Self {
        self.with_lines(BasketOperation::Logged(Operation::Reserve), lines)
    }

    /// Makes reserved units available again.
    pub fn release(self, lines: impl IntoIterator<Item = impl Into<Line>>) -> Self {
        self.with_lines(BasketOperation::Logged(Operation::Release), lines)
    }

    /// Takes reserved units out of stock.
    pub fn deduct(self, lines: impl IntoIterator<Item = impl Into<Line>>) -> Self {
        self.with_lines(BasketOperation::Logged(Operation::Deduct), lines)
    }

    /// Appends lines that all have this operation.
    pub(crate) fn with_lines(
        mut self,
        operation: BasketOperation,
        lines: impl IntoIterator<Item = impl Into<Line>>,
    ) -> Self {
        let lines = lines.into_iter().map(|line| (operation, line.into()));
        self.action.lines.extend(lines);
        self
    }

    /// Checks the call and looks up its SKUs. Returns its request without sending it.
    pub(crate) async fn build_request(&self) -> Result<Request, Error> {
        let options = self.checked_options()?;
        let lines = &self.action.lines;
        if lines.len() > MAX_CHANGES {
            return Err(InvalidRequest::Changes { count: lines.len() }.into());
        }
        let names: Vec<_> = lines.iter().map(|(_, line)| line.name.clone()).collect();
        let keys = self.inventory.keys_of_request(&options.request_id, &names);
        let mut changes = Vec::with_capacity(lines.len());
        for (index, key) in keys.await?.into_iter().enumerate() {
            let (operation, line) = &lines[index];
            match line.to_change(|quantity| operation.to_change(key, quantity), &options) {
                Ok(change) => changes.push(change),
                Err(error) => {
                    let error = error.at_line_with_key(index, key);
                    return Err(self.inventory.add_sku(error).await);
                }
            }
        }
        Ok(Request::with_id(options.request_id, changes))
    }
}

impl<'a> IntoFuture for Call<'a, Basket> {
    type Output = Result<Answer, Error>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let inventory = self.inventory;
            let deadline = inventory.deadline();
            let request = inventory
                .finish_by(deadline, None, self.build_request())
                .await?;
            let id = request.request_id.clone();
            inventory
                .finish_by(deadline, Some(&id), inventory.apply_basket(request))
                .await
        })
    }
}
