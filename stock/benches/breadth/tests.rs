//! The test of the bench, which runs it on a small shop.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use clap::Parser as _;
use tempfile::NamedTempFile;
use testkit::documents::Document;
use testkit::measure::{Test, run_bench};

use crate::arguments::Arguments;

pub(crate) const ALL: &[Test] = testkit::tests![
    the_documented_arguments_of_breadth_are_valid,
    breadth_measures_every_row_of_its_table,
];

const PAGE: &str = "stock/docs/benchmarks.md";

fn the_documented_arguments_of_breadth_are_valid() {
    let runs = Document::read(PAGE).bench_arguments("stock", Some("breadth"));
    assert!(!runs.is_empty());
    for arguments in runs {
        Arguments::try_parse_from(["breadth".to_owned()].into_iter().chain(arguments)).unwrap();
    }
}

/// The bench itself fails if a baseline reads or changes something else than `stock` does.
fn breadth_measures_every_row_of_its_table() {
    let orders = NamedTempFile::new().unwrap();
    std::fs::write(&orders, "0 5 2\n5\n1 1 3\n").unwrap();
    let orders = format!("--orders={}", orders.path().display());
    let printed = run_bench(["--records=2000", &orders]).unwrap_or_else(|error| panic!("{error}"));

    let page = Document::read(PAGE).text;
    let table = page
        .lines()
        .skip_while(|line| !line.starts_with("| times the baseline |"));
    let rows = Vec::from_iter(table.skip(2).map_while(|line| line.split('|').nth(1)));
    assert!(rows.len() > 10, "{rows:?}");
    for row in rows {
        assert!(
            printed.contains(&format!("|{row}|")),
            "{row} is not in {printed}"
        );
    }
}
