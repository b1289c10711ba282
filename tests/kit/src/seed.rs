//! The seed of random tests. `TEST_SEED` sets it.

use std::sync::LazyLock;

use rand::SeedableRng as _;
use rand::rngs::StdRng;

/// Returns the seed of this process, and prints it for the output of a failed test.
///
/// # Panics
///
/// If `TEST_SEED` is not a whole number.
#[must_use]
pub fn seed() -> u64 {
    static SEED: LazyLock<u64> = LazyLock::new(|| match std::env::var("TEST_SEED") {
        Ok(seed) => seed.parse().expect("TEST_SEED is a whole number"),
        Err(_) => rand::random(),
    });
    println!("TEST_SEED={} repeats the random choices", *SEED);
    *SEED
}

/// Returns a generator whose numbers follow from [`seed`].
#[must_use]
pub fn seeded_rng() -> StdRng {
    StdRng::seed_from_u64(seed())
}
