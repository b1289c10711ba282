//! Records a release: `record PROGRAMS FOLDER`. `cargo xtask record` builds the programs, and runs
//! it.

use std::path::PathBuf;

use anyhow::Context;
use releases::site::Servers;
use releases::{Release, commands, conversation, locks};

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let mut arguments = std::env::args_os().skip(1).map(PathBuf::from);
    let mut next = || arguments.next().context("usage: record PROGRAMS FOLDER");
    let programs = next()?;
    let release = Release::at(next()?);

    let stock = programs.join("stock");
    let redlock = programs.join("redlock");
    let mut offers = commands::list("stock", &stock).await?;
    offers.extend(commands::list("redlock", &redlock).await?);
    release.write_lines(commands::FILE, &Vec::from_iter(offers))?;

    for servers in [Servers::Redis, Servers::MariaDb] {
        conversation::record(&release, servers, &stock).await?;
    }
    locks::record(&release, &redlock).await
}
