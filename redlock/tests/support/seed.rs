//! The seed of random tests. `LOCK_SEED` sets it.

use std::sync::LazyLock;

use rand::SeedableRng as _;
use rand::rngs::StdRng;

/// Returns the seed of this process, and prints it for the output of a failed test.
pub(crate) fn seed() -> u64 {
    static SEED: LazyLock<u64> = LazyLock::new(|| match std::env::var("LOCK_SEED") {
        Ok(seed) => seed.parse().expect("LOCK_SEED is a whole number"),
        Err(_) => rand::random(),
    });
    println!("LOCK_SEED={} repeats the random choices", *SEED);
    *SEED
}

/// Returns a generator whose numbers follow from [`seed`].
pub(crate) fn seeded_rng() -> StdRng {
    StdRng::seed_from_u64(seed())
}
