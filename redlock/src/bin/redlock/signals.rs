//! Signals that this process receives, and forwards to its child.

use std::io;
use std::task::Poll;

use rustix::process::Signal;
use tokio::signal::unix::{self, SignalKind};

use crate::output::Failure;

/// End a process that waits for its lock. Forwarded once the command runs.
const ENDING: [Signal; 4] = [Signal::HUP, Signal::INT, Signal::QUIT, Signal::TERM];
/// Have a meaning for the command alone.
const FOR_THE_CHILD: [Signal; 2] = [Signal::USR1, Signal::USR2];
/// Stop and continue. In the foreground the terminal sends them to the whole group, so they are not forwarded.
const JOB_CONTROL: [Signal; 2] = [Signal::TSTP, Signal::CONT];

/// The signals that this process handles.
pub(crate) struct Signals {
    streams: Vec<(Signal, unix::Signal)>,
}

impl Signals {
    /// Handles the signals that end a process.
    pub(crate) fn ending() -> Result<Self, Failure> {
        let mut signals = Self {
            streams: Vec::new(),
        };
        signals.listen(&ENDING)?;
        Ok(signals)
    }

    /// Handles more signals, which only the command understands.
    pub(crate) fn pass_on_more(&mut self, in_foreground: bool) -> Result<(), Failure> {
        self.listen(&FOR_THE_CHILD)?;
        if in_foreground {
            Ok(())
        } else {
            self.listen(&JOB_CONTROL)
        }
    }

    /// Waits for the next signal.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe: no signal is lost.
    pub(crate) async fn next(&mut self) -> Signal {
        std::future::poll_fn(|context| {
            let arrived = self.streams.iter_mut().find_map(|(signal, stream)| {
                // A stream ends with its runtime, and we end before that.
                stream.poll_recv(context).is_ready().then_some(*signal)
            });
            arrived.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    fn listen(&mut self, signals: &[Signal]) -> Result<(), Failure> {
        let ignored = ignored();
        // Signals that were ignored at our start (`nohup`, background jobs of a script) must stay ignored in the child.
        // The child inherits that only if we do not listen.
        for signal in signals
            .iter()
            .filter(|signal| ignored & (1 << (signal.as_raw() - 1)) == 0)
        {
            let stream = unix::signal(SignalKind::from_raw(signal.as_raw()));
            let stream = stream
                .map_err(|error| Failure::system("signal handlers cannot be installed", &error))?;
            self.streams.push((*signal, stream));
        }
        Ok(())
    }
}

/// Returns the signals that were ignored at the start of this process, as a bit mask. Zero if unknown.
fn ignored() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok())
        .unwrap_or(0)
}

/// Whether this process is in the foreground of a terminal, which sends Ctrl-C to the whole process group.
pub(crate) fn in_foreground() -> bool {
    let foreground = || -> io::Result<_> {
        Ok(rustix::termios::tcgetpgrp(std::fs::File::open(
            "/dev/tty",
        )?)?)
    };
    foreground().is_ok_and(|group| group == rustix::process::getpgrp())
}

/// Whether the terminal has sent `signal` to the child already.
pub(crate) fn sent_by_terminal(signal: Signal, in_foreground: bool) -> bool {
    in_foreground && (signal == Signal::INT || signal == Signal::QUIT)
}
