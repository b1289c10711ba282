//! The crate's background thread. Connections and renewals run there, so they keep going while
//! callers block, and while `main` is about to return.

use std::cell::OnceCell;
use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::sync::mpsc;
use std::thread;

use tokio::runtime::{Builder, Handle};
use tokio::task::AbortHandle;

use crate::clock::Clock;
use crate::mutex::Mutex;

/// How many log lines may queue up while writing to the log is blocked.
const MAX_QUEUED_LOG_LINES: usize = 1024;

type LogLine = Box<dyn FnOnce() + Send>;

thread_local! {
    /// The channel to the thread that writes the log. It is only set on the background thread.
    static LOG_THREAD_SENDER: OnceCell<mpsc::SyncSender<LogLine>> = const { OnceCell::new() };
}

/// The runtime of the background thread, and the process that started it.
static RUNTIME: Mutex<Option<(u32, Handle)>> = Mutex::new(None);

/// Spawns `task` on the background thread. With tokio's clock, it is spawned on the caller's
/// runtime instead, because tests pause that clock. If no runtime is available, `task` is dropped.
pub(crate) fn spawn(
    clock: Clock,
    task: impl Future<Output = ()> + Send + 'static,
) -> Option<AbortHandle> {
    let log_error = |error: &io::Error| {
        tracing::error!(%error, "failed to start the background thread for lock connections");
    };
    let runtime = match clock {
        Clock::System => get_or_start_runtime().inspect_err(log_error).ok()?,
        Clock::Tokio { .. } => Handle::try_current().ok()?,
    };
    Some(runtime.spawn(task).abort_handle())
}

/// Runs `future`, which uses tokio's timers, under any executor.
///
/// NOTE: every public future must go through this function or through [`with_runtime_context`].
pub(crate) async fn with_timers<F: Future>(future: F) -> F::Output {
    let mut future = pin!(future);
    poll_fn(|cx| with_runtime_context(|| future.as_mut().poll(cx))).await
}

/// Calls `poll` in the caller's tokio runtime. If the caller has none, the background thread drives
/// the timers that `poll` creates.
pub(crate) fn with_runtime_context<T>(poll: impl FnOnce() -> T) -> T {
    // Use the caller's runtime if it has one. Check the task id first, because that is cheaper than
    // cloning the runtime's handle.
    if tokio::task::try_id().is_some() || Handle::try_current().is_ok() {
        return poll();
    }
    let runtime = get_or_start_runtime();
    let _entered = runtime.as_ref().map(Handle::enter);
    poll()
}

/// Runs `log` on a thread that is allowed to block, so that a full pipe behind the log cannot stop
/// leases from being renewed.
pub(crate) fn log_without_blocking(log: impl FnOnce() + Send + 'static) {
    match log_sender_if_background_thread() {
        // Drop the line if the logger's queue is full, because this thread must not block.
        Some(logger) => drop(logger.try_send(Box::new(log))),
        None => log(),
    }
}

/// Whether the caller runs on the background thread, and so must not wait for it.
pub(crate) fn is_background_thread() -> bool {
    log_sender_if_background_thread().is_some()
}

fn log_sender_if_background_thread() -> Option<mpsc::SyncSender<LogLine>> {
    // Use `try_with`, because a manager in another `thread_local!` may be dropped after
    // `LOG_THREAD_SENDER` is destroyed.
    LOG_THREAD_SENDER
        .try_with(|logger| logger.get().cloned())
        .ok()?
}

/// Returns the background thread's runtime, starting the thread on the first call. It is started
/// again after a fork, because the child process inherits no threads.
pub(crate) fn get_or_start_runtime() -> io::Result<Handle> {
    let process = std::process::id();
    let mut started = RUNTIME.lock();
    if let Some((_, handle)) = started.as_ref().filter(|(starter, _)| *starter == process) {
        return Ok(handle.clone());
    }
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let handle = runtime.handle().clone();
    let (logger, lines) = mpsc::sync_channel::<LogLine>(MAX_QUEUED_LOG_LINES);
    thread::Builder::new()
        .name("redlock-log".to_owned())
        .spawn(move || lines.into_iter().for_each(|line| line()))?;
    thread::Builder::new()
        .name("redlock".to_owned())
        .spawn(move || {
            LOG_THREAD_SENDER.with(|own| drop(own.set(logger)));
            runtime.block_on(std::future::pending::<()>());
        })?;
    *started = Some((process, handle.clone()));
    Ok(handle)
}
