//! Whole orders: lock the lines, and then move everything that the order holds.

use std::time::Duration;

use super::Inventory;
use super::call::{Call, Options};
use super::error::Error;
use super::line::Line;
use crate::domain::order::{OrderRequest, Verb};
use crate::domain::request::{ExpiresIn, InvalidRequest, MAX_ORDER_RECORDS, OrderId};
use crate::domain::unit_of_work::Answer;
use crate::repository::{BoxFuture, run_order};

/// An order of up to 500 records. Each of its requests is all or nothing.
///
/// A request with nothing to move fails with `hold_expired` if that is why, and else with `hold_not_found`.
///
/// ```
/// use std::time::Duration;
///
/// use stock::Inventory;
///
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let folder = tempfile::tempdir()?;
/// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
/// let inventory = Inventory::builder(&url).open().await?;
/// inventory.create("TEE-M", 10).await?;
///
/// let order = inventory.order("42");
/// let minutes = Duration::from_secs(900);
/// order.lock([("TEE-M", 2)]).expires_in(minutes).request_id("42-lock").await?;
/// order.reserve().request_id("42-paid").await?;
/// order.deduct().request_id("42-shipped").reference("parcel 7").await?;
/// assert_eq!(inventory.get("TEE-M").await?.levels.stock(), 8);
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone)]
#[must_use]
pub struct Order<'a> {
    inventory: &'a Inventory,
    id: String,
}

/// The action of [`Order::lock`]. Its answer has a record for each line.
#[derive(Debug, Clone)]
pub struct LockOrder {
    order_id: String,
    lines: Vec<Line>,
    expires_in: Option<Duration>,
}

/// The action of the other methods of [`Order`]. Its answer has a record for each hold that was moved, sorted by key.
#[derive(Debug, Clone)]
pub struct MoveOrder {
    order_id: String,
    verb: Result<Verb, InvalidRequest>,
}

impl Inventory {
    /// The order with this id: 1 to 64 visible ASCII characters. It begins with its first lock.
    pub fn order(&self, id: impl Into<String>) -> Order<'_> {
        Order {
            inventory: self,
            id: id.into(),
        }
    }

    /// Carries out a request for a whole order, like [`apply`](Self::apply). [`order`](Self::order) makes such requests
    /// from SKUs.
    ///
    /// # Cancel safety
    ///
    /// As [`apply`](Self::apply).
    pub async fn apply_order(&self, request: OrderRequest) -> Result<Answer, Error> {
        let keys = request.line_keys();
        let verdict = run_order(self.repository(), request).await;
        verdict.map_err(|failure| Error::of_failure(failure, &keys))
    }
}

impl<'a> Order<'a> {
    /// The order was placed: locks these lines, in addition to what it holds. A line is a pair of SKU and quantity, or
    /// a [`Line`].
    pub fn lock(&self, lines: impl IntoIterator<Item = impl Into<Line>>) -> Call<'a, LockOrder> {
        let lock = LockOrder {
            order_id: self.id.clone(),
            lines: lines.into_iter().map(Into::into).collect(),
            expires_in: None,
        };
        Call::new(self.inventory, lock)
    }

    /// The order was paid: reserves all its locked units. Fails with `hold_expired` if a hold has expired, and neither
    /// the [order](Self::lock) nor that record was locked again.
    pub fn reserve(&self) -> Call<'a, MoveOrder> {
        self.call(Ok(Verb::Reserve))
    }

    /// The order was cancelled before it was paid: unlocks all its locked units.
    pub fn unlock(&self) -> Call<'a, MoveOrder> {
        self.call(Ok(Verb::Unlock))
    }

    /// The order was refunded: releases all its reserved units.
    pub fn release(&self) -> Call<'a, MoveOrder> {
        self.call(Ok(Verb::Release))
    }

    /// The order was shipped: deducts all its reserved units.
    pub fn deduct(&self) -> Call<'a, MoveOrder> {
        self.call(Ok(Verb::Deduct))
    }

    /// Sets when all its locked units expire, counted from now and rounded up to seconds. The time may be shorter than
    /// the present one. Fails like [`reserve`](Self::reserve).
    pub fn extend(&self, expires_in: Duration) -> Call<'a, MoveOrder> {
        self.call(whole_seconds(expires_in).map(Verb::Extend))
    }

    fn call(&self, verb: Result<Verb, InvalidRequest>) -> Call<'a, MoveOrder> {
        let order_id = self.id.clone();
        Call::new(self.inventory, MoveOrder { order_id, verb })
    }
}

impl Call<'_, LockOrder> {
    /// Sets when the units are available again if the order is not paid, rounded up to seconds. At most ten years. By
    /// default they stay locked.
    pub fn expires_in(mut self, expires_in: Duration) -> Self {
        self.action.expires_in = Some(expires_in);
        self
    }

    /// Checks the call and looks up its SKUs. Returns its request without sending it.
    pub(crate) async fn request(&self) -> Result<OrderRequest, Error> {
        let count = self.action.lines.len();
        if count > MAX_ORDER_RECORDS {
            return Err(InvalidRequest::Lines { count }.into());
        }
        let options = self.options()?;
        let verb = Verb::Lock {
            expires_in: self.action.expires_in.map(whole_seconds).transpose()?,
            lines: Line::resolve(&self.action.lines, self.inventory, &options.request_id).await?,
        };
        order_request(options, &self.action.order_id, verb)
    }
}

impl<'a> IntoFuture for Call<'a, LockOrder> {
    type Output = Result<Answer, Error>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move { self.inventory.apply_order(self.request().await?).await })
    }
}

impl Call<'_, MoveOrder> {
    /// Checks the call, and returns its request without sending it.
    pub(crate) fn request(&self) -> Result<OrderRequest, Error> {
        let verb = self.action.verb.clone()?;
        order_request(self.options()?, &self.action.order_id, verb)
    }
}

impl<'a> IntoFuture for Call<'a, MoveOrder> {
    type Output = Result<Answer, Error>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move { self.inventory.apply_order(self.request()?).await })
    }
}

fn order_request(options: Options, order_id: &str, verb: Verb) -> Result<OrderRequest, Error> {
    let mut request = OrderRequest::new(OrderId::new(order_id)?, verb).id(options.request_id);
    request.reason = options.reason;
    request.reference = options.reference;
    Ok(request)
}

fn whole_seconds(time: Duration) -> Result<ExpiresIn, InvalidRequest> {
    ExpiresIn::seconds(
        time.as_secs()
            .saturating_add(u64::from(time.subsec_nanos() > 0)),
    )
}
