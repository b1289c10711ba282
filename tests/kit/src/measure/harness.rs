//! Lets a bench contain its own tests, so that it is compiled only once.
//!
//! `cargo bench` passes `--bench`, and then the program measures. Test runners do not, and then it
//! runs its tests. A test starts the program again for a short measurement.

use std::ffi::OsStr;
use std::io;
use std::process::{Command, ExitCode};

use libtest_mimic::{Arguments, Trial};

use crate::documents::Document;

/// A test with its name. It fails by panicking.
pub type Test = (&'static str, fn());

/// Lists functions as [`Test`]s.
#[macro_export]
macro_rules! tests {
    ($($test:ident),* $(,)?) => { &[$((stringify!($test), $test)),*] };
}

/// Lists or runs the tests as the command line says. They belong to the tier `system`, and are
/// ignored unless they are `enabled`.
pub fn run_tests(tests: &[Test], enabled: bool) -> ExitCode {
    let trial = |&(name, test): &Test| {
        let run = move || {
            test();
            Ok(())
        };
        Trial::test(format!("system::bench::{name}"), run).with_ignored_flag(!enabled)
    };
    libtest_mimic::run(&Arguments::from_args(), tests.iter().map(trial).collect()).exit_code()
}

/// Runs this program as `cargo bench` does. Returns its progress, followed by its figures.
///
/// # Errors
///
/// If the bench fails. The error has all of its output.
pub fn run_bench(arguments: impl IntoIterator<Item = impl AsRef<OsStr>>) -> io::Result<String> {
    let mut bench = Command::new(std::env::current_exe()?);
    let output = bench.arg("--bench").args(arguments).output()?;
    let printed = String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).into_owned();
    if !output.status.success() {
        return Err(io::Error::other(printed));
    }
    Ok(printed)
}

/// Returns the labels of the rows that the tables of figures on a page have, but the `printed`
/// tables lack.
#[must_use]
pub fn missing_rows(page: &Document, printed: &str) -> Vec<String> {
    // A row of figures has the name of its scene as code in its second cell.
    let rows = page.text.lines().filter_map(|line| line.split_once(" | `"));
    let labels = rows.map(|(label, _)| label.to_owned());
    let is_missing = |label: &String| !printed.contains(&format!("{label} | `"));
    labels.filter(is_missing).collect()
}
