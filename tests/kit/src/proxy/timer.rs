//! A timer for delays of less than a millisecond. The timers of tokio have steps of a millisecond.

use std::io;
use std::time::Instant;

#[cfg(target_os = "linux")]
use tokio::{io::AsyncReadExt as _, net::unix::pipe};

/// The timer of one direction of a connection. It opens its file descriptor at the first delay.
#[derive(Default)]
pub(super) struct Timer {
    /// A timer descriptor is read like a pipe: it returns the number of expiries.
    #[cfg(target_os = "linux")]
    descriptor: Option<pipe::Receiver>,
}

impl Timer {
    #[cfg(target_os = "linux")]
    pub(super) async fn sleep_until(&mut self, due: Instant) -> io::Result<()> {
        use rustix::time::{
            Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create,
            timerfd_settime,
        };

        let left = due.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Ok(());
        }
        let descriptor = match &mut self.descriptor {
            Some(descriptor) => descriptor,
            none => {
                let flags = TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC;
                let timer = timerfd_create(TimerfdClockId::Monotonic, flags)?;
                none.insert(pipe::Receiver::from_owned_fd_unchecked(timer)?)
            }
        };
        let once = Itimerspec {
            it_interval: Timespec::default(),
            it_value: Timespec::try_from(left).map_err(io::Error::other)?,
        };
        timerfd_settime(&*descriptor, TimerfdTimerFlags::empty(), &once)?;
        descriptor.read_u64().await.map(drop)
    }

    /// Other systems have no timer descriptors, so a delay can be a millisecond too long.
    #[cfg(not(target_os = "linux"))]
    pub(super) async fn sleep_until(&mut self, due: Instant) -> io::Result<()> {
        if due > Instant::now() {
            tokio::time::sleep_until(due.into()).await;
        }
        Ok(())
    }
}
