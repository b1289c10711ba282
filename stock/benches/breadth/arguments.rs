//! The arguments of `cargo bench -p stock --bench breadth -- …`.

use std::path::PathBuf;

use clap::{Parser, ValueEnum, value_parser};

use crate::database::Engine;

/// Times the commands, routes and calls of `stock` against set-based SQL.
#[derive(Debug, Parser)]
#[command(args_override_self = true)]
pub(crate) struct Arguments {
    /// Measure only the rows whose names contain one of these texts [default: all]
    #[arg(long, value_name = "TEXT", value_delimiter = ',')]
    row: Vec<String>,
    /// The databases.
    #[arg(long, value_delimiter = ',', default_value = "sqlite,mariadb")]
    pub(crate) engine: Vec<Engine>,
    /// The sizes of the shops. Each record has five log entries.
    #[arg(long, value_delimiter = ',', default_value = "20000,200000")]
    #[arg(value_parser = value_parser!(u64).range(2_000..))]
    pub(crate) records: Vec<u64>,
    /// Real orders, in the format of docs/benchmarks.md. Without them, their row is left out. A
    /// relative path begins in the folder `stock`.
    #[arg(long, value_name = "FILE")]
    pub(crate) orders: Option<PathBuf>,
    /// The program for the commands and the routes, such as the build of a release.
    #[arg(long, value_name = "PROGRAM", default_value = env!("CARGO_BIN_EXE_stock"))]
    #[arg(hide_default_value = true, value_parser = |path: &str| std::fs::canonicalize(path))]
    pub(crate) program: PathBuf,
    /// Makes the library's calls, in a process whose cost the bench can measure.
    #[arg(long, hide = true)]
    pub(crate) call: Option<Call>,
    /// Passed by `cargo bench`.
    #[arg(long, hide = true)]
    bench: bool,
}

/// A route, which is also a call of the library.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Call {
    List,
    Prefix,
    PrefixInWarehouse,
    LowStock,
    LowStockInWarehouse,
    Levels,
    Changes,
    OpenOrders,
    Count,
    Basket,
    Create,
}

impl Arguments {
    pub(crate) fn includes(&self, row: &str) -> bool {
        self.row.is_empty() || self.row.iter().any(|text| row.contains(text))
    }
}
