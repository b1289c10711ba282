//! Compares the lock with the floor and with a published crate, on the same nodes in the same run.
//!
//! `cargo bench -p redlock` starts five Redis servers, measures, and prints a table for each workload. The contenders
//! take turns in every round. Each figure is the median of the rounds, and each ratio is the median of their ratios.
//! `cargo bench -p redlock -- --help` lists the options.
//!
//! The run fails if this crate or the floor leaves a lock key on any node.

mod args;
mod child;
mod contender;
mod network;
mod servers;
mod sheet;
mod table;
mod times;
mod usage;
mod workload;

use std::process::ExitCode;

use anyhow::Context as _;
use clap::Parser as _;
use tokio::runtime::{Builder, Runtime};

use crate::args::Args;
use crate::servers::Servers;
use crate::table::Report;
use crate::workload::Bench;

fn main() -> anyhow::Result<ExitCode> {
    // Only `cargo bench` passes this argument. Tools that list or run tests do not, and must not wait for minutes.
    if !std::env::args().any(|arg| arg == "--bench" || arg == "--worker") {
        eprintln!("measures only when started by `cargo bench -p redlock`");
        return Ok(ExitCode::SUCCESS);
    }
    let args = Args::parse();
    let runtime = runtime(args.current_thread)?;
    // Runs on a worker thread, like the tasks of an application. The thread in `block_on` is slower to wake.
    runtime.block_on(async {
        match &args.worker {
            Some(orders) => tokio::spawn(child::work(orders.clone()))
                .await?
                .map(|()| ExitCode::SUCCESS),
            None => tokio::spawn(measure(args)).await?,
        }
    })
}

fn runtime(current_thread: bool) -> std::io::Result<Runtime> {
    let mut builder = if current_thread {
        Builder::new_current_thread()
    } else {
        Builder::new_multi_thread()
    };
    if !current_thread {
        builder.worker_threads(2);
    }
    builder.enable_all().build()
}

async fn measure(args: Args) -> anyhow::Result<ExitCode> {
    let servers = Servers::start(args::NODES).await?;
    let bench = Bench { args, servers };
    let mut reports: Vec<Report> = Vec::new();
    for workload in bench.args.chosen() {
        eprintln!("measuring {}: {}", workload.name(), workload.subject());
        let report = workload::run(&bench, workload)
            .await
            .with_context(|| format!("workload {}", workload.name()))?;
        println!("{report}");
        reports.push(report);
    }
    if let Some(path) = &bench.args.json {
        std::fs::write(path, serde_json::to_vec_pretty(&reports)?)
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    let failed = reports.iter().any(Report::failed);
    Ok(if failed {
        ExitCode::FAILURE
    } else {
        ExitCode::SUCCESS
    })
}
