//! One clock for all processes: nanoseconds since the start of the machine, including suspension.
//! Leases use the same clock, and no fault changes it.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustix::time::{ClockId, clock_gettime};

/// A moment in nanoseconds. All processes use the same clock.
pub(crate) type Nanos = u64;

/// Now.
pub(crate) fn now() -> Nanos {
    let time = clock_gettime(ClockId::Boottime);
    let (seconds, nanos) = (
        u64::try_from(time.tv_sec).unwrap_or(0),
        u64::try_from(time.tv_nsec).unwrap_or(0),
    );
    seconds * 1_000_000_000 + nanos
}

/// A past moment in microseconds since 1970, as the database's clock showed it.
pub(crate) fn unix_micros(moment: Nanos) -> i64 {
    let then = SystemTime::now() - Duration::from_nanos(now().saturating_sub(moment));
    let since_epoch = then.duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since_epoch.as_micros()).unwrap_or(i64::MAX)
}

/// A duration in nanoseconds.
pub(crate) fn nanos(length: Duration) -> Nanos {
    u64::try_from(length.as_nanos()).unwrap_or(Nanos::MAX)
}

/// Seconds from one moment to a later one.
pub(crate) fn seconds(from: Nanos, to: Nanos) -> f64 {
    Duration::from_nanos(to.saturating_sub(from)).as_secs_f64()
}
