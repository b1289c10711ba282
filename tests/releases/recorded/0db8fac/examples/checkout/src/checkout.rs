//! The three calls of a shop, as `stock/docs/orders.md` describes them: set the cart, pay, cancel.

use std::thread::sleep;
use std::time::Duration;

use serde_json::{Value, json};

/// How often a request is sent before the caller gets the error.
const ATTEMPTS: u32 = 20;

/// A SKU and a quantity for each line.
pub(crate) type Cart = [(String, u64)];

pub(crate) type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// The client of a `stock` service.
pub(crate) struct Checkout {
    pub(crate) agent: ureq::Agent,
    pub(crate) url: String,
}

/// What has become of a cart.
#[derive(Debug, PartialEq)]
pub(crate) enum Held {
    Yes,
    /// The order keeps its previous cart.
    OnlyLeft {
        sku: String,
        available: u64,
    },
}

/// What the shop has to do about a payment.
#[derive(Debug, PartialEq)]
pub(crate) enum Payment {
    Keep,
    Refund,
}

impl Checkout {
    pub(crate) fn config() -> ureq::config::ConfigBuilder<ureq::typestate::AgentScope> {
        ureq::Agent::config_builder()
            .http_status_as_error(false)
            .timeout_global(Some(Duration::from_secs(35)))
    }

    /// Holds a cart for 15 minutes. `revision` must be new for each call, even if the cart is the same.
    pub(crate) fn set_cart(&self, order: &str, revision: u32, cart: &Cart) -> Result<Held> {
        let id = format!("{order}-cart-{revision}");
        if cart.is_empty() {
            // Unlike a cancellation, this leaves paid units alone. 409 means that nothing was locked.
            return match self.post(order, "unlock", &json!({"request_id": id}))? {
                (200 | 409, _) => Ok(Held::Yes),
                (_, response) => Err(response.to_string().into()),
            };
        }
        let body =
            json!({"request_id": id, "replace": true, "expires_in": 900, "lines": lines(cart)});
        let (status, response) = self.post(order, "lock", &body)?;
        match (
            status,
            response["sku"].as_str(),
            response["available"].as_u64(),
        ) {
            (200, _, _) => Ok(Held::Yes),
            (409, Some(sku), Some(available)) => Ok(Held::OnlyLeft {
                sku: sku.to_owned(),
                available,
            }),
            _ => Err(response.to_string().into()),
        }
    }

    /// Handles a notice that `cart` was paid. It may be late, or the second one. `payment` is the provider's id.
    pub(crate) fn pay(&self, order: &str, payment: &str, cart: &Cart) -> Result<Payment> {
        let id = format!("{order}-paid");
        let body = json!({"request_id": id, "reference": payment, "lines": lines(cart)});
        let (status, response) = self.post(order, "reserve", &body)?;
        let has_units = |total: &str| response["order"][total].as_u64() > Some(0);
        match status {
            200 => Ok(Payment::Keep),
            // Another payment has paid the order.
            409 if response["code"] == "request_conflict" => Ok(Payment::Refund),
            409 if ["reserved", "shipped", "refunded"]
                .into_iter()
                .any(has_units) =>
            {
                Ok(Payment::Keep)
            }
            409 => self.cancel(order).map(|()| Payment::Refund),
            _ => Err(response.to_string().into()),
        }
    }

    /// Handles a notice that a payment was refunded. The order goes on if another payment has paid it.
    pub(crate) fn refunded(&self, order: &str, payment: &str, cart: &Cart) -> Result<()> {
        match self.pay(order, payment, cart)? {
            Payment::Keep => self.cancel(order),
            Payment::Refund => Ok(()),
        }
    }

    /// Ends an order for good, paid or not. The customer's next cart needs a new order id.
    pub(crate) fn cancel(&self, order: &str) -> Result<()> {
        let body = json!({"request_id": format!("{order}-cancel")});
        match self.post(order, "cancel", &body)? {
            (200 | 404, _) => Ok(()),
            (_, response) => Err(response.to_string().into()),
        }
    }

    /// Sends a request until it has a definite response. Its id makes that safe.
    fn post(&self, order: &str, endpoint: &str, body: &Value) -> Result<(u16, Value)> {
        let url = format!("{}/v1/orders/{order}/{endpoint}", self.url);
        let send = || -> Result<(u16, Value)> {
            let mut response = self.agent.post(&url).send_json(body)?;
            match response.status().as_u16() {
                status @ 502..=504 => Err(format!("{url} has responded with {status}").into()),
                status => Ok((status, response.body_mut().read_json()?)),
            }
        };
        for attempt in 1..ATTEMPTS {
            if let Ok(response) = send() {
                return Ok(response);
            }
            sleep(Duration::from_millis(10) * attempt * attempt);
        }
        send()
    }
}

/// The lines are sorted, so that each notice of a payment gives the same request.
fn lines(cart: &Cart) -> Value {
    let mut cart = cart.to_vec();
    cart.sort();
    let line = |(sku, quantity): &(String, u64)| json!({"sku": sku, "quantity": quantity});
    cart.iter().map(line).collect()
}
