//! The example's checkout meets an ordinary day. `CHECKOUT_SEED` sets another seed.

mod payments;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use rand::rngs::StdRng;
use rand::seq::IteratorRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;
use stock::internals::expiry::HoldExpiry;
use tokio::task::block_in_place;
use ureq::middleware::MiddlewareNext;

use self::payments::{Charge, Notice};
use crate::support::backends::Backend;
use crate::support::checkout::{Checkout, Held, Payment, reduced};
use crate::support::program::Service;
use crate::support::service::Client;

const STEPS: u32 = 700;

/// So few units that articles sell out, and late payments fail.
const STOCK: u64 = 9;

const SKUS: [&str; 3] = ["A", "B", "C"];

/// The service does not know this article.
const GIFT_CARD: &str = "GIFT-10";

/// The price of each article, in cents.
const PRICE: u64 = 1_000;

/// How many customers shop at a time.
const SHOPPERS: usize = 5;

type Cart = Vec<(String, u64)>;

/// Units by SKU.
type Units = BTreeMap<String, u64>;

/// An order, as the shop and its payment provider know it.
#[derive(Default)]
struct Order {
    revision: u32,
    /// The carts that were held. A customer can pay an older one in another tab.
    carts: Vec<Cart>,
    /// The customer has paid or left, so the cart changes no more.
    is_closed: bool,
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
    expiries: u32,
    seen: BTreeSet<&'static str>,
    _service: Service,
}

#[tokio::test(flavor = "multi_thread")]
async fn the_checkout_example_reserves_exactly_the_paid_and_unrefunded_units() {
    let seed = std::env::var("CHECKOUT_SEED").map_or(1, |seed| seed.parse().unwrap());
    let mut day = Day::start(seed).await;
    for step in 0..STEPS {
        day.step(step).await;
    }
    while !day.notices.is_empty() {
        day.deliver_notice().await;
    }
    day.expire("TRUE").await;
    day.count().await;
    let cases = [
        "article exchanged",
        "article refunded",
        "empty cart",
        "expiry",
        "kept",
        "kept after a change",
        "only a gift card",
        "paid twice",
        "pending after the expiry",
        "pending in time",
        "postage refunded",
        "refunded by the shop",
        "refunded first",
        "sold out",
    ];
    assert_eq!(Vec::from_iter(day.seen), cases);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_checkout_example_reduces_a_cart_to_one_that_can_be_held() {
    let day = Day::start(1).await;
    let cart_of = |lines: &[(&str, u64)]| -> Cart {
        let line = |&(sku, units): &(&str, u64)| (sku.to_owned(), units);
        lines.iter().map(line).collect()
    };
    let set = |order, revision, cart: &Cart| {
        block_in_place(|| day.shop.set_cart(order, revision, cart)).unwrap()
    };
    assert_eq!(set("1", 1, &cart_of(&[("C", STOCK)])), Held::Yes);
    let cart = cart_of(&[("C", 1), (GIFT_CARD, 1), ("B", 2), ("A", STOCK + 1)]);
    let only_left = cart_of(&[("A", STOCK), ("C", 0)]);
    let offer = reduced(&cart, &only_left);
    assert_eq!(set("0", 1, &cart), Held::OnlyLeft(only_left));
    assert_eq!(offer, cart_of(&[(GIFT_CARD, 1), ("B", 2), ("A", STOCK)]));
    assert_eq!(set("0", 2, &offer), Held::Yes);
}

/// The order has expired units that the payment has not taken, so `/extend` gets `hold_expired`.
#[tokio::test(flavor = "multi_thread")]
async fn the_checkout_example_locks_nothing_for_a_pending_notice_after_payment() {
    let mut day = Day::start(1).await;
    let cart = ["A", "B"].map(|sku| (sku.to_owned(), 1));
    block_in_place(|| day.shop.set_cart("0", 1, &cart)).unwrap();
    day.expire_cart(0).await;
    let payment = block_in_place(|| day.shop.pay("0", "pay-1", &cart[..1]));
    assert_eq!(payment.unwrap(), Payment::Keep);
    block_in_place(|| day.shop.pending("0", 2, &cart[..1])).unwrap();
    assert_eq!(day.units(0, "locked").await, Units::new());
}

/// Loses some requests, and the responses to some others. Some get a 500, before or after they are
/// applied.
fn lossy_agent(seed: u64) -> ureq::Agent {
    let random = Mutex::new(StdRng::seed_from_u64(seed));
    let network = move |request: ureq::http::Request<ureq::SendBody<'_>>,
                        next: MiddlewareNext<'_>| {
        let failure = || {
            let body = ureq::Body::builder().data(r#"{"code": "store_error"}"#);
            Ok(ureq::http::Response::builder().status(500).body(body)?)
        };
        match random.lock().unwrap().random_range(0..20) {
            0 => Err(ureq::Error::ConnectionFailed),
            1 => next.handle(request).and(Err(ureq::Error::ConnectionFailed)),
            2 => failure(),
            3 => next.handle(request).and_then(|_| failure()),
            _ => next.handle(request),
        }
    };
    Checkout::config()
        .proxy(None)
        .middleware(network)
        .build()
        .into()
}

/// The lines of a cart that the service counts.
fn stocked(cart: &Cart) -> Units {
    let lines = cart.iter().filter(|(sku, _)| sku != GIFT_CARD);
    lines.cloned().collect()
}

impl Day {
    async fn start(seed: u64) -> Self {
        let backend = Backend::sqlite().await;
        let service = Service::start(&[("DATABASE_URL", &backend.url)]).await;
        let client = Client::new(service.url());
        let records = SKUS.map(|sku| json!({"sku": sku, "stock": STOCK}));
        client
            .post("/v1/stocks", json!({"records": records}))
            .await
            .ok();
        Self {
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
            expiries: 0,
            seen: BTreeSet::new(),
            _service: service,
        }
    }

    async fn step(&mut self, step: u32) {
        while self.orders.iter().filter(|order| !order.is_closed).count() < SHOPPERS {
            self.orders.push(Order::default());
        }
        let shopping = (0..self.orders.len()).filter(|id| !self.orders[*id].is_closed);
        let id = shopping.choose(&mut self.random).unwrap();
        let recent = self.orders.len().saturating_sub(2 * SHOPPERS)..self.orders.len();
        let recent = self.random.random_range(recent);
        match self.random.random_range(0..25) {
            0..6 => self.change_cart(id).await,
            6..8 => self.try_to_pay(id).await,
            // The customer may have paid already, in another tab.
            8 => self.try_to_pay(recent).await,
            9..12 => self.expire_cart(recent).await,
            12 => {
                if let Some(charge) = self.charges.iter().position(|it| it.order == recent) {
                    self.refund_rest(charge);
                }
            }
            13 => self.leave(id),
            14 => self.deliver_goods(step).await,
            15 => self.refund_postage(recent),
            16 => self.change_by_phone(step),
            _ => self.deliver_notice().await,
        }
    }

    async fn change_cart(&mut self, id: usize) {
        let size = self.random.random_range(0..=SKUS.len());
        let skus = SKUS.into_iter().sample(&mut self.random, size);
        let mut cart = Cart::from_iter(
            skus.into_iter()
                .map(|sku| (sku.to_owned(), self.random.random_range(1..=3))),
        );
        if self.random.random_ratio(1, 3) {
            cart.push((GIFT_CARD.to_owned(), 1));
        }
        let before = self.units(id, "locked").await;
        let order = &mut self.orders[id];
        order.revision += 1;
        let held = block_in_place(|| self.shop.set_cart(&id.to_string(), order.revision, &cart));
        let expected = match held.unwrap() {
            Held::Yes => stocked(&cart),
            Held::OnlyLeft(only_left) => {
                for (sku, available) in only_left {
                    assert!(cart.iter().any(|line| line.0 == sku && available < line.1));
                }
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

    fn leave(&mut self, id: usize) {
        self.orders[id].is_closed = true;
        if self.random.random() {
            block_in_place(|| self.shop.cancel(&id.to_string())).unwrap();
        }
    }

    async fn deliver_goods(&self, step: u32) {
        let operations = SKUS.map(|sku| json!({"sku": sku, "operation": "add", "quantity": 1}));
        let body = json!({"request_id": format!("delivery-{step}"), "operations": operations});
        self.client.post("/v1/operations", body).await.ok();
    }

    /// Lets an hour pass for an order.
    async fn expire_cart(&mut self, id: usize) {
        let due = format!("order_id = '{id}' AND expires_at < datetime('now', '+1 hour')");
        self.expire(&due).await;
    }

    /// Ends the time of the matching holds. Each call has a time of its own, because that is a part
    /// of a request id.
    async fn expire(&mut self, condition: &str) {
        self.expiries += 1;
        let (minutes, seconds) = (self.expiries / 60, self.expiries % 60);
        let past = format!("2020-01-01 00:{minutes:02}:{seconds:02}.000");
        let timed = format!("WHERE {condition} AND expires_at IS NOT NULL");
        self.backend
            .run_sql(&format!(
                "UPDATE stock_holds SET expires_at = '{past}' {timed}"
            ))
            .await;
        let expiry = HoldExpiry::new(self.backend.row_lock());
        while !self
            .backend
            .run_sql(&format!("SELECT id FROM stock_holds {timed}"))
            .await
            .is_empty()
        {
            expiry.pass().await.unwrap();
            self.seen.insert("expiry");
        }
    }

    /// The units of an order in this state, by SKU.
    async fn units(&self, id: usize, state: &str) -> Units {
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
            let kept = charges.filter(|charge| charge.order == id && !charge.is_refunded());
            let mut expected = Units::new();
            let mut cents_for_stock = 0;
            for charge in kept {
                let mut articles = charge.articles.clone();
                let gift_cards = articles.remove(GIFT_CARD).unwrap_or(0);
                cents_for_stock +=
                    charge.paid - charge.refunded - charge.postage - PRICE * gift_cards;
                for (sku, quantity) in articles.into_iter().filter(|line| line.1 > 0) {
                    *expected.entry(sku).or_default() += quantity;
                }
            }
            let reserved = self.units(id, "reserved").await;
            assert_eq!(reserved, expected, "order {id}");
            assert_eq!(
                PRICE * reserved.values().sum::<u64>(),
                cents_for_stock,
                "order {id}"
            );
        }
        let locked = self
            .backend
            .run_sql("SELECT SUM(locked_stock) FROM product_stocks");
        assert_eq!(locked.await, [Some(0)]);
    }
}
