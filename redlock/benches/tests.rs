//! The tests of the bench: the commands of its page work, and print the page's tables.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use testkit::documents::Document;
use testkit::measure::{Test, missing_rows, run_bench};

pub(crate) const ALL: &[Test] =
    testkit::tests![every_documented_run_of_the_lock_bench_measures_the_lock];

/// The options that make a run short. They come last, so they override the options in
/// benchmarks.md.
const BRIEFLY: [&str; 4] = ["--rounds=1", "--seconds=0.1", "--leases=100", "--hold=0.5"];

fn every_documented_run_of_the_lock_bench_measures_the_lock() {
    let page = Document::read("redlock/docs/benchmarks.md");
    let chart = tempfile::NamedTempFile::new().unwrap();
    let mut all = String::new();
    for mut arguments in page.bench_arguments("redlock", None) {
        if arguments.iter().any(|argument| argument == "--chart") {
            arguments.push(format!("--chart={}", chart.path().display()));
        }
        arguments.extend(BRIEFLY.map(str::to_owned));
        let printed = run_bench(&arguments).unwrap_or_else(|error| panic!("{error}"));
        assert!(printed.contains("| redlock "), "{arguments:?}: {printed}");
        all += &printed;
    }
    let missing = missing_rows(&page, &all);
    assert!(missing.is_empty(), "no run prints {missing:#?}");
    let chart = std::fs::read_to_string(chart).unwrap();
    assert!(chart.contains("rslock"), "no run draws the chart");
}
