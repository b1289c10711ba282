//! Whole orders: lock the lines, and then move what the order holds, all of it or some lines.

use std::time::Duration;

use super::Inventory;
use super::call::{Call, CallOptions, round_up_to_seconds};
use super::error::Error;
use super::line::Line;
use super::short_line::ShortLine;
use crate::domain::code::Code;
use crate::domain::note::Note;
use crate::domain::request::{
    Change, Customer, InvalidRequest, Movement, OrderId, OrderKind, Request,
};
use crate::domain::unit_of_work::Answer;
use crate::repository::{BoxFuture, run_order};

/// The advice given when a lock reuses a request id. It mentions `replace`, because a new id alone
/// would lock the cart a second time.
const CHANGED_CART_ADVICE: &str =
    "to change a cart, send the whole cart with a new request id and `replace`";

/// An order of up to 500 records. Each of its requests is all or nothing.
///
/// A request with nothing to move fails with `hold_expired` if the units have expired, and with
/// `hold_not_found` otherwise.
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
/// let minutes = Duration::from_mins(15);
/// order.lock([("TEE-M", 1)]).replace().expires_in(minutes).request_id("42-cart-1").await?;
/// order.lock([("TEE-M", 2)]).replace().expires_in(minutes).request_id("42-cart-2").await?;
/// order.reserve().lines([("TEE-M", 2)]).reference("pay-1").request_id("42-paid").await?;
/// order.deduct().request_id("42-shipped").reference("parcel 7").await?;
/// order.return_lines([("TEE-M", 1)]).request_id("42-returned").await?;
/// assert_eq!(inventory.get("TEE-M").await?.stock(), 9);
/// assert_eq!(order.status().await?.unwrap().lines[0].shipped, Some(2));
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone)]
#[must_use]
pub struct Order<'a> {
    pub(super) inventory: &'a Inventory,
    pub(super) id: String,
}

/// The action of [`Order::lock`]. Its response has a record for each line.
#[derive(Debug, Clone)]
pub struct LockOrder {
    order_id: String,
    lines: Vec<Line>,
    expires_in: Option<Duration>,
    customer: Option<String>,
    replace: bool,
}

/// The action of the other methods of [`Order`]. Its response has a record for each hold that was
/// moved, sorted by key. With lines, it has one for each log entry.
#[derive(Debug, Clone)]
pub struct MoveOrder {
    order_id: String,
    kind: Result<OrderKind, InvalidRequest>,
    lines: Option<Vec<Line>>,
}

impl Inventory {
    /// Returns the order with this id, which must have 1 to 64 visible ASCII characters. Its first
    /// lock creates it.
    ///
    /// # Examples
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("TEE-M", 10).await?;
    /// let cart = vec![("TEE-M".to_owned(), 2)];
    ///
    /// let order = inventory.order("42");
    /// order.lock(&cart).request_id("42-cart-1").await?;
    /// order.reserve().lines(&cart).request_id("42-paid").await?;
    /// assert_eq!(inventory.get("TEE-M").await?.reserved(), 2);
    /// # Ok(())
    /// # }
    /// ```
    pub fn order(&self, id: impl Into<String>) -> Order<'_> {
        Order {
            inventory: self,
            id: id.into(),
        }
    }

    /// Applies a request for a whole order, like [`apply_basket`](Self::apply_basket).
    /// [`order`](Self::order) makes such requests from SKUs.
    ///
    /// # Cancel safety
    ///
    /// As with [`apply`](Self::apply), the request may still be applied.
    pub(crate) async fn apply_order(&self, request: Request) -> Result<Answer, Error> {
        let keys = request.first_key_of_each_line();
        let order_id = request.order_id().cloned();
        let is_lock = !request.derives_changes_from_holds();
        let error = match run_order(self.repository(), request).await {
            Ok(answer) => return Ok(answer),
            Err(job_error) if is_lock => {
                let short = ShortLine::all_of(&job_error);
                Error::from_job_error(job_error, &keys).with_short_lines(short)
            }
            Err(job_error) => Error::from_job_error(job_error, &keys),
        };
        let error = self.add_sku(error).await;
        Err(match error.code() {
            Code::RequestConflict if is_lock => {
                error.with_explanation(Some(CHANGED_CART_ADVICE.to_owned()))
            }
            // A payment that arrives after the order has expired must take its units again, and
            // fails if they were sold, or the customer has reached a limit, in the meantime. Add
            // the order's totals to the error, so that the caller sees what the order
            // still has.
            Code::InsufficientStock | Code::LimitExceeded
                if !is_lock && let Some(order_id) = order_id =>
            {
                self.add_order_totals(error, &order_id).await
            }
            _ => self.explain_error(error).await,
        })
    }

    /// Builds a request for a whole order and applies it, both within one timeout.
    async fn build_and_apply_order(
        &self,
        build: impl Future<Output = Result<Request, Error>>,
    ) -> Result<Answer, Error> {
        let deadline = self.deadline();
        let request = self.finish_by(deadline, None, build).await?;
        let id = request.request_id.clone();
        self.finish_by(deadline, Some(&id), self.apply_order(request))
            .await
    }
}

impl<'a> Order<'a> {
    /// The order was placed: locks these lines, in addition to what it holds. For a cart that can
    /// change, add [`replace`](Call::replace). A line is a pair of SKU and quantity, or a [`Line`].
    ///
    /// If units are lacking, the error names [every short line](Error::short).
    ///
    /// # Examples
    ///
    /// Whenever the cart changes, send all of its lines with a new request id.
    ///
    /// ```
    /// use std::time::Duration;
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("TEE-M", 10).await?;
    /// inventory.create("MUG", 5).await?;
    /// let order = inventory.order("42");
    /// let expiry = Duration::from_mins(15);
    ///
    /// let cart = [("TEE-M", 2), ("MUG", 1)];
    /// order.lock(cart).replace().expires_in(expiry).request_id("42-cart-1").await?;
    /// assert_eq!(inventory.get("MUG").await?.available(), 4);
    ///
    /// // The customer adds a shirt and removes the mug.
    /// let cart = [("TEE-M", 3)];
    /// order.lock(cart).replace().expires_in(expiry).request_id("42-cart-2").await?;
    /// assert_eq!(inventory.get("TEE-M").await?.available(), 7);
    /// assert_eq!(inventory.get("MUG").await?.available(), 5);
    /// # Ok(())
    /// # }
    /// ```
    pub fn lock(&self, lines: impl IntoIterator<Item = impl Into<Line>>) -> Call<'a, LockOrder> {
        let lock = LockOrder {
            order_id: self.id.clone(),
            lines: lines.into_iter().map(Into::into).collect(),
            expires_in: None,
            customer: None,
            replace: false,
        };
        Call::new(self.inventory, lock)
    }

    /// The order was paid: reserves all its locked units. Fails with `hold_expired` if units have
    /// expired, until you [replace](Call::replace) the cart or [cancel](Self::cancel) the order.
    ///
    /// With [`lines`](Call::lines), a late payment succeeds too: it locks the expired units again,
    /// or fails with `insufficient_stock` or `limit_exceeded`. It never takes more than those, so a
    /// second payment takes nothing.
    ///
    /// # Examples
    ///
    /// Use one request id for all of an order's payments, and pass the payment's own id as the
    /// [`reference`](Call::reference).
    ///
    /// ```
    /// use stock::Code;
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("TEE-M", 10).await?;
    /// let order = inventory.order("42");
    /// order.lock([("TEE-M", 2)]).request_id("42-cart-1").await?;
    ///
    /// let pay = |id| order.reserve().lines([("TEE-M", 2)]).reference(id).request_id("42-paid");
    /// pay("pay-1").await?;
    /// let shirts = inventory.get("TEE-M").await?;
    /// assert_eq!(shirts.locked(), 0);
    /// assert_eq!(shirts.reserved(), 2);
    ///
    /// // If the payment provider notifies you twice, the second call changes nothing.
    /// assert!(pay("pay-1").await?.replayed);
    ///
    /// // If the customer pays twice, the second payment is rejected, and you must refund it.
    /// assert_eq!(pay("pay-2").await.unwrap_err().code(), Code::RequestConflict);
    /// # Ok(())
    /// # }
    /// ```
    pub fn reserve(&self) -> Call<'a, MoveOrder> {
        self.move_order_call(Ok(OrderKind::move_all(Movement::Reserve)))
    }

    /// The order is over: unlocks its locked units, releases the paid ones, and gives up the
    /// expired ones. Shipped units stay shipped. A later payment fails, and a later
    /// [lock](Self::lock) opens the order again.
    ///
    /// Succeeds for a known order in any state, and fails with `not_found` for an unknown one.
    ///
    /// # Examples
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("TEE-M", 10).await?;
    /// let order = inventory.order("42");
    /// order.lock([("TEE-M", 2)]).request_id("42-cart-1").await?;
    ///
    /// order.cancel().request_id("42-cancelled").await?;
    /// assert_eq!(inventory.get("TEE-M").await?.available(), 10);
    ///
    /// // A payment that arrives now fails, and its error shows what became of the units.
    /// let payment = order.reserve().lines([("TEE-M", 2)]).reference("pay-1");
    /// let error = payment.request_id("42-paid").await.unwrap_err();
    /// assert_eq!(error.order().and_then(|totals| totals.cancelled), Some(2));
    /// # Ok(())
    /// # }
    /// ```
    pub fn cancel(&self) -> Call<'a, MoveOrder> {
        self.move_order_call(Ok(OrderKind::Cancel))
    }

    /// Unlocks all its locked units. Unlike after [`cancel`](Self::cancel), a late payment can
    /// still take expired units.
    pub fn unlock(&self) -> Call<'a, MoveOrder> {
        self.move_order_call(Ok(OrderKind::move_all(Movement::Unlock)))
    }

    /// The order was refunded: releases all its reserved units.
    pub fn release(&self) -> Call<'a, MoveOrder> {
        self.move_order_call(Ok(OrderKind::move_all(Movement::Release)))
    }

    /// The order was shipped: deducts all its reserved units.
    ///
    /// # Examples
    ///
    /// To ship only part of an order, name its [`lines`](Call::lines).
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("TEE-M", 10).await?;
    /// let order = inventory.order("42");
    /// order.lock([("TEE-M", 3)]).request_id("42-cart-1").await?;
    /// order.reserve().lines([("TEE-M", 3)]).reference("pay-1").request_id("42-paid").await?;
    ///
    /// order.deduct().lines([("TEE-M", 1)]).request_id("42-parcel-1").await?;
    /// assert_eq!(inventory.get("TEE-M").await?.stock(), 9);
    ///
    /// // The second parcel has the rest.
    /// order.deduct().request_id("42-parcel-2").await?;
    /// assert_eq!(inventory.get("TEE-M").await?.stock(), 7);
    /// # Ok(())
    /// # }
    /// ```
    pub fn deduct(&self) -> Call<'a, MoveOrder> {
        self.move_order_call(Ok(OrderKind::move_all(Movement::Deduct)))
    }

    /// Shipped units came back: makes them available again. Fails with `hold_exceeded` beyond the
    /// units that were shipped and not yet returned. The log has an `add`, with the reason
    /// `returned` unless another one is set.
    pub fn return_lines(
        &self,
        lines: impl IntoIterator<Item = impl Into<Line>>,
    ) -> Call<'a, MoveOrder> {
        self.move_order_call(Ok(OrderKind::Return { lines: Vec::new() }))
            .lines(lines)
    }

    /// Sets when all its locked units expire, counted from now and rounded up to seconds. The time
    /// may be shorter than the present one. Fails like [`reserve`](Self::reserve).
    pub fn extend(&self, expires_in: Duration) -> Call<'a, MoveOrder> {
        let expires_in = round_up_to_seconds(expires_in);
        self.move_order_call(expires_in.map(|expires_in| OrderKind::Extend { expires_in }))
    }

    fn move_order_call(&self, kind: Result<OrderKind, InvalidRequest>) -> Call<'a, MoveOrder> {
        let order_id = self.id.clone();
        Call::new(
            self.inventory,
            MoveOrder {
                order_id,
                kind,
                lines: None,
            },
        )
    }
}

impl Call<'_, LockOrder> {
    /// Sets when the units are available again if the order is not paid, rounded up to seconds. The
    /// limit is ten years. By default they stay locked.
    pub fn expires_in(mut self, expires_in: Duration) -> Self {
        self.action.expires_in = Some(expires_in);
        self
    }

    /// Sets the customer's id, which a [limit](Line::limit) needs. It must have 1 to 64 visible
    /// ASCII characters. The first lock of an order fixes its customer, or none. Later locks
    /// may leave it out.
    pub fn customer(mut self, customer: impl Into<String>) -> Self {
        self.action.customer = Some(customer.into());
        self
    }

    /// Replaces everything that the order has locked with these lines. If that fails, the order
    /// keeps what it had.
    ///
    /// Units that the order holds already stay its own, even if the item is sold out. Paid units
    /// are not touched. All lines get the new expiry, and units that expired earlier are given up.
    /// The response has a record for each line, and then one for each record that has left the
    /// cart. Apart from the first line, only changes are logged, so the record of an unchanged line
    /// keeps its version.
    pub fn replace(mut self) -> Self {
        self.action.replace = true;
        self
    }

    /// Checks the call and looks up its SKUs. Returns its request without sending it.
    pub(crate) async fn build_request(&self) -> Result<Request, Error> {
        let options = self.checked_options()?;
        let action = &self.action;
        let expires_in = action.expires_in.map(round_up_to_seconds).transpose()?;
        let mut locks = Line::resolve(&action.lines, self.inventory, &options.request_id).await?;
        let order_id = OrderId::new(&action.order_id)?;
        let customer = action.customer.as_deref().map(Customer::new).transpose()?;
        if locks.is_empty() && action.replace {
            return Err(InvalidRequest::EmptyCart.into());
        }
        if locks.is_empty() {
            return Err(InvalidRequest::Lines { count: 0 }.into());
        }
        if customer.is_none() && locks.iter().any(|lock| lock.limit.is_some()) {
            return Err(InvalidRequest::NoCustomer.into());
        }
        for lock in &mut locks {
            lock.expires_in = expires_in;
        }
        let kind = if action.replace {
            OrderKind::Replace { customer }
        } else {
            OrderKind::Lock { customer }
        };
        Ok(order_request(options, order_id, kind, locks))
    }
}

impl<'a> IntoFuture for Call<'a, LockOrder> {
    type Output = Result<Answer, Error>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            self.inventory
                .build_and_apply_order(self.build_request())
                .await
        })
    }
}

impl Call<'_, MoveOrder> {
    /// Moves just these units, all or nothing, instead of any lines that were set before. By
    /// default the call moves all that the order holds. An extension or a cancellation cannot
    /// have lines.
    pub fn lines(mut self, lines: impl IntoIterator<Item = impl Into<Line>>) -> Self {
        self.action.lines = Some(lines.into_iter().map(Into::into).collect());
        self
    }

    /// Checks the call and looks up its SKUs. Returns its request without sending it.
    pub(crate) async fn build_request(&self) -> Result<Request, Error> {
        let mut kind = self.action.kind.clone()?;
        let options = self.checked_options()?;
        let order_id = OrderId::new(&self.action.order_id)?;
        if let Some(named) = &self.action.lines {
            let locks = Line::resolve(named, self.inventory, &options.request_id).await?;
            let (OrderKind::Move { lines, .. } | OrderKind::Return { lines }) = &mut kind else {
                return Err(InvalidRequest::LinesWithoutMove.into());
            };
            // A move without lines would move all that the order holds.
            if named.is_empty() {
                return Err(InvalidRequest::Lines { count: 0 }.into());
            }
            let resolved = named.iter().zip(&locks);
            lines.extend(resolved.map(|(line, lock)| line.to_portion(lock)));
        }
        Ok(order_request(options, order_id, kind, Vec::new()))
    }
}

impl<'a> IntoFuture for Call<'a, MoveOrder> {
    type Output = Result<Answer, Error>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            self.inventory
                .build_and_apply_order(self.build_request())
                .await
        })
    }
}

fn order_request(
    options: CallOptions,
    order_id: OrderId,
    kind: OrderKind,
    locks: Vec<Change>,
) -> Request {
    let note = Note {
        reason: options.reason,
        reference: options.reference,
        asked: None,
    };
    Request::for_order(options.request_id, order_id, kind, locks, note)
}
