//! Waits for a condition. Tests use it instead of a fixed sleep.

use std::panic::Location;
use std::time::{Duration, Instant};

/// The time limit for a wait that only a bug can exhaust. It costs nothing when the test passes.
///
/// The limit proves nothing about speed. If a timer could also end the wait, such as the ttl of a
/// key, the test must set that timer to a much longer time.
pub const PATIENCE: Duration = Duration::from_mins(1);

/// The pause between two checks. It is too short to slow a test down.
const PAUSE: Duration = Duration::from_millis(5);

/// Polls `condition` until it holds.
///
/// # Panics
///
/// If it does not hold within [`PATIENCE`]; the message names the caller's line.
#[track_caller]
pub fn eventually<C, F>(condition: C) -> impl Future<Output = ()>
where
    C: FnMut() -> F,
    F: Future<Output = bool>,
{
    eventually_within(PATIENCE, condition)
}

/// Polls `condition` like [`eventually`], for a wait that can take longer than [`PATIENCE`], or
/// whose limit is an assertion.
///
/// # Panics
///
/// If it does not hold within the given time; the message names the caller's line.
#[track_caller]
pub fn eventually_within<C, F>(within: Duration, mut condition: C) -> impl Future<Output = ()>
where
    C: FnMut() -> F,
    F: Future<Output = bool>,
{
    let caller = Location::caller();
    async move {
        let started = Instant::now();
        while !condition().await {
            assert!(
                started.elapsed() < within,
                "the condition at {caller} did not come true within {within:?}"
            );
            tokio::time::sleep(PAUSE).await;
        }
    }
}
