//! The commands in the benchmarks of `redlock` work.
#![allow(
    clippy::unwrap_used,
    reason = "in a test a failed unwrap is a failed test"
)]

use std::process::Command;

use testkit::documents::Document;

/// Makes a run short. These options come last, so they replace those of the document.
const BRIEFLY: [&str; 5] = [
    "--bench",
    "--rounds=1",
    "--seconds=0.1",
    "--leases=100",
    "--hold=0.5",
];

#[test]
fn every_documented_run_of_the_lock_bench_measures_the_lock() {
    let folder = tempfile::tempdir().unwrap();
    let runs = Document::read("redlock/docs/benchmarks.md").bench_arguments("redlock");
    assert!(runs.len() >= 3, "{runs:?}");
    for arguments in runs {
        let mut bench = Command::new(env!("CARGO_BIN_EXE_locks"));
        let output = bench
            .args(&arguments)
            .args(BRIEFLY)
            .current_dir(&folder)
            .output()
            .unwrap();
        let has_figures = String::from_utf8_lossy(&output.stdout).contains("| redlock ");
        assert!(
            output.status.success() && has_figures,
            "{arguments:?}: {output:?}"
        );
    }
}
