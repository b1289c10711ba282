//! Measures checkouts as shops run them, through the service over HTTP.
//!
//! `cargo bench -p stock` starts its own servers. It prints all figures, and then the tables of
//! `docs/benchmarks.md`, which describes the method. `cargo bench -p stock -- --help` lists the
//! options.
//!
//! Reading order: `scene` and `contender`, `run` and `turn`, then `turn/deployment` for the servers
//! and `load` for the clients.

mod arguments;
mod baskets;
mod connection;
mod contender;
mod count;
mod database;
mod feed;
mod instance;
mod load;
mod measures;
mod page;
mod plan;
mod request;
mod run;
mod scene;
mod tally;
mod tests;
mod turn;

use std::process::ExitCode;

use anyhow::Context as _;
use clap::Parser as _;
use testkit::measure::{Sheet, run_tests};

use crate::arguments::Arguments;

/// The path of the program that is measured.
const STOCK: &str = env!("CARGO_BIN_EXE_stock");

fn main() -> anyhow::Result<ExitCode> {
    if !std::env::args().any(|argument| argument == "--bench") {
        return Ok(run_tests(tests::ALL, cfg!(feature = "long-tests")));
    }
    measure(&Arguments::parse())?;
    Ok(ExitCode::SUCCESS)
}

/// Runs the bench. Prints the figures so far even if it fails.
#[tokio::main]
async fn measure(arguments: &Arguments) -> anyhow::Result<()> {
    let mut sheet = Sheet::default();
    let service = run::run(arguments, &mut sheet).await;
    let tables = page::tables(&sheet);
    println!("## All figures\n\n{sheet}\n{tables}");
    let chart = arguments.chart.as_ref().map_or(Ok(()), |path| {
        let written = page::chart(&sheet).and_then(|chart| std::fs::write(path, chart));
        written.with_context(|| format!("cannot write {}", path.display()))
    });
    service.and(chart)
}
