//! The interface of every rung: taking a lock on one server, and releasing it.

use std::time::Duration;

use super::client::{Client, Phase};

/// A way to lock a key.
pub(crate) trait Lock: Copy + Send + Sync + 'static {
    /// Tries once. Returns the value of the lock, or `None` if another client holds it.
    fn try_acquire(
        self,
        client: &mut Client,
        key: &str,
        ttl: Duration,
    ) -> impl Future<Output = anyhow::Result<Option<String>>> + Send;

    /// Releases a lock that [`try_acquire`](Self::try_acquire) has taken.
    fn unlock(
        self,
        client: &mut Client,
        key: &str,
        value: &str,
    ) -> impl Future<Output = anyhow::Result<()>> + Send;
}

/// Tries once to take the lock, starting the client's `Acquire` phase.
pub(crate) async fn acquire(
    lock: impl Lock,
    client: &mut Client,
    key: &str,
    ttl: Duration,
) -> anyhow::Result<Option<String>> {
    client.enter(Phase::Acquire);
    lock.try_acquire(client, key, ttl).await
}

/// Releases the lock, starting the client's `Release` phase.
pub(crate) async fn release(
    lock: impl Lock,
    client: &mut Client,
    key: &str,
    value: &str,
) -> anyhow::Result<()> {
    client.enter(Phase::Release);
    lock.unlock(client, key, value).await
}

/// Returns a unique value that identifies the lock's owner.
pub(crate) fn random_owner() -> String {
    format!("{:032x}", rand::random::<u128>())
}

/// Whole milliseconds, as Redis takes them.
pub(crate) fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
