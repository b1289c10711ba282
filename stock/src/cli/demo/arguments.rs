//! The flags of `stock demo`.

use std::net::SocketAddr;

use clap::Args;

use crate::settings::RepositoryKind;

/// Simulates a flash sale and checks that nothing was oversold.
///
/// The demo first sells one item without protection, to show how a shop oversells. Then three
/// instances sell more items, each with the same stock, while lock nodes and instances fail. Open
/// the printed address to watch the sale and cause failures yourself. The demo ignores STOCK_BIND.
///
/// You do not need to install anything. If DATABASE_URL and REDLOCK_NODES are set, the demo uses
/// that database and those lock nodes. It leaves up to 100 records and their orders in the
/// database, with SKUs that start with DEMO-.
///
/// The exit status is 1 if the protected sale oversold or exceeded the per-customer limit, or if
/// the database disagrees with what buyers were told.
#[derive(Debug, Args)]
pub(crate) struct Demo {
    /// Duration of the protected sale, 1 to 3600 seconds [default: until Ctrl-C; 10 without a
    /// terminal]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=3600))]
    pub(super) seconds: Option<u64>,
    /// Number of concurrent buyers, 1 to 1000
    #[arg(long, default_value_t = 256, value_parser = clap::value_parser!(u64).range(1..=1000))]
    pub(super) buyers: u64,
    /// Units of each item, 1 to 1000000000. When one item sells out, the next goes on sale
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..=1_000_000_000))]
    pub(super) stock: u64,
    /// Locking strategy: redlock, row-lock, or resident (needs REDIS_HOST) [default:
    /// STOCK_REPOSITORY, or redlock]
    #[arg(long)]
    pub(super) repository: Option<RepositoryKind>,
    /// Address and port of the control room. If given, tokens apply as in `stock serve`, so
    /// non-loopback addresses require one [default: 127.0.0.1:8080, or a free port if that is
    /// taken]
    #[arg(long, value_name = "ADDRESS:PORT")]
    pub(super) bind: Option<SocketAddr>,
    /// Open the control room in a browser
    #[arg(long)]
    pub(super) open: bool,
}
