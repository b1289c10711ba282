//! Waiting for a condition.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use testkit::{PATIENCE, eventually, eventually_within};

#[tokio::test]
async fn eventually_waits_until_the_condition_holds() {
    let looks = AtomicU32::new(0);
    eventually(async || looks.fetch_add(1, Ordering::Relaxed) == 3).await;
    assert_eq!(looks.load(Ordering::Relaxed), 4);
}

#[tokio::test]
#[should_panic(expected = "standalone/eventually.rs")]
async fn eventually_panics_on_timeout_with_the_location_of_its_caller() {
    let never = eventually_within(Duration::from_millis(20), || async { false });
    tokio::time::timeout(PATIENCE, never).await.unwrap();
}
