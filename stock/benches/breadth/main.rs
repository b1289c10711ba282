//! Times the commands, the expensive routes and the library's calls against the database's own
//! tool, which makes the same reads and writes in set-based SQL.
//!
//! `cargo bench -p stock --bench breadth` starts its own servers, and needs `sqlite3` and
//! `mariadb`. `docs/benchmarks.md` describes the method.
//!
//! Reading order: `shop`, then `commands` and `calls` for the rows, and `database` and `meter` for
//! the measuring.

mod arguments;
mod calls;
mod commands;
mod database;
mod meter;
mod report;
mod shop;
mod sql;
mod tests;

use std::process::ExitCode;

use anyhow::Context as _;
use clap::Parser as _;
use testkit::measure::run_tests;

use crate::arguments::Arguments;
use crate::report::Report;
use crate::shop::Shop;

fn main() -> anyhow::Result<ExitCode> {
    if !std::env::args().any(|argument| argument == "--bench") {
        return Ok(run_tests(tests::ALL, cfg!(feature = "long-tests")));
    }
    run(&Arguments::parse())?;
    Ok(ExitCode::SUCCESS)
}

/// Runs the bench. Prints the figures so far even if it fails.
#[tokio::main]
async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    if let Some(call) = arguments.call {
        return calls::library::run(call, arguments.records[0]).await;
    }
    let mut report = Report::default();
    let measured = measure_all(arguments, &mut report).await;
    println!("{report}");
    measured
}

async fn measure_all(arguments: &Arguments, report: &mut Report) -> anyhow::Result<()> {
    for &records in &arguments.records {
        for &engine in &arguments.engine {
            let measured = async {
                let mut shop = Shop::new(arguments, report, engine, records).await?;
                commands::measure_before_calls(&mut shop).await?;
                calls::measure_all(&mut shop).await?;
                commands::measure_after_calls(&mut shop).await
            };
            let context = || format!("{records} records on {engine}");
            measured.await.with_context(context)?;
        }
    }
    Ok(())
}
