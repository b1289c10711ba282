//! Compares the speed of the repositories, in one run on one database.
//!
//! `cargo bench -p stock` starts its own servers: MariaDB, MySQL 9 if containers are available, and five Redis servers
//! as lock nodes. `--database URL` uses another database. Choose scenes with
//! `cargo bench -p stock -- --scene shop-web --rounds 3`. `--help` lists all options.
//!
//! `docs/benchmarks.md` describes the method. Reading order: `scene` and `contender`, `run` and `turn`, then `instance`
//! for scenes that call the library, and `server` and `load` for those over HTTP. `network` puts the servers
//! of the scenes `shop-…` at a distance.

#![cfg_attr(
    test,
    allow(
        dead_code,
        unused_imports,
        reason = "its own tests run in tests/system/bench.rs"
    )
)]

mod arguments;
mod bare_axum;
mod baskets;
mod chart;
mod check;
mod child;
mod conditional;
mod connection;
mod contender;
mod copy;
mod count;
mod database;
pub(crate) mod feed;
mod import;
mod instance;
mod link;
mod load;
mod measured;
mod network;
mod opened;
mod orders;
mod plan;
mod ratio;
mod request;
mod run;
mod scene;
mod server;
mod sheet;
mod times;
mod turn;
mod unit_rows;
mod usage;

pub(crate) use self::baskets::History;
pub(crate) use self::check::Checked;
pub(crate) use self::child::INSTANCE;
pub(crate) use self::contender::Contender;
pub(crate) use self::copy::Copied;
pub(crate) use self::import::Imported;
pub(crate) use self::instance::serve;
pub(crate) use self::link::Link;
pub(crate) use self::plan::Plan;
pub(crate) use self::run::run;
pub(crate) use self::scene::Scene;

/// The path of the program that is measured.
const STOCK: &str = env!("CARGO_BIN_EXE_stock");

/// The allocator of the program `stock`, so that the floor has it too. Tests, which include this file, keep theirs.
#[cfg(not(feature = "server-tests"))]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    if std::env::var_os(INSTANCE).is_some() {
        return serve().await;
    }
    arguments::measure().await
}
