//! Repeats a request under its id, at any instance, until its outcome is known.

use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;
use tokio::time::{Instant, sleep};

use super::Counter;
use crate::clock::now;
use crate::record::{Asked, Op, TEMPORARY_ERRORS, Told, Verdict};
use crate::requests::{Outcome, Question};

/// How long a buyer waits for one answer.
const PATIENCE: Duration = Duration::from_secs(6);

/// How long a buyer repeats a request without an answer.
const PERSISTENCE: Duration = Duration::from_secs(20);

/// Repeats a request until there is a definite answer, or no use in asking. It goes to the counter
/// `first` first.
///
/// A checkout also retries after a temporary error, as the manual advises. Other buyers take that
/// error as a rejection, so that the invariants check that it has changed nothing.
pub(super) async fn carry_through(
    buyer: u64,
    question: Question,
    counters: &[Counter],
    first: usize,
    rng: &mut StdRng,
) -> Op {
    let at = now();
    let until = Instant::now() + PERSISTENCE;
    let (mut attempts, mut counter) = (0, first);
    let is_checkout = matches!(question, Question::Checkout(_));
    let is_temporary = |code: &str| TEMPORARY_ERRORS.contains(&code);
    // An attempt without a response may still wait in the queue of a paused instance.
    let mut is_in_doubt = false;
    let verdict = loop {
        attempts += 1;
        match counters[counter].ask(question.clone(), PATIENCE).await {
            Ok(Outcome::Done { records }) => break Verdict::Done { records },
            Ok(Outcome::Refused { code })
                if is_temporary(&code) && (is_checkout || is_in_doubt) => {}
            Ok(Outcome::Refused { .. }) if is_in_doubt => break Verdict::Unknown,
            Ok(Outcome::Refused { code }) => break Verdict::Refused { code },
            Ok(Outcome::Unknown { .. }) | Err(_) => is_in_doubt = true,
        }
        if Instant::now() > until {
            break Verdict::Unknown;
        }
        sleep(Duration::from_millis(rng.random_range(20..150))).await;
        counter = rng.random_range(0..counters.len());
    };
    let asked = match question {
        Question::Change { id, parts } => Asked::Change { id, parts },
        Question::Order(order) => Asked::Order(order),
        Question::Checkout(checkout) => Asked::Checkout(checkout),
        Question::Read { .. } | Question::List { .. } => Asked::Read,
    };
    Op {
        buyer,
        asked,
        at,
        attempts,
        told: Some(Told { at: now(), verdict }),
    }
}
