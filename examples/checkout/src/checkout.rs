//! The requests that a shop sends, as `stock/docs/orders.md` describes them: setting the cart,
//! paying, cancelling, and the events in between.

use std::thread::sleep;
use std::time::Duration;

use serde_json::{Value, json};

/// How many times a request is sent before the caller gets the error.
const MAX_ATTEMPTS: u32 = 20;

/// How long a cart is held, in seconds.
const CART_HOLD_SECONDS: u32 = 15 * 60;

/// How long a cart is held while its payment is pending, in seconds.
const PENDING_HOLD_SECONDS: u32 = 7 * 24 * 60 * 60;

/// A SKU and a quantity for each line. Each SKU has one line.
pub(crate) type Cart = [(String, u64)];

pub(crate) type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// The client of a `stock` service.
pub(crate) struct Checkout {
    pub(crate) agent: ureq::Agent,
    pub(crate) url: String,
}

/// Whether a cart's units could be held.
#[derive(Debug, PartialEq)]
pub(crate) enum Held {
    Yes,
    /// Some items lack units, so the order keeps its previous cart. The list has the SKU of each,
    /// and how many units it can have.
    OnlyLeft(Vec<(String, u64)>),
}

/// Returns the cart to offer the customer after [`Held::OnlyLeft`].
pub(crate) fn reduced(cart: &Cart, only_left: &Cart) -> Vec<(String, u64)> {
    let offer = |wanted: &str| only_left.iter().find(|(sku, _)| sku == wanted);
    let lines = cart
        .iter()
        .map(|line| offer(line.0.as_str()).unwrap_or(line));
    lines.filter(|(_, units)| *units > 0).cloned().collect()
}

/// What the shop has to do about a payment.
#[derive(Debug, PartialEq)]
pub(crate) enum Payment {
    /// The shop ships the order once, unless it was cancelled or refunded in full.
    Keep,
    Refund,
}

/// The amounts in a refund notice, in cents.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Refund {
    pub(crate) paid: u64,
    /// The sum of all refunds of the payment so far. A chargeback counts as the whole payment.
    pub(crate) refunded: u64,
}

impl Checkout {
    pub(crate) fn config() -> ureq::config::ConfigBuilder<ureq::typestate::AgentScope> {
        ureq::Agent::config_builder()
            .http_status_as_error(false)
            .timeout_global(Some(Duration::from_secs(35)))
    }

    /// Holds a cart for 15 minutes. `revision` must be new for each call, even if the cart is the
    /// same.
    pub(crate) fn set_cart(&self, order: &str, revision: u32, cart: &Cart) -> Result<Held> {
        self.hold(order, revision, cart, CART_HOLD_SECONDS)
    }

    /// Handles a notice that the payment of `cart` is pending, such as a bank transfer. Holds the
    /// cart for a week.
    pub(crate) fn pending(&self, order: &str, revision: u32, cart: &Cart) -> Result<Held> {
        if stocked_lines(cart).is_empty() {
            return Ok(Held::Yes);
        }
        let id = format!("{order}-extend-{revision}");
        let body = json!({"request_id": id, "expires_in": PENDING_HOLD_SECONDS});
        match self.post(&format!("orders/{order}/extend"), &body)? {
            (409, response) if response["code"] == "hold_expired" && !was_paid(&response) => {
                self.hold(order, revision, cart, PENDING_HOLD_SECONDS)
            }
            // Any other 409 means that the notice is late: the order was paid, emptied or
            // cancelled.
            (200 | 409, _) => Ok(Held::Yes),
            (_, response) => Err(response.to_string().into()),
        }
    }

    /// Handles a notice that `cart` was paid. The notice may be late, or a duplicate. `payment` is
    /// the payment provider's id. An order on invoice counts as paid when it is accepted, so call
    /// this then with the invoice number, and not again when the money arrives.
    ///
    /// `cart` must be stored with the payment, and stay as it was even if the order is changed
    /// later. Store a result of `Keep` there too, and ignore further notices of that payment:
    /// after the database has lost changes, this call could return `Refund` for a shipped order.
    pub(crate) fn pay(&self, order: &str, payment: &str, cart: &Cart) -> Result<Payment> {
        let lines = stocked_lines(cart);
        if lines.is_empty() {
            return Ok(Payment::Keep);
        }
        let id = format!("{order}-paid");
        let body = json!({"request_id": id, "reference": payment, "lines": lines});
        let (status, response) = self.post(&format!("orders/{order}/reserve"), &body)?;
        match status {
            200 => Ok(Payment::Keep),
            // A different payment has already paid for the order.
            409 if response["code"] == "request_conflict" => Ok(Payment::Refund),
            409 if was_paid(&response) => Ok(Payment::Keep),
            409 => self.cancel(order).map(|()| Payment::Refund),
            _ => Err(response.to_string().into()),
        }
    }

    /// Handles a notice that a payment was refunded. The order stays open if the refund is partial,
    /// or if a different payment paid for the order.
    pub(crate) fn refunded(
        &self,
        order: &str,
        payment: &str,
        cart: &Cart,
        refund: Refund,
    ) -> Result<()> {
        if refund.refunded < refund.paid || stocked_lines(cart).is_empty() {
            return Ok(());
        }
        match self.pay(order, payment, cart)? {
            Payment::Keep => self.cancel(order),
            Payment::Refund => Ok(()),
        }
    }

    /// Removes items from a paid order, and adds others. `number` must be new for each change to
    /// the order.
    ///
    /// Refund the difference only after this call. Put items that need an additional payment in a
    /// separate order.
    pub(crate) fn change(
        &self,
        order: &str,
        number: u32,
        removed: &Cart,
        added: &Cart,
    ) -> Result<Held> {
        let mut operations = Vec::new();
        for (operation, cart) in [("release", removed), ("lock", added), ("reserve", added)] {
            for mut line in stocked_lines(cart) {
                line["operation"] = operation.into();
                line["order_id"] = order.into();
                operations.push(line);
            }
        }
        if operations.is_empty() {
            return Ok(Held::Yes);
        }
        let id = format!("{order}-change-{number}");
        let body = json!({"request_id": id, "operations": operations});
        let (status, response) = self.post("operations", &body)?;
        parse_lock_response(status, &response)
    }

    /// Ends an order for good, paid or not. The customer's next cart needs a new order id.
    pub(crate) fn cancel(&self, order: &str) -> Result<()> {
        let body = json!({"request_id": format!("{order}-cancel")});
        match self.post(&format!("orders/{order}/cancel"), &body)? {
            (200 | 404, _) => Ok(()),
            (_, response) => Err(response.to_string().into()),
        }
    }

    fn hold(&self, order: &str, revision: u32, cart: &Cart, seconds: u32) -> Result<Held> {
        let id = format!("{order}-cart-{revision}");
        let lines = stocked_lines(cart);
        if lines.is_empty() {
            // Unlike a cancellation, this leaves paid units alone. 409 means that nothing was
            // locked.
            let body = json!({"request_id": id});
            return match self.post(&format!("orders/{order}/unlock"), &body)? {
                (200 | 409, _) => Ok(Held::Yes),
                (_, response) => Err(response.to_string().into()),
            };
        }
        let body =
            json!({"request_id": id, "replace": true, "expires_in": seconds, "lines": lines});
        let (status, response) = self.post(&format!("orders/{order}/lock"), &body)?;
        parse_lock_response(status, &response)
    }

    /// Retries a request until it gets a definite response. The request id makes retrying safe.
    fn post(&self, path: &str, body: &Value) -> Result<(u16, Value)> {
        let url = format!("{}/v1/{path}", self.url);
        let send = || -> Result<(u16, Value)> {
            let mut response = self.agent.post(&url).send_json(body)?;
            match response.status().as_u16() {
                status @ 500.. => Err(format!("{url} responded with {status}").into()),
                status => Ok((status, response.body_mut().read_json()?)),
            }
        };
        for attempt in 1..MAX_ATTEMPTS {
            if let Ok(response) = send() {
                return Ok(response);
            }
            sleep(Duration::from_millis(10) * attempt * attempt);
        }
        send()
    }
}

/// Whether the service tracks stock for an item. Look this up in your own catalog: gift cards and
/// downloads, for example, have no stock.
fn has_stock(sku: &str) -> bool {
    !sku.starts_with("GIFT-")
}

/// Returns the lines for items whose stock is tracked. They are sorted, so that every notice of the
/// same payment produces the same request.
fn stocked_lines(cart: &Cart) -> Vec<Value> {
    let mut cart = cart.to_vec();
    cart.retain(|(sku, _)| has_stock(sku));
    cart.sort();
    let line = |(sku, quantity): &(String, u64)| json!({"sku": sku, "quantity": quantity});
    cart.iter().map(line).collect()
}

/// Reads the response to a request that locks units.
fn parse_lock_response(status: u16, response: &Value) -> Result<Held> {
    let only_left = |line: &Value| {
        let sku = line["sku"].as_str()?.to_owned();
        Some((sku, line["available"].as_u64()?))
    };
    // An order's `/lock` lists all its short lines. A basket names only its first one.
    let short = response["short"].as_array();
    let short = short.map_or(std::slice::from_ref(response), Vec::as_slice);
    match (status, short.iter().map(only_left).collect()) {
        (200, _) => Ok(Held::Yes),
        (409, Some(lines)) => Ok(Held::OnlyLeft(lines)),
        _ => Err(response.to_string().into()),
    }
}

/// Whether a rejection shows that the order was paid.
fn was_paid(response: &Value) -> bool {
    let has_units = |total: &str| response["order"][total].as_u64() > Some(0);
    ["reserved", "shipped", "refunded"]
        .into_iter()
        .any(has_units)
}
