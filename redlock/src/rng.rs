//! Random numbers that a simulation can replay.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use rand::rngs::{StdRng, SysRng};
use rand::{RngExt, SeedableRng, TryRng};

use crate::mutex::Mutex;

thread_local! {
    /// Used instead of `rand::rng()`, which panics if a guard in a `thread_local!` is dropped after
    /// the generator.
    static THREAD_RNG: Rc<RefCell<StdRng>> = seeded_by_system();
}

/// A source of randomness for owner values and pauses.
pub(crate) enum Rng {
    /// Draws owner values from the operating system, so that a process and its fork get different
    /// ones. Pauses come from the thread's generator.
    System,
    /// One generator for the manager, seeded by a test.
    Seeded(Box<Mutex<StdRng>>),
}

impl Rng {
    /// Creates a reproducible generator whose output depends only on `seed`.
    pub(crate) fn seeded(seed: u64) -> Self {
        Self::Seeded(Box::new(Mutex::new(StdRng::seed_from_u64(seed))))
    }

    /// Returns 20 random bytes, which make an attempt's value unique.
    pub(crate) fn lock_value_bytes(&self) -> [u8; 20] {
        let mut bytes = [0; 20];
        // Fall back to the thread's generator if the system's generator fails. That is good enough,
        // because the system has seeded it.
        if !matches!(self, Self::System) || SysRng.try_fill_bytes(&mut bytes).is_err() {
            self.with_generator(|rng| rng.fill_bytes(&mut bytes));
        }
        bytes
    }

    /// Returns a random duration between `min` and `max`, inclusive.
    pub(crate) fn duration_between(&self, min: Duration, max: Duration) -> Duration {
        self.with_generator(|rng| rng.random_range(min..=max))
    }

    pub(crate) fn with_generator<T>(&self, draw: impl FnOnce(&mut dyn rand::Rng) -> T) -> T {
        match self {
            Self::System => {
                let thread_rng = THREAD_RNG.try_with(Rc::clone);
                let rng = thread_rng.unwrap_or_else(|_| seeded_by_system());
                draw(&mut *rng.borrow_mut())
            }
            Self::Seeded(rng) => draw(&mut *rng.lock()),
        }
    }
}

fn seeded_by_system() -> Rc<RefCell<StdRng>> {
    let rng = StdRng::try_from_rng(&mut SysRng).unwrap_or_else(|_| rand::make_rng());
    Rc::new(RefCell::new(rng))
}
