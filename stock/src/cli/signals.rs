//! Listens for shutdown signals.

use std::io;

/// Receives the shutdown signals that arrive after it is created.
#[derive(Debug)]
pub(crate) struct Signals {
    #[cfg(unix)]
    interrupt: tokio::signal::unix::Signal,
    #[cfg(unix)]
    terminate: tokio::signal::unix::Signal,
    /// `None` if SIGHUP was ignored at startup, or once any signal has arrived.
    #[cfg(unix)]
    hangup: Option<tokio::signal::unix::Signal>,
    #[cfg(windows)]
    interrupt: tokio::signal::windows::CtrlC,
}

/// Runs a step that is safe to cancel, and cancels it if a signal arrives.
pub(super) async fn unless_interrupted<T>(
    signals: &mut Signals,
    step: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    tokio::select! {
        biased;
        _ = signals.next() => anyhow::bail!("interrupted"),
        result = step => result,
    }
}

#[cfg(unix)]
impl Signals {
    pub(crate) fn listen() -> io::Result<Self> {
        use tokio::signal::unix::{SignalKind, signal};
        let hangup = hangup_would_kill().then(|| signal(SignalKind::hangup()));
        Ok(Self {
            hangup: hangup.transpose()?,
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
        })
    }

    /// Waits for the next signal, and returns whether the service should drain first. That is true
    /// for SIGTERM and SIGHUP, which process managers send, but not for Ctrl-C, because a person
    /// does not want to wait for `STOCK_DRAIN`.
    ///
    /// SIGHUP counts only as the first signal. A closed terminal can send it twice, and systemd can
    /// send it right after SIGTERM. Neither must cut the shutdown short.
    pub(crate) async fn next(&mut self) -> bool {
        use futures_util::future::OptionFuture;
        let hangup = OptionFuture::from(self.hangup.as_mut().map(|hangup| hangup.recv()));
        let needs_drain = tokio::select! {
            biased;
            _ = self.interrupt.recv() => false,
            _ = self.terminate.recv() => true,
            Some(_) = hangup => true,
        };
        // Stop listening for SIGHUP. Its handler stays installed, so a later SIGHUP does not
        // interrupt the shutdown.
        self.hangup = None;
        needs_drain
    }
}

/// Returns `false` if SIGHUP is ignored, as it is under `nohup`, or if we cannot tell. Only Linux
/// lets us find out without unsafe code.
#[cfg(unix)]
fn hangup_would_kill() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = ignored.and_then(|mask| u128::from_str_radix(mask.trim(), 16).ok());
    // Test the lowest bit of the mask, because SIGHUP is signal 1.
    ignored.is_some_and(|mask| mask & 1 == 0)
}

#[cfg(windows)]
impl Signals {
    pub(crate) fn listen() -> io::Result<Self> {
        let interrupt = tokio::signal::windows::ctrl_c()?;
        Ok(Self { interrupt })
    }

    /// Waits for Ctrl-C.
    pub(crate) async fn next(&mut self) -> bool {
        self.interrupt.recv().await;
        false
    }
}
