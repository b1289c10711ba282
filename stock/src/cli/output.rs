//! Prints the output of commands. A closed pipe is not an error, because a reader such as `head`
//! closes it once it has seen enough.

use std::fmt::Display;
use std::io::{self, Write as _};
use std::time::Duration;

use anyhow::Context as _;
use indicatif::{ProgressBar, ProgressFinish};

const SPINNER_INTERVAL: Duration = Duration::from_millis(100);

/// Prints a line to standard output in a single write. Fails on any write error other than a closed
/// pipe, such as a full disk.
pub(super) fn print_line(line: impl Display) -> anyhow::Result<()> {
    match io::stdout().write_all(format!("{line}\n").as_bytes()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => written.context("cannot write to standard output"),
    }
}

/// Prints a line to standard error. A failure is ignored, because there is nowhere to report it.
pub(super) fn eprint_line(line: impl Display) {
    let _ = io::stderr().write_all(format!("{line}\n").as_bytes());
}

/// Shows that a command is at work, if standard error is a terminal. The line disappears when the
/// spinner is dropped.
pub(super) fn spinner(message: &'static str) -> ProgressBar {
    let spinner = ProgressBar::new_spinner().with_finish(ProgressFinish::AndClear);
    spinner.set_message(message);
    spinner.enable_steady_tick(SPINNER_INTERVAL);
    spinner
}
