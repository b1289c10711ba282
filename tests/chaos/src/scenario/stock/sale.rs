//! The buyers of a flash sale, and its deliveries.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::IteratorRandom as _;
use rand::{RngExt, SeedableRng};
use tokio::time::sleep;

use super::Counter;
use super::retry::carry_through;
use crate::clock::now;
use crate::record::{Record, Verdict};
use crate::requests::{Line, Part, Question, WholeOrder};

/// The variant that is in most orders, and sells out.
const HOT: u64 = 1;

/// The number of variants.
pub(crate) const RECORDS: u64 = 8;

/// How many buyers go on with a shop's other business during the sale.
pub(super) const SHOPS: u64 = 4;

/// Orders mixed baskets at one instance. Pays two of three orders, with their lines or without, and
/// refunds those that lack the hot variant, so that the others never sell out.
pub(super) async fn rush(
    buyer: u64,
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
        let has_hot = rng.random_ratio(2, 3);
        let others = rng.random_range(usize::from(!has_hot)..=2);
        let others = (HOT + 1..=RECORDS).sample(&mut rng, others);
        let variants = others.into_iter().chain(has_hot.then_some(HOT));
        let lines: Vec<_> = variants.map(line).collect();
        let mut verbs = vec![("lock", lines.clone())];
        match number % 3 {
            0 => verbs.push(("reserve", lines)),
            1 => verbs.push(("reserve", Vec::new())),
            _ => {}
        }
        if !has_hot {
            let undo = if verbs.len() > 1 { "release" } else { "unlock" };
            verbs.push((undo, Vec::new()));
        }
        for (verb, lines) in verbs {
            let question = Question::Order(WholeOrder {
                id: format!("{order}-{verb}"),
                order: order.clone(),
                verb: verb.to_owned(),
                lines,
                expires_in: None,
            });
            let op = carry_through(buyer, question, &counters, instance, &mut rng).await;
            let is_done = matches!(op.verdict(), Verdict::Done { .. });
            record.takes(op);
            if !is_done {
                break;
            }
        }
        sleep(Duration::from_millis(rng.random_range(10..60))).await;
    }
}

/// Adds units of each variant, at this instance first.
pub(super) async fn deliver(
    units: u64,
    instance: usize,
    counters: Arc<[Counter]>,
    record: Arc<Record>,
) {
    let question = Question::Change {
        id: format!("delivery-{}", now()),
        parts: Vec::from_iter((HOT..=RECORDS).map(|variant| Part::new(variant, "add", units))),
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
