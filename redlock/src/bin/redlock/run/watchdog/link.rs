//! The messages between `redlock` and its watchdog: lines of JSON over a pair of sockets.

use std::ffi::OsString;
use std::io;
use std::marker::PhantomData;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::net::UnixStream;

use crate::run::process_tree::Reach;
use crate::status::Exit;

/// A message from `redlock` to the watchdog. Signals are sent as their numbers.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Order {
    /// The first message, which carries the command. If the command were in the watchdog's
    /// arguments instead, `pkill -f COMMAND` would kill both `redlock` and the watchdog.
    Prepare(Vec<OsString>),
    /// Let the job run until this moment, and then kill it. The first such message starts the job.
    KillAt(Moment),
    /// Send a signal to the job.
    Signal(i32, Reach),
    /// Send a stop signal to the job, and then force any process that is still running to stop.
    Suspend(i32, Reach),
    /// Exit, and leave the job's background processes alone.
    Leave,
}

/// A message from the watchdog to `redlock`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) enum Report {
    /// The command has started.
    Started { command: i32, has_own_group: bool },
    /// Starting the command failed with this `errno`.
    Refused(i32),
    /// This signal has stopped the command.
    Stopped(i32),
    /// [`Order::Suspend`] has been applied.
    Suspended,
    /// The command has ended.
    Ended(Exit),
    /// The watchdog lacks permission to signal the job's process with this pid.
    Forbidden(i32),
    /// The deadline has passed, and the watchdog is killing the job. `forbidden` is a process that
    /// it lacks permission to kill.
    Killing { forbidden: Option<i32> },
    /// No process of the job is left.
    Gone,
}

/// A point in time that means the same to both processes, however late a message is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Moment(Duration);

impl Moment {
    pub(crate) fn now() -> Self {
        // Use a clock that keeps running while the computer is suspended, because the lease keeps
        // expiring then.
        let clock = cfg_select! {
            target_os = "linux" => ClockId::Boottime,
            _ => ClockId::Monotonic,
        };
        Self(Duration::try_from(clock_gettime(clock)).unwrap_or_default())
    }

    pub(crate) fn after(self, delay: Duration) -> Self {
        Self(self.0.saturating_add(delay))
    }

    /// Returns the time since `earlier`. Zero if that is later.
    pub(crate) fn since(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}

/// One end of the link.
pub(super) struct Link<Sent, Received> {
    lines: Lines<BufReader<UnixStream>>,
    messages: PhantomData<(Sent, Received)>,
}

impl<Sent: Serialize, Received: DeserializeOwned> Link<Sent, Received> {
    pub(super) fn new(socket: std::os::unix::net::UnixStream) -> io::Result<Self> {
        socket.set_nonblocking(true)?;
        Ok(Self {
            lines: BufReader::new(UnixStream::from_std(socket)?).lines(),
            messages: PhantomData,
        })
    }

    /// Sends a message. Errors are ignored, because [`receive`](Self::receive) reports it if the
    /// other process is gone.
    pub(super) async fn send(&mut self, message: &Sent) {
        if let Ok(line) = serde_json::to_string(message) {
            let socket = self.lines.get_mut();
            let _ = socket.write_all(format!("{line}\n").as_bytes()).await;
        }
    }

    /// Waits for the next message. `None` if the other process is gone.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe: no message is lost.
    pub(super) async fn receive(&mut self) -> Option<Received> {
        let line = self.lines.next_line().await.ok()??;
        serde_json::from_str(&line).ok()
    }

    /// Whether another message has arrived together with the last one.
    pub(super) fn has_buffered_message(&mut self) -> bool {
        self.lines.get_ref().buffer().contains(&b'\n')
    }
}
