//! Blocks signals, and reads them.

use nix::sys::signal::Signal;

#[cfg(target_os = "linux")]
pub(super) use self::linux::Inbox;
#[cfg(not(target_os = "linux"))]
pub(super) use self::portable::Inbox;

/// The signals that a terminal sends to a whole process group. SIGHUP is not listed, because the
/// terminal may send it to just one process.
const TERMINAL_SIGNALS: [Signal; 5] = [
    Signal::SIGINT,
    Signal::SIGQUIT,
    Signal::SIGTSTP,
    Signal::SIGTTIN,
    Signal::SIGTTOU,
];

/// Reads signals with `signalfd`, which reports who sent each one.
#[cfg(target_os = "linux")]
mod linux {
    use std::io;
    use std::os::fd::AsFd as _;

    use nix::sys::signal::{SigSet, Signal};
    use nix::sys::signalfd::{SfdFlags, SignalFd};
    use tokio::io::Interest;
    use tokio::net::UnixStream;

    use super::TERMINAL_SIGNALS;
    use crate::run::signals::ReceivedSignal;

    pub(in crate::run::signals) struct Inbox {
        file: SignalFd,
        /// A duplicate of `file`, for waiting until it is readable. Safe Rust can register it with
        /// tokio only as a socket or a pipe.
        readiness: UnixStream,
    }

    impl Inbox {
        pub(in crate::run::signals) fn new(signals: SigSet) -> io::Result<Self> {
            signals.thread_block()?;
            let flags = SfdFlags::SFD_NONBLOCK | SfdFlags::SFD_CLOEXEC;
            let file = SignalFd::with_flags(&signals, flags)?;
            let readiness = UnixStream::from_std(file.as_fd().try_clone_to_owned()?.into())?;
            Ok(Self { file, readiness })
        }

        pub(in crate::run::signals) async fn next(&mut self) -> ReceivedSignal {
            // Wait until a signal can be read. `readable` fails only if the runtime has shut down.
            while self.readiness.readable().await.is_ok() {
                let read = || read(&self.file).ok_or_else(|| io::ErrorKind::WouldBlock.into());
                if let Ok(received) = self.readiness.try_io(Interest::READABLE, read) {
                    return received;
                }
            }
            std::future::pending().await
        }

        pub(in crate::run::signals) fn try_next(&mut self) -> Option<ReceivedSignal> {
            read(&self.file)
        }
    }

    fn read(file: &SignalFd) -> Option<ReceivedSignal> {
        let info = file.read_signal().ok()??;
        let signal = Signal::try_from(i32::try_from(info.ssi_signo).ok()?).ok()?;
        let is_from_kernel = info.ssi_code == nix::libc::SI_KERNEL;
        Some(ReceivedSignal {
            signal,
            is_from_terminal: is_from_kernel && TERMINAL_SIGNALS.contains(&signal),
        })
    }
}

/// Reads signals with `sigwait`, which does not report the sender. While we are in the foreground,
/// we assume that it was the terminal.
#[cfg(any(test, not(target_os = "linux")))]
#[cfg_attr(target_os = "linux", expect(dead_code, reason = "only compiled here"))]
mod portable {
    use std::io;

    use nix::sys::signal::SigSet;
    use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

    use super::TERMINAL_SIGNALS;
    use crate::run::signals::ReceivedSignal;
    use crate::run::terminal::Terminal;

    pub(in crate::run::signals) struct Inbox(UnboundedReceiver<ReceivedSignal>);

    impl Inbox {
        pub(in crate::run::signals) fn new(signals: SigSet) -> io::Result<Self> {
            signals.thread_block()?;
            let (sender, receiver) = unbounded_channel();
            let terminal = Terminal::open();
            std::thread::Builder::new().spawn(move || {
                while let Ok(signal) = signals.wait() {
                    let _ = sender.send(ReceivedSignal {
                        signal,
                        is_from_terminal: TERMINAL_SIGNALS.contains(&signal)
                            && terminal.is_in_foreground(),
                    });
                }
            })?;
            Ok(Self(receiver))
        }

        pub(in crate::run::signals) async fn next(&mut self) -> ReceivedSignal {
            match self.0.recv().await {
                Some(received) => received,
                None => std::future::pending().await,
            }
        }

        pub(in crate::run::signals) fn try_next(&mut self) -> Option<ReceivedSignal> {
            self.0.try_recv().ok()
        }
    }
}
