//! The tests of the bench. They run it briefly.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::os::unix::fs::PermissionsExt as _;

use clap::Parser as _;
use tempfile::NamedTempFile;
use testkit::SqlServer;
use testkit::documents::Document;
use testkit::measure::{Test, missing_rows, run_bench};

use crate::STOCK;
use crate::arguments::Arguments;
use crate::baskets::{Baskets, History, Shape};

const PAGE: &str = "stock/docs/benchmarks.md";

pub(crate) const ALL: &[Test] = testkit::tests![
    every_row_of_the_page_is_measured_and_counted,
    row_locks_get_the_pool_that_sells_most,
    the_round_trips_of_a_lone_buyer_are_reported,
    the_costs_of_growing_carts_are_reported,
    every_contender_can_take_a_second_turn,
    another_program_takes_turns_with_this_one,
    a_database_that_forgets_is_not_measured,
    the_database_of_a_service_keeps_its_lock_nodes,
    the_documented_arguments_are_valid,
    a_history_is_replayed_in_its_order_and_begins_again,
    a_wrong_history_is_rejected_with_its_line,
];

/// Runs the bench for a moment, and checks that requests succeed and none fails. Returns the
/// printed text.
fn measure(arguments: &[&str]) -> String {
    let run = |seconds| {
        let briefly = ["--rounds=1", "--clients=8", seconds];
        run_bench(briefly.iter().chain(arguments)).unwrap_or_else(|error| panic!("{error}"))
    };
    let is_idle = |printed: &str| medians(printed, "| a second |").contains(&0.0);
    let mut printed = run("--seconds=0.3");
    // Measures longer on a busy machine, where one request can outlast a short measurement.
    if is_idle(&printed) {
        printed = run("--seconds=3");
    }
    assert!(!is_idle(&printed), "{printed}");
    let failed = medians(&printed, "| failed |");
    assert!(
        !failed.is_empty() && failed.iter().all(|it| *it == 0.0),
        "{printed}"
    );
    printed
}

/// The medians, without their units, of the lines with these cells in the list of all figures.
fn medians(printed: &str, cells: &str) -> Vec<f64> {
    let median = |line: &str| {
        let cell = line.split('|').nth(4).unwrap().replace(',', "");
        cell.split_whitespace().next().unwrap().parse().unwrap()
    };
    printed
        .lines()
        .filter(|line| line.contains(cells))
        .map(median)
        .collect()
}

fn file(text: &str) -> NamedTempFile {
    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    file
}

fn every_row_of_the_page_is_measured_and_counted() {
    let orders = file("0 5 2\n5\n1 1 3\n");
    let chart = file("");
    let printed = measure(&[
        "--pool=4",
        &format!("--orders={}", orders.path().display()),
        &format!("--chart={}", chart.path().display()),
    ]);
    let missing = missing_rows(&Document::read(PAGE), &printed);
    assert!(missing.is_empty(), "{missing:#?} are not in {printed}");
    for other in ["row-lock", "without-lock-nodes", "resident"] {
        assert!(printed.contains(&format!("redlock / {other}")), "{printed}");
    }
    // The bench counts the orders that were due, however slowly they were served.
    let steady = medians(&printed, "| shop-steady | a second |");
    assert!(
        steady.len() == 3 && steady.iter().all(|it| (190.0..=210.0).contains(it)),
        "{printed}"
    );
    let alone = medians(&printed, "| shop-hot-1 | a second | without-lock-nodes |");
    assert_eq!(alone.len(), 1, "{printed}");
    let chart = std::fs::read_to_string(chart).unwrap();
    assert!(chart.contains("row locks"), "{chart}");
    assert!(chart.contains("gift shop"), "{chart}");
}

fn row_locks_get_the_pool_that_sells_most() {
    let printed = measure(&["--scene=shop-hot"]);
    let figures = |line: &str| {
        let (_, figures) = line.split_once("row-lock with ")?;
        let (pool, rate) = figures
            .strip_suffix(" a second")?
            .split_once(" connections: ")?;
        Some((pool.to_owned(), rate.parse::<u32>().ok()?))
    };
    let mut trials: Vec<_> = printed.lines().filter_map(figures).collect();
    let (chosen, _) = trials.pop().unwrap();
    assert_eq!(trials.len(), 4, "{printed}");
    let best = trials.iter().map(|(_, rate)| *rate).max().unwrap();
    assert!(trials.contains(&(chosen, best)), "{printed}");
}

/// A change needs at least a round trip to read, and one to commit.
fn the_round_trips_of_a_lone_buyer_are_reported() {
    let printed = measure(&["--scene=shop-alone", "--seconds=3"]);
    let trips = medians(&printed, "| round trips of ");
    assert!(
        trips.len() == 2 && trips.iter().all(|it| *it >= 2.0),
        "{printed}"
    );
}

/// An order of `n` items logs `2n - 1` entries for its carts, and `n` for its payment.
fn the_costs_of_growing_carts_are_reported() {
    let orders = file("0 5 2 7 4\n5\n");
    let orders = format!("--orders={}", orders.path().display());
    let printed = measure(&["--scene=shop-growing-carts", &orders]);
    let figures = |measure| medians(&printed, &format!("| shop-growing-carts | {measure} |"));
    assert_eq!(figures("log entries"), [8.0], "{printed}");
    assert!(figures("binary log")[0] > 0.0, "{printed}");
    assert_eq!(figures("processor of both").len(), 1, "{printed}");
}

/// Each turn has a new Redis, which `resident` rejects while records are resident in another.
fn every_contender_can_take_a_second_turn() {
    let printed = measure(&["--scene=http", "--rounds=2"]);
    assert_eq!(printed.matches("round 2, http, ").count(), 3, "{printed}");
}

fn another_program_takes_turns_with_this_one() {
    let folder = tempfile::tempdir().unwrap();
    let baseline = folder.path().join("stock");
    let script = format!("#!/bin/sh\necho >> \"$0.starts\"\nexec '{STOCK}' \"$@\"\n");
    std::fs::write(&baseline, script).unwrap();
    std::fs::set_permissions(&baseline, std::fs::Permissions::from_mode(0o755)).unwrap();

    let baseline = format!("--baseline={}", baseline.display());
    let printed = measure(&["--scene=http-reads,shop-hot-1", &baseline]);
    assert_eq!(
        medians(&printed, "| a second | baseline |").len(),
        2,
        "{printed}"
    );
    // Two processes in each run. A busy machine needs a second run.
    let starts = std::fs::read(folder.path().join("stock.starts")).unwrap();
    assert!([2, 4].contains(&starts.len()), "{} starts", starts.len());
}

#[tokio::main]
async fn a_database_that_forgets_is_not_measured() {
    let builder = SqlServer::builder().arg("--innodb-flush-log-at-trx-commit=2");
    let server = builder.start().await.unwrap();
    let error = run_bench(["--scene=http", "--database", &server.url("test")]).unwrap_err();
    assert!(
        error
            .to_string()
            .contains("innodb_flush_log_at_trx_commit is 2"),
        "{error}"
    );
}

#[tokio::main]
async fn the_database_of_a_service_keeps_its_lock_nodes() {
    let server = SqlServer::start().await.unwrap();
    let url = server.url("test");
    let database = crate::database::Database::open(&url).await.unwrap();
    let nodes = stock::internals::instance::lock_nodes(&["redis://shop:1".to_owned()]);
    database.store().adopt_lock_nodes(&nodes).await.unwrap();
    let error = run_bench(["--scene=http", "--database", &url]).unwrap_err();
    assert!(error.to_string().contains("a service has used"), "{error}");
    let lists = server.query("test", "SELECT 1 FROM stock_lock_nodes").await;
    assert_eq!(lists.unwrap().len(), 1);
}

fn the_documented_arguments_are_valid() {
    let runs = Document::read(PAGE).bench_arguments("stock", None);
    assert!(runs.len() >= 3, "{runs:?}");
    for arguments in runs {
        Arguments::try_parse_from(["stock".to_owned()].into_iter().chain(arguments)).unwrap();
    }
}

fn a_history_is_replayed_in_its_order_and_begins_again() {
    let history = History::read(file("3 1\r\n\r\n7\r\n")).unwrap();
    assert_eq!(history.articles(), 8);
    let baskets = Baskets::new(Shape::History, 8, &history).unwrap();
    let orders = [(); 3].map(|()| baskets.next());
    assert_eq!(orders, [vec![3, 1], vec![7], vec![3, 1]]);
}

fn a_wrong_history_is_rejected_with_its_line() {
    assert_eq!(
        History::read(file("1\n2 TEE-M\n")).unwrap_err().to_string(),
        "line 2: `TEE-M` is not an item number from 0 to 99999"
    );
    assert!(History::read(file("\n")).is_err());
}
