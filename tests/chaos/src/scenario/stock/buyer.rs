//! A buyer. If it gets no answer, it repeats the request with the same id, at any instance.

mod order;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::time::sleep;

use self::order::Order;
use super::retry::carry_through;
use super::{Counter, StockStage, Work};
use crate::record::{Op, Record, Verdict};
use crate::requests::{Part, Question};

/// The operations of an order's life, in their relative frequency.
const OPERATIONS: [&str; 12] = [
    "lock", "lock", "lock", "lock", "lock", "unlock", "reserve", "reserve", "release", "deduct",
    "add", "add",
];

/// A buyer.
pub(super) struct Buyer {
    number: u64,
    work: Work,
    records: u64,
    /// Whether the instances have resident records, and so no cache.
    is_resident: bool,
    /// The instance that it always tries first, if there is one.
    favourite: Option<usize>,
    counters: Arc<[Counter]>,
    record: Arc<Record>,
    over: Arc<AtomicBool>,
    rng: StdRng,
    /// Its present order, if the scenario has orders.
    order: Option<Order>,
    asked: u64,
    seed: u64,
}

impl Buyer {
    pub(super) fn new(
        number: u64,
        stage: &StockStage,
        seed: u64,
        counters: Arc<[Counter]>,
        record: Arc<Record>,
        over: Arc<AtomicBool>,
    ) -> Self {
        let rng = StdRng::seed_from_u64(seed.wrapping_mul(10_000).wrapping_add(number));
        let instance = usize::try_from(number).unwrap_or_default() % counters.len();
        Self {
            number,
            work: stage.work,
            records: stage.records,
            is_resident: stage.levels.is_some(),
            favourite: (number < stage.loyal_buyers).then_some(instance),
            counters,
            record,
            over,
            rng,
            order: None,
            asked: 0,
            seed,
        }
    }

    pub(super) async fn rush(mut self) {
        while !self.over.load(Ordering::Relaxed) {
            let asked = self.choose();
            let any = self.rng.random_range(0..self.counters.len());
            let first = self.favourite.unwrap_or(any);
            let op = carry_through(self.number, asked, &self.counters, first, &mut self.rng).await;
            if self.work == Work::Orders {
                self.goes_on(&op).await;
            }
            self.record.takes(op);
            sleep(Duration::from_millis(self.rng.random_range(0..6))).await;
        }
    }

    fn choose(&mut self) -> Question {
        self.asked += 1;
        let id = format!("{}-{}-{}", self.seed, self.number, self.asked);
        if self.work == Work::Lock {
            return Question::Change {
                id,
                parts: vec![Part::new(1, "lock", 1)],
            };
        }
        let variant = self.rng.random_range(1..=self.records);
        if self.work == Work::Orders {
            let order = self
                .order
                .get_or_insert_with(|| Order::new(&id, variant, self.rng.random_range(1..=3)));
            return Question::Change {
                id,
                parts: vec![order.step()],
            };
        }
        match self.rng.random_range(0..10) {
            0 if self.work == Work::Everything && self.is_resident => Question::Read { variant },
            0 if matches!(self.work, Work::Everything | Work::Checkouts) => {
                Question::List { variant }
            }
            1 if self.records > 1 => {
                let other = variant % self.records + 1;
                let quantity = self.rng.random_range(1..=3);
                Question::Change {
                    id,
                    parts: vec![
                        Part::new(variant, "lock", quantity),
                        Part::new(other, "lock", 1),
                    ],
                }
            }
            _ => {
                let operation = OPERATIONS[self.rng.random_range(0..OPERATIONS.len())];
                let quantity = self.rng.random_range(1..=3);
                Question::Change {
                    id,
                    parts: vec![Part::new(variant, operation, quantity)],
                }
            }
        }
    }

    /// Chooses the next step of the order, and waits. Some orders are paid in time, some too late
    /// or never.
    async fn goes_on(&mut self, op: &Op) {
        let is_done = matches!(op.verdict(), Verdict::Done { .. });
        let order = self.order.take().filter(|_| is_done);
        self.order = order.and_then(|order| order.next(&mut self.rng));
        if let Some(order) = &self.order {
            sleep(order.pause(&mut self.rng)).await;
        }
    }
}
