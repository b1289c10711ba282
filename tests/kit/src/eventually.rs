//! Waits for a condition. Tests use it instead of a fixed sleep.

use std::panic::Location;
use std::time::{Duration, Instant};

/// The pause between two checks. It is too short to slow a test down.
const PAUSE: Duration = Duration::from_millis(5);

/// Polls `condition` until it holds.
///
/// # Panics
///
/// If it does not hold within the given time; the message names the caller's line.
#[track_caller]
pub fn eventually<C, F>(within: Duration, mut condition: C) -> impl Future<Output = ()>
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
