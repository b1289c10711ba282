//! The buyers of a flash sale, and its deliveries.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::time::sleep;

use super::Counter;
use super::retry::carry_through;
use crate::clock::now;
use crate::instance::{Line, Part, Question, WholeOrder};
use crate::record::{Record, Verdict};

/// The variant that is in every order.
pub(super) const HOT: u64 = 1;

/// How many buyers go on with a shop's other business during the sale.
pub(super) const SHOPS: u64 = 4;

/// Orders the hot variant at one instance, sometimes with another one, and pays every other order.
pub(super) async fn rush(
    buyer: u64,
    records: u64,
    seed: u64,
    counters: Arc<[Counter]>,
    record: Arc<Record>,
    over: Arc<AtomicBool>,
) {
    let mut rng = StdRng::seed_from_u64(seed.wrapping_mul(10_000).wrapping_add(buyer));
    let instance = usize::try_from(buyer).unwrap_or_default() % counters.len();
    for number in 0.. {
        if over.load(Ordering::Relaxed) {
            return;
        }
        let order = format!("{seed}-{buyer}-{number}");
        let mut lines = vec![line(HOT)];
        if rng.random_ratio(1, 4) {
            lines.push(line(rng.random_range(HOT + 1..=records)));
        }
        let verbs = [("lock", lines), ("reserve", Vec::new())];
        for (verb, lines) in verbs.into_iter().take(1 + number % 2) {
            let question = Question::Order(WholeOrder {
                id: format!("{order}-{verb}"),
                order: order.clone(),
                verb: verb.to_owned(),
                lines,
                expires_in: None,
            });
            let op = carry_through(buyer, question, &counters, instance, &mut rng).await;
            let is_done = matches!(
                op.told.as_ref().map(|told| &told.verdict),
                Some(Verdict::Done { .. })
            );
            record.takes(op);
            if !is_done {
                break;
            }
        }
        sleep(Duration::from_millis(rng.random_range(10..60))).await;
    }
}

/// Adds units of the hot variant, at this instance first.
pub(super) async fn deliver(
    units: u64,
    instance: usize,
    counters: Arc<[Counter]>,
    record: Arc<Record>,
) {
    let question = Question::Change {
        id: format!("delivery-{}", now()),
        parts: vec![Part::new(HOT, "add", units)],
    };
    let mut rng = StdRng::seed_from_u64(units);
    record.takes(carry_through(0, question, &counters, instance, &mut rng).await);
}

fn line(variant: u64) -> Line {
    Line {
        variant,
        warehouses: vec![0],
        quantity: 1,
        keep: 0,
    }
}
