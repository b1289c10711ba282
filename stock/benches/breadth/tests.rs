//! The test of the bench, which runs it on a small shop.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use tempfile::NamedTempFile;
use testkit::documents::Document;
use testkit::measure::{Test, run_bench};

pub(crate) const ALL: &[Test] = testkit::tests![breadth_measures_every_row_of_its_table];

/// The bench itself fails if a baseline reads or changes something else than `stock` does.
fn breadth_measures_every_row_of_its_table() {
    let orders = NamedTempFile::new().unwrap();
    std::fs::write(&orders, "0 5 2\n5\n1 1 3\n").unwrap();
    let orders = format!("--orders={}", orders.path().display());
    let printed = run_bench(["--records=2000", &orders]).unwrap_or_else(|error| panic!("{error}"));

    let page = Document::read("stock/docs/benchmarks.md").text;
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
