//! A generated shop in two equal databases: `stock` works on one, and the baseline on the other.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;

use anyhow::{Context as _, ensure};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use tempfile::TempDir;
use testkit::StockServer;

use crate::arguments::Arguments;
use crate::database::{Database, Engine};
use crate::meter::{self, Cost, Finished, MeteredServer};
use crate::report::{Measurement, Report};
use crate::sql::{LOG_COLUMNS, TOTALS};

/// The available units of each record.
pub(crate) const UNITS: u64 = 10_000;

/// The tables of the shop, with the columns that are filled.
const TABLES: [(&str, &str); 4] = [
    (
        "product_stocks",
        "id, product_id, variant_id, warehouse_id, stock, available_stock, version",
    ),
    ("stock_skus", "sku, variant_id"),
    ("product_stock_logs", LOG_COLUMNS),
    (
        "stock_holds",
        "order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, updated_at",
    ),
];

pub(crate) struct Shop<'a> {
    pub(crate) arguments: &'a Arguments,
    pub(crate) report: &'a mut Report,
    pub(crate) engine: Engine,
    pub(crate) records: u64,
    pub(crate) subject: Database,
    pub(crate) reference: Database,
    /// The settings of `stock`, besides its database.
    pub(crate) variables: Vec<(&'static str, String)>,
    folder: TempDir,
}

/// The random SKU of a variant.
pub(crate) fn sku(variant: u64) -> String {
    format!(
        "ART-{:016X}",
        SmallRng::seed_from_u64(variant).random::<u64>()
    )
}

/// How many variants a shop has. All are in warehouse 0, and a ninth of them also in warehouse 1.
pub(crate) fn variants(records: u64) -> u64 {
    records - records / 10
}

/// Spreads numbers over the variants. It repeats none before all have been used.
pub(crate) fn scattered_variant(number: u64, records: u64) -> u64 {
    const LARGE_PRIME: u64 = 2_147_483_647;
    number * LARGE_PRIME % variants(records) + 1
}

impl<'a> Shop<'a> {
    pub(crate) async fn new(
        arguments: &'a Arguments,
        report: &'a mut Report,
        engine: Engine,
        records: u64,
    ) -> anyhow::Result<Self> {
        let folder = TempDir::new()?;
        let [subject, reference] =
            ["stock.db", "reference.db"].map(|name| folder.path().join(name));
        let mut shop = Self {
            arguments,
            report,
            engine,
            records,
            subject: Database::File(subject.clone()),
            reference: Database::File(reference.clone()),
            variables: Vec::new(),
            folder,
        };
        shop.generate().await?;
        fs::copy(subject, reference)?;
        if engine == Engine::Mariadb {
            shop.move_to_server().await?;
        }
        Ok(shop)
    }

    /// Each record was created, has had one unit ordered, paid and shipped, and has got it back in
    /// a delivery. All that was in 2020.
    async fn generate(&self) -> anyhow::Result<()> {
        self.migrate(&self.subject).await?;
        let (records, variants) = (self.records, variants(self.records));
        let rows = (1..=variants).map(|variant| format!("{},{variant}", sku(variant)));
        let skus = self.write_file("sku,variant", rows)?;
        let script = format!(
            "PRAGMA cache_size = -1000000; {} BEGIN;
            INSERT INTO stock_skus SELECT * FROM incoming;
            INSERT INTO product_stocks (product_id, variant_id, warehouse_id, stock, available_stock, version)
                SELECT value % {variants} + 1, value % {variants} + 1, value / {variants}, {UNITS}, {UNITS}, 4
                FROM generate_series(0, {records} - 1);
            INSERT INTO stock_holds (order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, updated_at)
                SELECT hex(randomblob(8)), id, variant_id, warehouse_id, 0, 0, 'closed', '2020-01-01 00:00:00.000'
                FROM product_stocks ORDER BY random();
            WITH steps (version, action, quantity, available, locked, reserved) AS (VALUES
                (-1, '', 0, 0, 0, 0), (0, 'reset', {UNITS}, {UNITS}, 0, 0), (1, 'lock', 1, {UNITS} - 1, 1, 0),
                (2, 'reserve', 1, {UNITS} - 1, 0, 1), (3, 'deduct', 1, {UNITS} - 1, 0, 0), (4, 'add', 1, {UNITS}, 0, 0))
            INSERT INTO product_stock_logs ({LOG_COLUMNS})
                SELECT stock_id, variant_id, warehouse_id, hex(randomblob(16)), 0,
                    iif(a.version BETWEEN 1 AND 3, order_id, NULL), a.action, a.quantity,
                    b.available + b.locked + b.reserved, b.available, b.locked, b.reserved,
                    a.available + a.locked + a.reserved, a.available, a.locked, a.reserved, a.version
                FROM steps AS a JOIN steps AS b ON b.version = a.version - 1 CROSS JOIN stock_holds AS h
                ORDER BY a.version, h.id;
            UPDATE product_stock_logs SET created_at = '2020-01-01 00:00:00.000'; COMMIT;",
            Engine::Sqlite.load(&skus, &["variant"]),
        );
        self.subject.run(&script).await.map(drop)
    }

    /// Copies the shop to two databases on a new server, which is a row of the bench too.
    async fn move_to_server(&mut self) -> anyhow::Result<()> {
        let server = Rc::new(MeteredServer::start().await?);
        server.server.create_database("stock").await?;
        server.server.create_database("reference").await?;
        let file = std::mem::replace(&mut self.subject, Database::Server(server.clone(), "stock"));
        self.reference = Database::Server(server, "reference");
        let load = async || self.load_tables(&file, &self.reference).await;
        let baseline = meter::measure(self.reference.server(), load).await?;
        if !self.arguments.includes("copy") {
            return self.load_tables(&file, &self.subject).await.map(drop);
        }
        let arguments = ["copy", "--from", &file.url()];
        let cost = self.cost_of_command(&arguments, "rows are equal");
        self.record("copy", cost.await?, baseline).await
    }

    async fn load_tables(&self, from: &Database, to: &Database) -> anyhow::Result<Cost> {
        self.migrate(to).await?;
        let (mut cost, file) = (Cost::default(), self.path("table.tsv"));
        for (table, columns) in TABLES {
            let (file, dated) = (file.display(), table == "product_stock_logs");
            let columns = format!("{columns}{}", if dated { ", id, created_at" } else { "" });
            let dump = format!(".output '{file}'\nSELECT {columns} FROM {table};");
            cost += from.run(&dump).await?.cost;
            let load = format!("LOAD DATA LOCAL INFILE '{file}' INTO TABLE {table} ({columns});");
            cost += to.run(&load).await?.cost;
        }
        Ok(cost)
    }

    async fn migrate(&self, database: &Database) -> anyhow::Result<()> {
        let mut command = self.command(&["migrate"]);
        let finished = meter::run(command.env("DATABASE_URL", database.url()), "").await?;
        ensure!(finished.status.success(), finished.output);
        Ok(())
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Writes a new CSV file.
    pub(crate) fn write_file(
        &self,
        header: &str,
        rows: impl Iterator<Item = String>,
    ) -> anyhow::Result<PathBuf> {
        let mut text = format!("{header}\n");
        for row in rows {
            writeln!(text, "{row}")?;
        }
        let path = self.path(&format!("{:x}.csv", rand::random::<u64>()));
        fs::write(&path, text)?;
        Ok(path)
    }

    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        self.command_of(&self.arguments.program, arguments)
    }

    pub(crate) fn command_of(&self, program: &Path, arguments: &[&str]) -> Command {
        let mut command = Command::new(program);
        command.args(arguments).env_clear();
        self.configure(&mut command);
        command
    }

    fn configure(&self, command: &mut Command) {
        command.env("DATABASE_URL", self.subject.url());
        command.env("RUST_LOG", "error");
        command.envs(self.variables.iter().cloned());
    }

    pub(crate) async fn serve(&self) -> anyhow::Result<StockServer> {
        let mut command = StockServer::command(&self.arguments.program);
        self.configure(&mut command);
        Ok(StockServer::start(&mut command).await?)
    }

    /// Runs `stock`, and fails unless it prints the `expected` words.
    pub(crate) async fn run(&self, arguments: &[&str], expected: &str) -> anyhow::Result<Finished> {
        let finished = meter::run(&mut self.command(arguments), "").await?;
        let last_lines = Vec::from_iter(finished.output.lines().rev().take(5));
        ensure!(
            finished.output.contains(expected),
            "{arguments:?} has not printed {expected:?}, but {last_lines:?}"
        );
        Ok(finished)
    }

    pub(crate) async fn cost_of_command(
        &self,
        arguments: &[&str],
        expected: &str,
    ) -> anyhow::Result<Cost> {
        let run = async || Ok(self.run(arguments, expected).await?.cost);
        meter::measure(self.subject.server(), run).await
    }

    pub(crate) async fn cost_of_baseline(&self, script: &str) -> anyhow::Result<Cost> {
        let run = async || Ok(self.reference.run(script).await?.cost);
        meter::measure(self.reference.server(), run).await
    }

    /// Measures a command and its baseline, if the row was chosen.
    pub(crate) async fn measure_command(
        &mut self,
        row: &str,
        arguments: &[&str],
        expected: &str,
        baseline: &str,
    ) -> anyhow::Result<()> {
        if !self.arguments.includes(row) {
            return Ok(());
        }
        let cost = self.cost_of_command(arguments, expected).await?;
        let baseline = self.cost_of_baseline(baseline).await;
        self.record(row, cost, baseline.context(row.to_owned())?)
            .await
    }

    /// Prepares both databases for a row.
    pub(crate) async fn run_on_both(&self, script: &str) -> anyhow::Result<()> {
        self.subject.run(script).await?;
        self.reference.run(script).await.map(drop)
    }

    /// Adds a row to the report. Fails if its baseline has made other changes.
    pub(crate) async fn record(
        &mut self,
        row: &str,
        cost: Cost,
        baseline: Cost,
    ) -> anyhow::Result<()> {
        let ours = self.subject.run(TOTALS).await?.output;
        let theirs = self.reference.run(TOTALS).await?.output;
        ensure!(
            ours == theirs,
            "{row} has left {ours:?}, and its baseline {theirs:?}"
        );
        self.report.add(Measurement {
            row: row.to_owned(),
            engine: self.engine,
            records: self.records,
            cost,
            baseline,
        });
        Ok(())
    }
}
