//! The clock that measures leases. It is monotonic and keeps running while the computer is
//! suspended, because a lease must expire even if a laptop's lid is closed. On Linux and macOS, the
//! standard library's `Instant` stops during a suspend.

use std::cell::RefCell;
use std::sync::OnceLock;
use std::time::{Duration, Instant, SystemTime};

use tokio::runtime::Handle;

/// A point in time. Only the difference between two moments is meaningful.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Moment(Duration);

impl Moment {
    /// Returns the time elapsed since `earlier`, or zero if `earlier` is actually later.
    pub(crate) fn since(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }

    pub(crate) fn after(self, delay: Duration) -> Self {
        Self(self.0.saturating_add(delay))
    }
}

/// A source of moments and of the time of day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Clock {
    /// `CLOCK_BOOTTIME` on Linux, `CLOCK_MONOTONIC` on any other Unix, and `Instant` on Windows.
    System,
    /// Tokio's clock, which tests can pause. Tasks that use it run in the caller's runtime.
    Tokio {
        /// Unix time of moment zero.
        epoch: Duration,
        /// How many milliseconds the time of day is ahead, in a simulation.
        error: i64,
    },
}

impl Clock {
    /// Returns tokio's clock. Its time of day is the real one at the first call in this runtime.
    pub(crate) fn tokio() -> Self {
        thread_local!(static EPOCH: SharedEpoch = SharedEpoch::default());
        EPOCH.with(|epoch| epoch.clock(unix_time()))
    }

    /// Returns tokio's clock, with the same time of day at the first call in every runtime.
    pub(crate) fn tokio_with_fixed_epoch() -> Self {
        thread_local!(static EPOCH: SharedEpoch = SharedEpoch::default());
        EPOCH.with(|epoch| epoch.clock(Duration::from_secs(1_700_000_000)))
    }

    /// Returns tokio's clock with its time of day set `millis` ahead. The system clock is returned
    /// unchanged.
    pub(crate) fn skewed_by_millis(self, millis: i64) -> Self {
        match self {
            Self::System => self,
            Self::Tokio { epoch, .. } => Self::Tokio {
                epoch,
                error: millis,
            },
        }
    }

    pub(crate) fn now(self) -> Moment {
        match self {
            Self::System => Moment(boot_time()),
            Self::Tokio { .. } => Moment(tokio_time()),
        }
    }

    /// Returns the microseconds since 1970 by the wall clock, which may jump.
    pub(crate) fn unix_micros(self) -> u64 {
        let (time, error) = match self {
            Self::System => (unix_time(), 0),
            Self::Tokio { epoch, error } => (epoch + tokio_time(), error),
        };
        let micros = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        micros.saturating_add_signed(error.saturating_mul(1_000))
    }
}

/// The epoch of the clocks in one runtime. If each had its own, a manager that is built after an
/// hour on a paused clock would be an hour behind the others, and so would its tokens.
#[derive(Default)]
struct SharedEpoch(RefCell<Option<(Handle, Duration)>>);

impl SharedEpoch {
    /// Returns a clock with the epoch of this runtime. The first one starts at `time_of_day`.
    fn clock(&self, time_of_day: Duration) -> Clock {
        let mut known = self.0.borrow_mut();
        let epoch = match &*known {
            Some((runtime, epoch)) if shows_current_time(runtime) => *epoch,
            _ => time_of_day.saturating_sub(tokio_time()),
        };
        *known = Handle::try_current().ok().map(|runtime| (runtime, epoch));
        Clock::Tokio { epoch, error: 0 }
    }
}

/// Whether `runtime` shows the same time as the caller's. That tells paused runtimes apart, which
/// have no id before tokio 1.49.
fn shows_current_time(runtime: &Handle) -> bool {
    let before = tokio_time();
    let shown = {
        let _entered = runtime.enter();
        tokio_time()
    };
    (before..=tokio_time()).contains(&shown)
}

fn tokio_time() -> Duration {
    tokio::time::Instant::now()
        .into_std()
        .saturating_duration_since(anchor_instant())
}

fn unix_time() -> Duration {
    SystemTime::now()
        .duration_since(SystemTime::UNIX_EPOCH)
        .unwrap_or_default()
}

/// Returns an instant earlier than any that a test can see. A paused clock starts at the real time
/// of its creation, so an anchor taken at the moment of first use could be later than another
/// runtime's clock.
fn anchor_instant() -> Instant {
    static ANCHOR: OnceLock<Instant> = OnceLock::new();
    *ANCHOR.get_or_init(|| {
        // Go back a day, or less if that fails: Windows has no instants before its start.
        let (now, day) = (Instant::now(), Duration::from_hours(24));
        let earlier = (0..16).find_map(|halvings| now.checked_sub(day / (1 << halvings)));
        earlier.unwrap_or(now)
    })
}

fn boot_time() -> Duration {
    cfg_select! {
        unix => {
            use rustix::time::{ClockId, clock_gettime};

            let clock = cfg_select! {
                target_os = "linux" => ClockId::Boottime,
                // On macOS, this clock keeps running during sleep: see `clock_gettime(3)`.
                _ => ClockId::Monotonic,
            };
            let now = clock_gettime(clock);
            Duration::new(
                u64::try_from(now.tv_sec).unwrap_or_default(),
                u32::try_from(now.tv_nsec).unwrap_or_default(),
            )
        }
        // On Windows, `Instant` reads the performance counter, which keeps running during sleep.
        _ => Instant::now().saturating_duration_since(anchor_instant()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_system_clock_moves_forward() {
        let first = Clock::System.now();
        while Clock::System.now() == first {}
        assert!(Clock::System.now() > first);
    }

    #[tokio::test(start_paused = true)]
    async fn the_tokio_lease_clock_follows_tokios_paused_time() {
        let clock = Clock::tokio();
        let (first, day) = (clock.now(), clock.unix_micros());
        tokio::time::advance(Duration::from_secs(3)).await;
        assert_eq!(clock.now().since(first), Duration::from_secs(3));
        assert_eq!(first.since(clock.now()), Duration::ZERO);
        assert_eq!(clock.unix_micros() - day, 3_000_000);
    }
}
