//! The arguments of `cargo bench -p stock -- …`.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::PossibleValuesParser;
use clap::{Parser, value_parser};

use crate::baskets::History;
use crate::database::Engine;
use crate::scene;

/// Measures the program `stock`.
#[derive(Debug, Parser)]
#[command(args_override_self = true)]
pub(crate) struct Arguments {
    /// What to measure, as in the column "run" of docs/benchmarks.md [default: everything]
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = names())]
    scene: Vec<String>,
    /// The database server that the bench starts for the service.
    #[arg(long, default_value = "mariadb")]
    pub(crate) engine: Engine,
    /// Use this database instead: a mysql:// or mariadb:// URL. Its commits must be durable, and
    /// no service may use it. The bench creates records in it, and leaves them there with
    /// their log.
    #[arg(long, value_name = "URL", conflicts_with = "engine")]
    pub(crate) database: Option<String>,
    /// Another program `stock`, such as the build of a release, as a further contender. A relative
    /// path begins in the folder `stock`.
    #[arg(long, value_name = "PROGRAM", value_parser = |path: &str| std::fs::canonicalize(path))]
    pub(crate) baseline: Option<PathBuf>,
    /// The order history for shop-history and shop-growing-carts: one order on each line, as the
    /// numbers of its items with spaces between them. Without it, these scenes are left out. A
    /// relative path begins in the folder `stock`.
    #[arg(long, value_name = "FILE", value_parser = |path: &str| History::read(path))]
    pub(crate) orders: Option<History>,
    /// The number of clients over all instances, 1 to 4096, instead of the scenes' own.
    #[arg(long, value_parser = value_parser!(u16).range(1..=4096))]
    pub(crate) clients: Option<u16>,
    /// The connections of each instance with row locks in a shop [default: the number that sells
    /// most in a trial]
    #[arg(long, value_parser = value_parser!(u32).range(1..))]
    pub(crate) pool: Option<u32>,
    /// The number of rounds, 1 to 99.
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u16).range(1..=99))]
    pub(crate) rounds: u16,
    /// The length of each turn after its warm-up, 0.1 to 600.
    #[arg(long, default_value = "3", value_parser = seconds)]
    pub(crate) seconds: Duration,
    /// Also draws shop-hot, shop-web, shop-cold and, if it is measured, shop-history into this
    /// file, as SVG. A relative path begins in the folder `stock`.
    #[arg(long, value_name = "FILE")]
    pub(crate) chart: Option<PathBuf>,
    /// Passed by `cargo bench`.
    #[arg(long, hide = true)]
    bench: bool,
}

impl Arguments {
    /// Whether the scene with this name is measured.
    pub(crate) fn includes(&self, name: &str) -> bool {
        self.scene.is_empty() || self.scene.iter().any(|chosen| chosen == name)
    }
}

fn names() -> PossibleValuesParser {
    PossibleValuesParser::new(scene::ALL.iter().map(|scene| scene.name))
}

fn seconds(text: &str) -> Result<Duration, &'static str> {
    let seconds = text.parse().ok().filter(|it| (0.1..=600.0).contains(it));
    seconds
        .map(Duration::from_secs_f64)
        .ok_or("expected 0.1 to 600")
}
