//! The project's own commands, run as `cargo xtask …`.

mod api;
mod archive;
mod chaos;
mod command;
mod conda;
mod containers;
mod features;
mod import_cycles;
mod imports;
mod layers;
mod lint;
mod needs;
mod oldest_dependencies;
mod prerelease;
mod python;
mod release;
mod rendered_docs;
mod selection;
mod setup;
mod shared_servers;
mod simulate;
mod suites;
mod test;

use std::process::ExitCode;

use clap::{Parser, Subcommand};

#[derive(Parser)]
#[command(name = "cargo xtask", about = "The project's own commands")]
struct Arguments {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand)]
enum Verb {
    /// Install missing programs, then test both crates on real servers. `--long` runs the other
    /// tests.
    Test(test::Options),
    /// Check formatting, dependencies, packages, clippy, documentation and the public API.
    Lint,
    /// Run the checks that take too long for each change, such as the last release beside this
    /// version.
    Prerelease(prerelease::Options),
    /// Write the public API of both crates into their `public-api.txt`.
    Api,
    /// Build the last release from the git history, and run it beside the present version.
    Beside,
    /// Run the bench of redlock with a release as a further contender.
    Bench(release::Bench),
    /// Record what a release offers, stores and answers, so that tests keep it working.
    Record(release::Record),
    /// Build both programs, and pack them into `target/archive` with a checksum.
    Archive(archive::Options),
    /// Run scenarios with faults on real processes, and check their invariants.
    Chaos(chaos::Options),
    /// Repeat seeds of the simulation, with or without a planted bug.
    Simulate(simulate::Options),
}

fn main() -> ExitCode {
    let done = match Arguments::parse().verb {
        Verb::Test(options) => test::run_tests(&options),
        Verb::Chaos(options) => chaos::run(&options),
        Verb::Simulate(options) => simulate::replay(&options),
        Verb::Api => api::update(),
        Verb::Prerelease(options) => Ok(prerelease::run_checks(&options)),
        Verb::Beside => release::run_beside().map(|()| ExitCode::SUCCESS),
        Verb::Bench(options) => release::bench(&options),
        Verb::Record(options) => release::record(&options),
        Verb::Archive(options) => archive::build(&options).map(|()| ExitCode::SUCCESS),
        Verb::Lint => lint::check_all().map(|()| ExitCode::SUCCESS),
    };
    done.unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::FAILURE
    })
}
