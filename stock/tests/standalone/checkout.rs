//! The example's checkout meets an ordinary day. `CHECKOUT_SEED` sets another seed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use rand::rngs::StdRng;
use rand::seq::{IteratorRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;
use stock::expiry::HoldExpiry;
use tokio::task::block_in_place;
use ureq::middleware::MiddlewareNext;

use crate::support::backends::Backend;
use crate::support::checkout::{Checkout, Held, Payment};
use crate::support::program::Service;
use crate::support::service::Client;

const STEPS: u32 = 700;

/// So few units that articles sell out, and late payments fail.
const STOCK: u64 = 9;

const SKUS: [&str; 3] = ["A", "B", "C"];

/// How many customers shop at a time.
const SHOPPERS: usize = 5;

type Cart = Vec<(String, u64)>;

/// An order, as the shop and its payment provider know it.
#[derive(Default)]
struct Order {
    revision: u32,
    /// The carts that were held. A customer can pay an older one in another tab.
    carts: Vec<Cart>,
    /// The customer has paid or left, so the cart changes no more.
    is_closed: bool,
}

/// Money that a customer has paid.
struct Charge {
    order: usize,
    cart: Cart,
    is_refunded: bool,
}

/// Each has the index of a charge.
#[derive(Clone, Copy)]
enum Notice {
    Paid(usize),
    Refunded(usize),
}

struct Day {
    backend: Backend,
    client: Client,
    shop: Checkout,
    random: StdRng,
    orders: Vec<Order>,
    charges: Vec<Charge>,
    /// The provider delivers them in any order, and some twice.
    notices: Vec<Notice>,
    seen: BTreeSet<&'static str>,
}

#[tokio::test(flavor = "multi_thread")]
async fn each_order_ends_with_exactly_what_was_paid_and_not_refunded() {
    let seed = std::env::var("CHECKOUT_SEED").map_or(1, |seed| seed.parse().unwrap());
    let backend = Backend::sqlite().await;
    let service = Service::start(&[("DATABASE_URL", &backend.url)]).await;
    let client = Client::new(service.url());
    let records = SKUS.map(|sku| json!({"sku": sku, "stock": STOCK}));
    client
        .post("/v1/stocks", json!({"records": records}))
        .await
        .ok();
    let mut day = Day {
        backend,
        client,
        shop: Checkout {
            agent: lossy_agent(seed),
            url: service.url().to_owned(),
        },
        random: StdRng::seed_from_u64(seed),
        orders: Vec::new(),
        charges: Vec::new(),
        notices: Vec::new(),
        seen: BTreeSet::new(),
    };
    for step in 0..STEPS {
        day.step(step).await;
    }
    while !day.notices.is_empty() {
        day.deliver_notice();
    }
    day.expire("%", STEPS).await;
    day.count().await;
    let cases = [
        "empty cart",
        "expiry",
        "kept",
        "paid twice",
        "refunded by the shop",
        "refunded first",
        "sold out",
    ];
    assert_eq!(Vec::from_iter(day.seen), cases);
}

/// Loses some requests, and the responses to some others.
fn lossy_agent(seed: u64) -> ureq::Agent {
    let random = Mutex::new(StdRng::seed_from_u64(seed));
    let network = move |request: ureq::http::Request<ureq::SendBody<'_>>,
                        next: MiddlewareNext<'_>| {
        match random.lock().unwrap().random_range(0..10) {
            0 => Err(ureq::Error::ConnectionFailed),
            1 => next.handle(request).and(Err(ureq::Error::ConnectionFailed)),
            _ => next.handle(request),
        }
    };
    Checkout::config()
        .proxy(None)
        .middleware(network)
        .build()
        .into()
}

impl Day {
    async fn step(&mut self, step: u32) {
        while self.orders.iter().filter(|order| !order.is_closed).count() < SHOPPERS {
            self.orders.push(Order::default());
        }
        let shopping = (0..self.orders.len()).filter(|id| !self.orders[*id].is_closed);
        let id = shopping.choose(&mut self.random).unwrap();
        let recent = self.orders.len().saturating_sub(2 * SHOPPERS)..self.orders.len();
        let recent = self.random.random_range(recent);
        match self.random.random_range(0..20) {
            0..6 => self.change_cart(id).await,
            6..8 => self.try_card(id),
            // The customer may have paid already, in another tab.
            8 => self.try_card(recent),
            9..12 => self.expire(&recent.to_string(), step).await,
            12 => {
                if let Some(charge) = self.charges.iter().position(|it| it.order == recent) {
                    self.refund(charge);
                }
            }
            13 => self.leave(id),
            14 => self.deliver_goods(step).await,
            _ => self.deliver_notice(),
        }
    }

    async fn change_cart(&mut self, id: usize) {
        let size = self.random.random_range(0..=SKUS.len());
        let skus = SKUS.into_iter().sample(&mut self.random, size);
        let cart = Cart::from_iter(
            skus.into_iter()
                .map(|sku| (sku.to_owned(), self.random.random_range(1..=3))),
        );
        let before = self.units(id, "locked").await;
        let order = &mut self.orders[id];
        order.revision += 1;
        let held = block_in_place(|| self.shop.set_cart(&id.to_string(), order.revision, &cart));
        let expected = match held.unwrap() {
            Held::Yes => BTreeMap::from_iter(cart.clone()),
            Held::OnlyLeft { sku, available } => {
                assert!(cart.iter().any(|line| line.0 == sku && available < line.1));
                self.seen.insert("sold out");
                return assert_eq!(self.units(id, "locked").await, before);
            }
        };
        if cart.is_empty() {
            self.seen.insert("empty cart");
        } else {
            order.carts.push(cart);
        }
        assert_eq!(self.units(id, "locked").await, expected);
    }

    /// A declined card needs no request, and the customer goes on.
    fn try_card(&mut self, id: usize) {
        let order = &mut self.orders[id];
        let tab = usize::from(self.random.random_ratio(1, 5));
        if self.random.random_ratio(3, 4)
            && let Some(cart) = order.carts.iter().rev().nth(tab)
        {
            if self.charges.iter().any(|charge| charge.order == id) {
                self.seen.insert("paid twice");
            }
            order.is_closed = true;
            self.notices.push(Notice::Paid(self.charges.len()));
            self.charges.push(Charge {
                order: id,
                cart: cart.clone(),
                is_refunded: false,
            });
        }
    }

    fn leave(&mut self, id: usize) {
        self.orders[id].is_closed = true;
        if self.random.random() {
            block_in_place(|| self.shop.cancel(&id.to_string())).unwrap();
        }
    }

    /// The provider refunds a payment once, however often it is asked to.
    fn refund(&mut self, charge: usize) {
        if !std::mem::replace(&mut self.charges[charge].is_refunded, true) {
            self.notices.push(Notice::Refunded(charge));
        }
    }

    fn deliver_notice(&mut self) {
        let Some(index) = (0..self.notices.len()).choose(&mut self.random) else {
            return;
        };
        let notice = self.notices[index];
        if self.random.random_ratio(2, 3) {
            self.notices.swap_remove(index);
        }
        let (Notice::Paid(number) | Notice::Refunded(number)) = notice;
        let charge = &mut self.charges[number];
        charge.cart.shuffle(&mut self.random);
        let (id, payment) = (charge.order.to_string(), format!("pay-{number}"));
        if matches!(notice, Notice::Refunded(_)) {
            return block_in_place(|| self.shop.refunded(&id, &payment, &charge.cart)).unwrap();
        }
        let payment = block_in_place(|| self.shop.pay(&id, &payment, &charge.cart)).unwrap();
        self.seen.insert(match payment {
            Payment::Keep if charge.is_refunded => "refunded first",
            Payment::Keep => "kept",
            Payment::Refund => "refunded by the shop",
        });
        // The shop empties the cart after each payment.
        let order = &mut self.orders[charge.order];
        order.revision += 1;
        block_in_place(|| self.shop.set_cart(&id, order.revision, &[])).unwrap();
        if payment == Payment::Refund {
            self.refund(number);
        }
    }

    async fn deliver_goods(&self, step: u32) {
        let operations = SKUS.map(|sku| json!({"sku": sku, "operation": "add", "quantity": 1}));
        let body = json!({"request_id": format!("delivery-{step}"), "operations": operations});
        self.client.post("/v1/operations", body).await.ok();
    }

    /// Ends the time of the matching orders. Each step has a time of its own, because that is a part of a request id.
    async fn expire(&mut self, orders: &str, step: u32) {
        let past = format!("2020-01-01 00:{:02}:{:02}.000", step / 60, step % 60);
        let timed = format!("WHERE order_id LIKE '{orders}' AND expires_at IS NOT NULL");
        self.backend
            .by_hand(&format!(
                "UPDATE stock_holds SET expires_at = '{past}' {timed}"
            ))
            .await;
        let expiry = HoldExpiry::new(self.backend.row_lock());
        while !self
            .backend
            .by_hand(&format!("SELECT id FROM stock_holds {timed}"))
            .await
            .is_empty()
        {
            expiry.pass().await.unwrap();
            self.seen.insert("expiry");
        }
    }

    /// The units of an order in this state, by SKU.
    async fn units(&self, id: usize, state: &str) -> BTreeMap<String, u64> {
        let order = self.client.get(&format!("/v1/orders/{id}")).await.body;
        let lines = order["lines"].as_array().into_iter().flatten();
        let units = lines.map(|line| {
            (
                line["sku"].as_str().unwrap().to_owned(),
                line[state].as_u64().unwrap(),
            )
        });
        units.filter(|(_, units)| *units > 0).collect()
    }

    async fn count(&self) {
        for id in 0..self.orders.len() {
            let charges = self.charges.iter();
            let kept = charges.filter(|charge| charge.order == id && !charge.is_refunded);
            let mut expected = BTreeMap::new();
            for (sku, quantity) in kept.flat_map(|charge| charge.cart.clone()) {
                *expected.entry(sku).or_default() += quantity;
            }
            assert_eq!(self.units(id, "reserved").await, expected, "order {id}");
        }
        let locked = self
            .backend
            .by_hand("SELECT SUM(locked_stock) FROM product_stocks");
        assert_eq!(locked.await, [Some(0)]);
    }
}
