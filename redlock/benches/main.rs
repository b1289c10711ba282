//! Compares the lock with `rslock` and with a bare lock, on the same nodes in the same run.
//!
//! `cargo bench -p redlock` starts five Redis servers, and lets the contenders take turns in every
//! round. It prints all figures, and then the tables of `docs/benchmarks.md`. `cargo bench -p
//! redlock -- --help` lists the options.
//!
//! The run fails if a contender other than `rslock` leaves a lock key on any node.

mod args;
mod contender;
mod page;
mod servers;
mod tests;
mod workload;

use std::process::ExitCode;
use std::time::Instant;

use anyhow::{Context as _, ensure};
use clap::Parser as _;
use testkit::measure::{Sheet, run_tests};
use tokio::runtime::{Builder, Runtime};

use crate::args::Args;
use crate::servers::Servers;
use crate::workload::{Bench, Report, worker};

fn main() -> anyhow::Result<ExitCode> {
    if !std::env::args().any(|arg| arg == "--bench") {
        return Ok(run_tests(tests::ALL, cfg!(feature = "long-tests")));
    }
    let args = Args::parse();
    let runtime = runtime(args.current_thread)?;
    // Runs on a worker thread, like the tasks of an application. The thread in `block_on` is slower
    // to wake.
    let task = match args.worker.clone() {
        Some(orders) => runtime.spawn(worker::work(orders)),
        None => runtime.spawn(measure(args)),
    };
    runtime.block_on(task)??;
    Ok(ExitCode::SUCCESS)
}

fn runtime(current_thread: bool) -> std::io::Result<Runtime> {
    if current_thread {
        return Builder::new_current_thread().enable_all().build();
    }
    let mut builder = Builder::new_multi_thread();
    builder.worker_threads(2).enable_all().build()
}

/// Runs the chosen workloads. The others still run if one fails, and their figures are printed.
async fn measure(args: Args) -> anyhow::Result<()> {
    let mut sheet = Sheet::default();
    let mut failed = Vec::new();
    let servers = Servers::start(args::NODES, &args.policy).await?;
    let mut bench = Bench {
        args,
        servers,
        left_keys: 0.into(),
    };
    for workload in bench.args.chosen() {
        let name = workload.name();
        let started = Instant::now();
        let mut report = Report::new(&name, &mut sheet);
        match workload::run(&bench, workload, &mut report).await {
            Ok(()) => eprintln!("measured {name} in {:.0?}", started.elapsed()),
            Err(error) => {
                eprintln!("{name} has failed: {error:#}");
                failed.push(name);
                // Replaces the nodes, because they may be paused or have keys.
                bench.servers = Servers::start(args::NODES, &bench.args.policy).await?;
            }
        }
    }
    println!("## All figures\n\n{sheet}\n{}", page::tables(&sheet));
    if let Some(path) = &bench.args.chart {
        std::fs::write(path, page::chart(&sheet)?)
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    ensure!(failed.is_empty(), "these workloads have failed: {failed:?}");
    let left = bench.left_keys.into_inner();
    ensure!(left == 0, "{left} lock keys were left on the nodes");
    Ok(())
}
