//! The signals that `redlock run` receives.
//!
//! We block the signals and read them, instead of installing handlers. That way they keep their
//! default action, so this process can stop or die from the same signal as the job.

mod inbox;

use std::collections::VecDeque;
use std::process::{Command, Stdio};

use nix::sys::signal::{SigSet, Signal, raise};
use nix::unistd::{getpgrp, getsid};
use rustix::process::{Resource, Rlimit, setrlimit};

use self::inbox::Inbox;
use crate::output::FatalError;
use crate::run::terminal::{Terminal, send_to_own_group};

/// The signals that `redlock run` handles. Any other signal that terminates a process has the same
/// effect as SIGKILL.
const HANDLED_SIGNALS: [Signal; 11] = [
    Signal::SIGHUP,
    Signal::SIGINT,
    Signal::SIGQUIT,
    Signal::SIGTERM,
    Signal::SIGALRM,
    Signal::SIGUSR1,
    Signal::SIGUSR2,
    Signal::SIGTSTP,
    Signal::SIGTTIN,
    Signal::SIGTTOU,
    Signal::SIGCONT,
];

/// What a signal asks of the job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SignalIntent {
    End,
    /// SIGUSR1 or SIGUSR2, whose meaning is up to the command.
    Custom,
    Stop,
    Continue,
}

impl SignalIntent {
    pub(crate) fn of(signal: Signal) -> Self {
        match signal {
            Signal::SIGUSR1 | Signal::SIGUSR2 => Self::Custom,
            Signal::SIGTSTP | Signal::SIGTTIN | Signal::SIGTTOU => Self::Stop,
            Signal::SIGCONT => Self::Continue,
            _ => Self::End,
        }
    }

    fn terminates_by_default(self) -> bool {
        matches!(self, Self::End | Self::Custom)
    }
}

/// A signal that has arrived.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReceivedSignal {
    pub(crate) signal: Signal,
    /// Whether the signal came from the terminal, in which case the whole process group received
    /// it.
    pub(crate) is_from_terminal: bool,
}

/// The signals that this process handles.
pub(crate) struct Signals {
    inbox: Inbox,
    /// Signals that were read from the inbox but not handled yet.
    taken: VecDeque<ReceivedSignal>,
    /// Whether a terminating signal has already been returned to a caller.
    was_asked_to_end: bool,
}

impl Signals {
    /// Starts handling signals.
    // NOTE: call this before starting any thread. It blocks the signals in this thread, and only
    // threads that start later inherit that.
    pub(crate) fn listen() -> Result<Self, FatalError> {
        // Do not handle signals that this process ignored at its start, so that `nohup` and the
        // background jobs of a script work as usual.
        let ignored = ignored_signals();
        let handled = HANDLED_SIGNALS
            .into_iter()
            .filter(|signal| !ignored.contains(*signal));
        let inbox = Inbox::new(handled.collect()).map_err(|error| {
            FatalError::system_call_failed("failed to set up signal handling", &error)
        })?;
        Ok(Self {
            inbox,
            taken: VecDeque::new(),
            was_asked_to_end: false,
        })
    }

    /// Waits for the next signal.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe: no signal is lost.
    pub(crate) async fn next(&mut self) -> ReceivedSignal {
        let received = match self.taken.pop_front() {
            Some(received) => received,
            None => self.inbox.next().await,
        };
        self.was_asked_to_end |= SignalIntent::of(received.signal).terminates_by_default();
        received
    }

    /// Waits for a terminating signal. Returns immediately if one has already been received.
    pub(crate) async fn wait_until_asked_to_end(&mut self) {
        if !self.was_asked_to_end {
            self.next_terminating().await;
        }
    }

    /// Waits for the next terminating signal. Meanwhile, other signals stop and continue this
    /// process as usual.
    pub(crate) async fn next_terminating(&mut self) -> Signal {
        loop {
            let signal = self.next().await.signal;
            match SignalIntent::of(signal) {
                SignalIntent::End | SignalIntent::Custom => return signal,
                SignalIntent::Stop => self.suspend_own_process(signal),
                SignalIntent::Continue => {}
            }
        }
    }

    /// Returns the terminating signals that have already arrived, without waiting.
    pub(crate) fn drain_terminating(&mut self) -> Vec<ReceivedSignal> {
        self.drain_inbox();
        let is_ending =
            |received: &ReceivedSignal| SignalIntent::of(received.signal).terminates_by_default();
        let ending: Vec<_> = self.taken.iter().copied().filter(is_ending).collect();
        self.taken.retain(|received| !is_ending(received));
        self.was_asked_to_end |= !ending.is_empty();
        ending
    }

    /// Stops this process in response to `signal`, unless SIGCONT has arrived since. Returns once
    /// the process is continued.
    // NOTE: a SIGCONT between the check and the stop is lost, as in any program that handles
    // SIGTSTP. A second Ctrl-Z and `fg` repair that.
    pub(crate) fn suspend_own_process(&mut self, signal: Signal) {
        let has_terminal = Terminal::open().exists();
        self.drain_inbox();
        if self
            .taken
            .iter()
            .any(|received| received.signal == Signal::SIGCONT)
        {
            return;
        }
        self.taken
            .retain(|received| SignalIntent::of(received.signal) != SignalIntent::Stop);
        if !has_terminal {
            // Stop with SIGSTOP instead of `signal`, because without a terminal the kernel may
            // ignore SIGTSTP, SIGTTIN and SIGTTOU.
            raise_with_default_action(Signal::SIGSTOP);
        } else if group_leads_session() {
            // Continue the process group instead of stopping. The kernel normally ignores stop
            // signals for a group that has no parent elsewhere in the session. Here our watchdog
            // process is such a parent, so the command may have stopped.
            send_to_own_group(Signal::SIGCONT);
        } else {
            raise_with_default_action(signal);
        }
    }

    fn drain_inbox(&mut self) {
        self.taken
            .extend(std::iter::from_fn(|| self.inbox.try_next()));
    }
}

/// Stops this process and the rest of its group together. Returns once the process is continued.
// NOTE: do not read our copy of the signal and stop later. The shell may answer the stop of a
// calling script with SIGCONT, which cancels only a signal that is still pending. On systems other
// than Linux the inbox may take the copy all the same, and `Signals::suspend_own_process` then does
// the rest.
pub(crate) fn stop_own_group(signal: Signal) {
    if !group_leads_session() {
        send_to_own_group(signal);
        deliver_pending(signal);
    }
}

/// Whether our process group leads its session, as under `ssh -t`. No shell could then continue it
/// after a stop.
fn group_leads_session() -> bool {
    getsid(None) == Ok(getpgrp())
}

/// Terminates this process with `signal`. This returns only if we are the first process of a
/// container, which is immune to the signal.
pub(crate) fn die_by_signal(signal: Signal) {
    // Disable core dumps before dying. A dump would contain the nodes' passwords, and might
    // overwrite the command's own dump.
    let nothing = Rlimit {
        current: Some(0),
        maximum: Some(0),
    };
    let _ = setrlimit(Resource::Core, nothing);
    #[cfg(target_os = "linux")]
    let _ = nix::sys::prctl::set_dumpable(false);
    raise_with_default_action(signal);
}

fn raise_with_default_action(signal: Signal) {
    // Ignore the error, because the call fails only for a signal that does not exist.
    let _ = raise(signal);
    deliver_pending(signal);
}

/// Lets `signal` take its default action, if it is pending.
fn deliver_pending(signal: Signal) {
    let _ = SigSet::from(signal).thread_unblock();
    let _ = SigSet::from(signal).thread_block();
}

/// Returns which of the handled signals this process is set to ignore.
fn ignored_signals() -> SigSet {
    read_ignored_from_proc()
        .or_else(probe_ignored_with_shell)
        .unwrap_or_else(SigSet::empty)
}

fn read_ignored_from_proc() -> Option<SigSet> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let mask = status
        .lines()
        .find_map(|line| line.strip_prefix("SigIgn:"))?;
    let mask = u128::from_str_radix(mask.trim(), 16).ok()?;
    let is_ignored = |signal: &Signal| mask & (1 << (*signal as i32 - 1)) != 0;
    Some(HANDLED_SIGNALS.into_iter().filter(is_ignored).collect())
}

/// Finds the ignored signals by running a shell, because calling `sigaction` would need unsafe
/// code. A shell cannot trap a signal that it inherits as ignored (POSIX, `trap`).
fn probe_ignored_with_shell() -> Option<SigSet> {
    let script = r#"for n; do trap "echo $n" "$n"; kill "-$n" $$; done"#;
    let numbers = HANDLED_SIGNALS.map(|signal| (signal as i32).to_string());
    let output = Command::new("/bin/sh")
        .args(["-c", script, "sh"])
        .args(numbers)
        .env_clear()
        .stdin(Stdio::null())
        .output()
        .ok()
        .filter(|output| output.status.success())?;
    let trapped = String::from_utf8_lossy(&output.stdout);
    let is_ignored = |signal: &Signal| !trapped.lines().any(|n| n.parse() == Ok(*signal as i32));
    Some(HANDLED_SIGNALS.into_iter().filter(is_ignored).collect())
}
