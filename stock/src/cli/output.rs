//! Prints the output of commands. A closed pipe is not an error, because a reader such as `head`
//! closes it once it has seen enough.

use std::fmt::Display;
use std::io::{self, Write as _};

use anyhow::Context as _;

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
