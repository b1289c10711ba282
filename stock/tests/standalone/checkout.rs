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
use crate::support::checkout::{Checkout, Held, Payment, Refund};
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

const POSTAGE: u64 = 490;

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

/// Money that a customer has paid.
struct Charge {
    order: usize,
    /// The lines as they were paid.
    cart: Cart,
    /// The articles that the customer gets, after changes by phone.
    articles: Units,
    paid: u64,
    refunded: u64,
    /// 0 once it was refunded.
    postage: u64,
    /// The shop has accepted the payment.
    is_kept: bool,
}

impl Charge {
    fn is_refunded(&self) -> bool {
        self.refunded == self.paid
    }
}

/// Each has the index of a charge.
#[derive(Clone, Copy)]
enum Notice {
    Pending(usize),
    Paid(usize),
    Refunded(usize, Refund),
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
async fn each_order_ends_with_exactly_what_was_paid_and_not_refunded() {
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

/// The order has expired units that the payment has not taken, so `/extend` gets `hold_expired`.
#[tokio::test(flavor = "multi_thread")]
async fn a_pending_notice_after_the_payment_locks_nothing() {
    let mut day = Day::start(1).await;
    let cart = ["A", "B"].map(|sku| (sku.to_owned(), 1));
    block_in_place(|| day.shop.set_cart("0", 1, &cart)).unwrap();
    day.expire_cart(0).await;
    let payment = block_in_place(|| day.shop.pay("0", "pay-1", &cart[..1]));
    assert_eq!(payment.unwrap(), Payment::Keep);
    block_in_place(|| day.shop.pending("0", 2, &cart[..1])).unwrap();
    assert_eq!(day.units(0, "locked").await, Units::new());
}

/// Loses some requests, and the responses to some others. Some get a 500, before or after they are applied.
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

    /// A declined card needs no request, and the customer goes on. Some customers pay by bank transfer.
    async fn try_to_pay(&mut self, id: usize) {
        let order = &mut self.orders[id];
        let tab = usize::from(self.random.random_ratio(1, 5));
        if self.random.random_ratio(3, 4)
            && let Some(cart) = order.carts.iter().rev().nth(tab)
        {
            if self.charges.iter().any(|charge| charge.order == id) {
                self.seen.insert("paid twice");
            }
            order.is_closed = true;
            let number = self.charges.len();
            self.notices.push(Notice::Paid(number));
            self.charges.push(Charge {
                order: id,
                cart: cart.clone(),
                articles: cart.iter().cloned().collect(),
                paid: POSTAGE + PRICE * cart.iter().map(|line| line.1).sum::<u64>(),
                refunded: 0,
                postage: POSTAGE,
                is_kept: false,
            });
            // The first notice of a transfer comes at once, and a second one at any time.
            if self.random.random_ratio(1, 3) {
                self.notice_pending(number).await;
                self.notices.push(Notice::Pending(number));
            }
            // Some customers regret it at once, so the notice of the refund can come first.
            if self.random.random_ratio(1, 8) {
                self.refund_rest(number);
            }
        }
    }

    fn leave(&mut self, id: usize) {
        self.orders[id].is_closed = true;
        if self.random.random() {
            block_in_place(|| self.shop.cancel(&id.to_string())).unwrap();
        }
    }

    /// The provider refunds at most what is left of a payment.
    fn refund(&mut self, number: usize, cents: u64) {
        let charge = &mut self.charges[number];
        if !charge.is_refunded() && cents > 0 {
            charge.refunded += cents;
            let refund = Refund {
                paid: charge.paid,
                refunded: charge.refunded,
            };
            self.notices.push(Notice::Refunded(number, refund));
        }
    }

    fn refund_rest(&mut self, number: usize) {
        let charge = &self.charges[number];
        self.refund(number, charge.paid - charge.refunded);
    }

    fn refund_postage(&mut self, id: usize) {
        if let Some(number) = self.charges.iter().position(|it| it.order == id) {
            let postage = std::mem::take(&mut self.charges[number].postage);
            self.refund(number, postage);
            self.seen.insert("postage refunded");
        }
    }

    /// Takes a unit out of the latest paid order. The customer gets another article, or the money.
    fn change_by_phone(&mut self, step: u32) {
        let is_open = |it: &Charge| it.is_kept && !it.is_refunded();
        let Some(number) = self.charges.iter().rposition(is_open) else {
            return;
        };
        let charge = &mut self.charges[number];
        let has_units = |sku: &&str| charge.articles.get(*sku) > Some(&0);
        let Some(sku) = SKUS.into_iter().filter(has_units).choose(&mut self.random) else {
            return;
        };
        let count = self.random.random_range(0..=1);
        let others = SKUS.into_iter().sample(&mut self.random, count);
        let added = Cart::from_iter(others.into_iter().map(|sku| (sku.to_owned(), 1)));
        let id = charge.order.to_string();
        let held = block_in_place(|| self.shop.change(&id, step, &[(sku.to_owned(), 1)], &added));
        if held.unwrap() != Held::Yes {
            return;
        }
        *charge.articles.get_mut(sku).unwrap() -= 1;
        // The provider repeats its notice of the payment after the change.
        self.notices.push(Notice::Paid(number));
        if let [(other, _)] = &added[..] {
            *charge.articles.entry(other.clone()).or_default() += 1;
            self.seen.insert("article exchanged");
        } else {
            self.refund(number, PRICE);
            self.seen.insert("article refunded");
        }
    }

    async fn deliver_notice(&mut self) {
        let Some(index) = (0..self.notices.len()).choose(&mut self.random) else {
            return;
        };
        let notice = self.notices[index];
        if self.random.random_ratio(2, 3) {
            self.notices.swap_remove(index);
        }
        let (Notice::Pending(number) | Notice::Paid(number) | Notice::Refunded(number, _)) = notice;
        self.charges[number].cart.shuffle(&mut self.random);
        match notice {
            Notice::Pending(_) => self.notice_pending(number).await,
            Notice::Paid(_) => self.notice_payment(number),
            Notice::Refunded(_, refund) => {
                let charge = &self.charges[number];
                let id = charge.order.to_string();
                let payment = format!("pay-{number}");
                block_in_place(|| self.shop.refunded(&id, &payment, &charge.cart, refund)).unwrap();
            }
        }
    }

    /// The order must keep its units for longer than the time of a cart.
    async fn notice_pending(&mut self, number: usize) {
        let id = self.charges[number].order;
        let cart = self.charges[number].cart.clone();
        // Some notices come after the time of the cart.
        if self.random.random_ratio(1, 3) {
            self.expire_cart(id).await;
        }
        let before = self.units(id, "locked").await;
        let order = &mut self.orders[id];
        order.revision += 1;
        block_in_place(|| self.shop.pending(&id.to_string(), order.revision, &cart)).unwrap();
        if stocked(&cart).is_empty() {
            return;
        }
        self.expire_cart(id).await;
        let after = self.units(id, "locked").await;
        if !before.is_empty() {
            assert_eq!(after, before, "order {id}");
            self.seen.insert("pending in time");
        } else if !after.is_empty() {
            assert_eq!(after, stocked(&cart), "order {id}");
            assert_eq!(self.units(id, "reserved").await, Units::new(), "order {id}");
            self.seen.insert("pending after the expiry");
        }
    }

    fn notice_payment(&mut self, number: usize) {
        let charge = &mut self.charges[number];
        let id = charge.order.to_string();
        let payment = block_in_place(|| self.shop.pay(&id, &format!("pay-{number}"), &charge.cart));
        let payment = payment.unwrap();
        let is_changed = charge.articles != Units::from_iter(charge.cart.clone());
        self.seen.insert(match payment {
            Payment::Keep if stocked(&charge.cart).is_empty() => "only a gift card",
            Payment::Keep if charge.is_refunded() => "refunded first",
            Payment::Keep if is_changed => "kept after a change",
            Payment::Keep => "kept",
            Payment::Refund => "refunded by the shop",
        });
        // The shop empties the cart after each payment.
        let order = &mut self.orders[charge.order];
        order.revision += 1;
        block_in_place(|| self.shop.set_cart(&id, order.revision, &[])).unwrap();
        if payment == Payment::Keep {
            charge.is_kept = true;
            return;
        }
        assert!(!charge.is_kept, "a second notice has undone order {id}");
        assert!(
            !stocked(&charge.cart).is_empty(),
            "order {id} needs no stock"
        );
        self.refund_rest(number);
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

    /// Ends the time of the matching holds. Each call has a time of its own, because that is a part of a request id.
    async fn expire(&mut self, condition: &str) {
        self.expiries += 1;
        let (minutes, seconds) = (self.expiries / 60, self.expiries % 60);
        let past = format!("2020-01-01 00:{minutes:02}:{seconds:02}.000");
        let timed = format!("WHERE {condition} AND expires_at IS NOT NULL");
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
            .by_hand("SELECT SUM(locked_stock) FROM product_stocks");
        assert_eq!(locked.await, [Some(0)]);
    }
}
