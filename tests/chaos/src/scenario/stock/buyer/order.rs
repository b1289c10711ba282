//! The life of an order: units are locked for a second, paid or not, and then shipped or released.

use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;

use crate::requests::Part;

/// How long an order may take to be paid, in seconds.
const TO_PAY: u64 = 1;

/// The next operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Lock,
    Pay,
    Ship,
    Refund,
}

/// An order.
#[derive(Debug, Clone)]
pub(super) struct Order {
    name: String,
    variant: u64,
    quantity: u64,
    step: Step,
}

impl Order {
    pub(super) fn new(id: &str, variant: u64, quantity: u64) -> Self {
        Self {
            name: format!("order-{id}"),
            variant,
            quantity,
            step: Step::Lock,
        }
    }

    /// The change for the present step.
    pub(super) fn step(&self) -> Part {
        let operation = match self.step {
            Step::Lock => "lock",
            Step::Pay => "reserve",
            Step::Ship => "deduct",
            Step::Refund => "release",
        };
        let expires_in = (self.step == Step::Lock).then_some(TO_PAY);
        Part {
            order: Some(self.name.clone()),
            expires_in,
            ..Part::new(self.variant, operation, self.quantity)
        }
    }

    /// The next step, if there is one. A third of the orders is never paid.
    pub(super) fn next(self, rng: &mut StdRng) -> Option<Self> {
        let step = match self.step {
            Step::Lock if rng.random_ratio(2, 3) => Step::Pay,
            // Most units are released again, so that there is something to order.
            Step::Pay => {
                if rng.random_ratio(1, 8) {
                    Step::Ship
                } else {
                    Step::Refund
                }
            }
            _ => return None,
        };
        Some(Self { step, ..self })
    }

    /// The pause before the step. For a payment it is about as long as the time limit.
    pub(super) fn pause(&self, rng: &mut StdRng) -> Duration {
        let most = if self.step == Step::Pay {
            TO_PAY * 1_500
        } else {
            100
        };
        Duration::from_millis(rng.random_range(0..most))
    }
}
