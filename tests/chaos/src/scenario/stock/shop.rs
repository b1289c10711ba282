//! A shop that moves whole orders and writes units off. It sends each request to two instances at
//! once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::twins::Twins;
use super::{Counter, StockStage};
use crate::record::Record;
use crate::requests::{Key, Line, Part, Question, WholeOrder};

/// The number of warehouses that have each variant.
pub(super) const WAREHOUSES: u64 = 2;

/// How long an order may take to be paid, in seconds.
const TO_PAY: u64 = 1;

/// How long an order may take to be extended, in seconds. The extension shortens its time.
const TO_EXTEND: u64 = 600;

/// What happens to an order after its lock. The last one is never paid.
const LIVES: [&[&str]; 6] = [
    &["extend", "reserve", "release"],
    &["reserve", "deduct"],
    &["extend", "unlock"],
    &["reserve", "release"],
    &["unlock"],
    &[],
];

/// A shop.
pub(super) struct Shop {
    number: u64,
    variants: u64,
    twins: Twins,
    /// Requests of which a twin may still wait for its answer.
    unfinished: JoinSet<()>,
    rng: StdRng,
    asked: u64,
    seed: u64,
}

impl Shop {
    pub(super) fn new(
        number: u64,
        stage: &StockStage,
        seed: u64,
        counters: Arc<[Counter]>,
        record: Arc<Record>,
    ) -> Self {
        Self {
            number,
            variants: stage.records,
            twins: Twins {
                buyer: number,
                is_resident: stage.levels.is_some(),
                counters,
                record,
            },
            unfinished: JoinSet::new(),
            rng: StdRng::seed_from_u64(seed.wrapping_mul(10_000).wrapping_add(number)),
            asked: 0,
            seed,
        }
    }

    pub(super) async fn rush(mut self, over: Arc<AtomicBool>) {
        // The shops begin at different places, so that a short run has every kind of request.
        for round in self.number.. {
            if over.load(Ordering::Relaxed) {
                break;
            }
            self.sell(LIVES[usize::try_from(round).unwrap_or_default() % LIVES.len()])
                .await;
            let (id, parts) = (self.next_id(), self.goods());
            self.send_twice(Question::Change { id, parts }).await;
            sleep(Duration::from_millis(self.rng.random_range(0..100))).await;
        }
        self.unfinished.join_all().await;
    }

    /// Takes an order through its life, until a step fails.
    async fn sell(&mut self, life: &[&str]) {
        let order = format!("order-{}", self.next_id());
        for &verb in ["lock"].iter().chain(life) {
            let question = Question::Order(WholeOrder {
                id: self.next_id(),
                order: order.clone(),
                verb: verb.to_owned(),
                lines: if verb == "lock" {
                    self.lines()
                } else {
                    Vec::new()
                },
                expires_in: match verb {
                    "lock" if life.contains(&"extend") => Some(TO_EXTEND),
                    "lock" | "extend" => Some(TO_PAY),
                    _ => None,
                },
            });
            if !self.send_twice(question).await {
                return;
            }
            // Some steps come just when the holds expire.
            let most = if self.rng.random_ratio(1, 6) {
                TO_PAY * 2_000
            } else {
                50
            };
            sleep(Duration::from_millis(self.rng.random_range(0..most))).await;
        }
    }

    /// Every fourth shop changes single records, which need leases. The others go on while a dead
    /// instance has one.
    fn records_at_once(&self) -> usize {
        if self.number % 4 == 3 { 1 } else { 2 }
    }

    fn lines(&mut self) -> Vec<Line> {
        let first = self.rng.random_range(1..=self.variants);
        let (warehouses, keep) = match self.rng.random_range(0..4) {
            0 => (vec![0, 1], 5),
            1 => (vec![1, 0], 0),
            warehouse => (vec![warehouse % WAREHOUSES], 0),
        };
        let variants = [first, first % self.variants + 1]
            .into_iter()
            .take(self.records_at_once());
        let line = |variant| Line {
            variant,
            warehouses: warehouses.clone(),
            quantity: self.rng.random_range(1..=3),
            keep,
        };
        variants.map(line).collect()
    }

    /// A write-off, a delivery, or a transfer to the other warehouse.
    fn goods(&mut self) -> Vec<Part> {
        let variant = self.rng.random_range(1..=self.variants);
        let from = self.rng.random_range(0..WAREHOUSES);
        let operations = match self.rng.random_range(0..4) {
            0 => ["remove", "remove"],
            1 => ["remove", "add"],
            _ => ["add", "add"],
        };
        let part = |(operation, warehouse)| Part {
            key: Key { variant, warehouse },
            ..Part::new(variant, operation, 1)
        };
        let parts = operations.into_iter().zip([from, (from + 1) % WAREHOUSES]);
        parts.take(self.records_at_once()).map(part).collect()
    }

    fn next_id(&mut self) -> String {
        self.asked += 1;
        format!("{}-{}-{}", self.seed, self.number, self.asked)
    }

    /// Sends a request to two instances. Returns whether it was carried out, as soon as that is
    /// known. So the slower twin may arrive after later requests of its order.
    async fn send_twice(&mut self, question: Question) -> bool {
        let (done, is_done) = oneshot::channel();
        let twins = self.twins.clone();
        self.unfinished
            .spawn(twins.send(question, self.rng.random(), done));
        is_done.await.is_ok()
    }
}
