//! A customer of a shop with the checkout of `stock/docs/orders.md`: set the cart, pay, and cancel.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::IteratorRandom as _;
use rand::{RngExt, SeedableRng};
use tokio::time::{Instant, sleep};

use self::Event::{
    CalledOff, CartChanged, CartEmptied, Paid, PaidAgain, PaymentPending, SecondNotice, Waits,
};
use super::retry::carry_through;
use super::{Counter, StockStage};
use crate::record::{Op, Record, Verdict};
use crate::requests::{Call, Cart, Checkout, Levels, Part, Question};

/// How many of a scenario's buyers are customers. Each begins with another of the [`LIVES`].
pub(super) const CUSTOMERS: u64 = LIVES.len() as u64;

/// The seconds of a cart that expires during the round.
const SHORT: u32 = 1;

/// The seconds of a cart that outlasts the round.
const LONG: u32 = 900;

/// The units of each variant that are delivered when a cart lacks stock.
const DELIVERY: u64 = 5;

/// What happens to an order.
#[derive(Debug, Clone, Copy)]
enum Event {
    /// The customer chooses a cart, which is held for so many seconds.
    CartChanged(u32),
    CartEmptied,
    /// The customer does nothing until about the time at which a short cart is unlocked.
    Waits,
    PaymentPending,
    Paid,
    /// The notice of the payment arrives again.
    SecondNotice,
    /// The customer pays the order a second time.
    PaidAgain,
    CalledOff,
}

/// The events of an order.
const LIVES: [&[Event]; 8] = [
    &[CartChanged(LONG), CartChanged(LONG), Paid, SecondNotice],
    &[CartChanged(SHORT)],
    &[CartChanged(LONG), Paid, PaidAgain, CalledOff],
    &[CartChanged(SHORT), Waits, Paid, SecondNotice],
    &[CartChanged(LONG), CalledOff, Paid],
    &[CartChanged(LONG), CartChanged(SHORT)],
    &[CartChanged(SHORT), PaymentPending, Paid, CalledOff],
    &[CartChanged(SHORT), CartChanged(LONG), CartEmptied],
];

/// An order, as the shop stores it.
#[derive(Default)]
struct Order {
    name: String,
    revision: u32,
    cart: Cart,
    /// The response to its payment.
    paid: Vec<Levels>,
    is_cancelled: bool,
}

/// A customer, who has one order at a time.
pub(super) struct Customer {
    number: u64,
    variants: u64,
    counters: Arc<[Counter]>,
    record: Arc<Record>,
    over: Arc<AtomicBool>,
    rng: StdRng,
    seed: u64,
    order: Order,
}

impl Customer {
    pub(super) fn new(
        number: u64,
        stage: &StockStage,
        seed: u64,
        counters: Arc<[Counter]>,
        record: Arc<Record>,
        over: Arc<AtomicBool>,
    ) -> Self {
        Self {
            number,
            variants: stage.records,
            counters,
            record,
            over,
            rng: StdRng::seed_from_u64(seed.wrapping_mul(10_000).wrapping_add(number)),
            seed,
            order: Order::default(),
        }
    }

    pub(super) async fn rush(mut self) {
        let first = usize::try_from(self.number).unwrap_or_default();
        for (count, life) in LIVES.into_iter().cycle().skip(first).enumerate() {
            self.order = Order {
                name: format!("{}-{}-{count}", self.seed, self.number),
                ..Order::default()
            };
            for &event in life {
                // Finish the first order in any case, so that a round on a slow machine has every
                // kind of call.
                if count > 0 && self.is_over() {
                    return;
                }
                if !self.handle(event).await {
                    break;
                }
            }
        }
    }

    /// Makes the calls for an event. Returns whether the order goes on.
    ///
    /// NOTE: an order must end at an unknown outcome. The invariant relies on one call of an order
    /// at a time.
    async fn handle(&mut self, event: Event) -> bool {
        match event {
            CartChanged(seconds) => self.change_cart(seconds).await,
            CartEmptied => is_done(&self.call(Call::EmptyCart).await),
            Waits => self.wait().await,
            PaymentPending => is_done(&self.call(Call::Extend { seconds: LONG }).await),
            Paid => self.pay().await,
            SecondNotice => self.pay_again("first", None).await,
            PaidAgain => self.pay_again("second", Some("request_conflict")).await,
            CalledOff => is_done(&self.call(Call::Cancel).await),
        }
    }

    /// Sets a new cart. If the cart lacks stock, books a delivery and tries again, because other
    /// buyers keep the records sold out.
    async fn change_cart(&mut self, seconds: u32) -> bool {
        let lines = self.rng.random_range(1..=2);
        let variants = (1..=self.variants).sample(&mut self.rng, lines);
        let line = |variant| (variant, self.rng.random_range(1..=3));
        let cart: Cart = variants.into_iter().map(line).collect();
        self.order.cart = cart.clone();
        loop {
            let cart = cart.clone();
            match self.call(Call::SetCart { cart, seconds }).await {
                Verdict::Refused { .. } if !self.is_over() => self.deliver().await,
                verdict => return is_done(&verdict),
            }
        }
    }

    async fn deliver(&mut self) {
        let add = |variant: &u64| Part::new(*variant, "add", DELIVERY);
        let question = Question::Change {
            id: format!("{}-delivery-{}", self.order.name, self.order.revision),
            parts: self.order.cart.keys().map(add).collect(),
        };
        let op = self.send(question).await;
        self.record.takes(op);
    }

    async fn wait(&mut self) -> bool {
        // The service looks for expired holds once a second.
        let pause = Duration::from_secs(SHORT.into()).mul_f64(self.rng.random_range(1.0..2.5));
        let until = Instant::now() + pause;
        while Instant::now() < until && !self.is_over() {
            sleep(Duration::from_millis(50)).await;
        }
        true
    }

    async fn pay(&mut self) -> bool {
        match self.call(self.payment("first")).await {
            Verdict::Done { records } => {
                self.order.paid = records;
                true
            }
            Verdict::Refused { .. } if !self.order.is_cancelled => {
                self.call(Call::Cancel).await;
                false
            }
            _ => false,
        }
    }

    /// Sends another payment under the id of the first. It must get this rejection, or else the
    /// first response.
    ///
    /// The request is not recorded, so any log entry of it counts against the first payment.
    async fn pay_again(&mut self, reference: &str, rejection: Option<&str>) -> bool {
        let question = self.question(self.payment(reference));
        let op = self.send(question).await;
        let expected = match rejection {
            Some(code) => Verdict::Refused { code: code.into() },
            None => Verdict::Done {
                records: self.order.paid.clone(),
            },
        };
        let verdict = op.verdict();
        if *verdict != expected && *verdict != Verdict::Unknown {
            self.record.broke(format!(
                "the {reference} payment of the paid order {} got {verdict:?}, and not {expected:?}",
                self.order.name
            ));
        }
        *verdict == expected
    }

    fn payment(&self, reference: &str) -> Call {
        Call::Pay {
            cart: self.order.cart.clone(),
            reference: reference.to_owned(),
        }
    }

    /// Sends a call of the order, and records it.
    async fn call(&mut self, call: Call) -> Verdict {
        self.order.is_cancelled |= call == Call::Cancel;
        let question = self.question(call);
        let op = self.send(question).await;
        let verdict = op.verdict().clone();
        self.record.takes(op);
        verdict
    }

    /// Gives a call the request id that the manual advises.
    fn question(&mut self, call: Call) -> Question {
        self.order.revision += 1;
        let Order { name, revision, .. } = &self.order;
        let id = match call {
            Call::SetCart { .. } | Call::EmptyCart => format!("{name}-cart-{revision}"),
            Call::Extend { .. } => format!("{name}-extend-{revision}"),
            Call::Pay { .. } => format!("{name}-paid"),
            Call::Cancel => format!("{name}-cancel"),
        };
        let order = name.clone();
        Question::Checkout(Checkout { id, order, call })
    }

    async fn send(&mut self, question: Question) -> Op {
        let first = self.rng.random_range(0..self.counters.len());
        carry_through(self.number, question, &self.counters, first, &mut self.rng).await
    }

    fn is_over(&self) -> bool {
        self.over.load(Ordering::Relaxed)
    }
}

fn is_done(verdict: &Verdict) -> bool {
    matches!(verdict, Verdict::Done { .. })
}
