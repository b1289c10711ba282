//! Gives a test a process of its own. Failpoints and metrics belong to the process, and
//! `cargo test` runs all tests as threads of one process.

use std::process::Command;

/// nextest sets this variable. So does [`run`], for the process that it starts.
const MODE: &str = "NEXTEST_EXECUTION_MODE";
const PROCESS_PER_TEST: &str = "process-per-test";

/// The first line of a test that sets a failpoint or reads metrics of its process.
macro_rules! own_process {
    () => {
        if !$crate::support::own_process::is_own() {
            return $crate::support::own_process::run();
        }
    };
}
pub(crate) use own_process;

/// Whether the process runs only the present test.
pub(crate) fn is_own() -> bool {
    std::env::var(MODE).is_ok_and(|mode| mode == PROCESS_PER_TEST)
}

/// Runs the present test in a new process, and fails if it fails there.
pub(crate) fn run() {
    // The test runner names each thread after its test.
    let thread = std::thread::current();
    let output = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", thread.name().unwrap(), "--include-ignored"])
        .env(MODE, PROCESS_PER_TEST)
        .output()
        .unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success() && stdout.contains(" 1 passed;"),
        "{stdout}\n{stderr}"
    );
}

/// Keeps a test from reading the metrics of other tests.
#[track_caller]
pub(crate) fn assert_own() {
    assert!(is_own(), "begin this test with `own_process!();`");
}
