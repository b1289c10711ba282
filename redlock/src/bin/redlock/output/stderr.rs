//! Writes to standard error. `run` does this on a separate thread, so that a full pipe or a paused
//! terminal cannot keep a lock held, delay a job or block a signal.

use std::io::{self, Write as _};
use std::sync::OnceLock;
use std::sync::mpsc::{SyncSender, sync_channel};

use tokio::sync::oneshot;

/// How many lines may queue up while standard error is blocked. Further lines are dropped.
const MAX_QUEUED_LINES: usize = 1024;

static WRITER_THREAD: OnceLock<SyncSender<WriterMessage>> = OnceLock::new();

enum WriterMessage {
    Line(String),
    /// The writer drops this sender once it has written all earlier lines.
    Flush(oneshot::Sender<()>),
}

/// Starts the thread. From then on, printing never blocks.
pub(crate) fn start_thread() -> io::Result<()> {
    let (sender, messages) = sync_channel(MAX_QUEUED_LINES);
    std::thread::Builder::new().spawn(move || {
        for message in messages {
            match message {
                WriterMessage::Line(line) => write_line(&line),
                WriterMessage::Flush(done) => drop(done),
            }
        }
    })?;
    let _ = WRITER_THREAD.set(sender);
    Ok(())
}

/// Waits until all lines so far are written.
pub(crate) async fn flush() {
    if let Some(thread) = WRITER_THREAD.get() {
        let (done, written) = oneshot::channel();
        let _ = thread.try_send(WriterMessage::Flush(done));
        let _ = written.await;
    }
}

/// Prints a line.
pub(super) fn print(line: &str) {
    let line = format!("{line}\n");
    if let Some(thread) = WRITER_THREAD.get() {
        let _ = thread.try_send(WriterMessage::Line(line));
    } else {
        write_line(&line);
    }
}

/// Writes the line in one call, so that the job's output cannot split it. Errors are ignored,
/// because there is nowhere left to report them.
fn write_line(line: &str) {
    let _ = io::stderr().write_all(line.as_bytes());
}
