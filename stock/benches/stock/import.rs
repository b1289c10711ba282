//! Measures `stock import --apply` with files of two sizes, each into an empty database.

use std::fmt;
use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::ensure;
use tokio::process::Command;

use super::STOCK;
use super::database::Database;
use super::usage::peak_memory_until_exit;

/// The sizes of the files, in rows.
pub(super) const SIZES: [u64; 2] = [100_000, 1_000_000];

/// The figures of one import.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Imported {
    rows: u64,
    time: Duration,
    /// The most resident memory, in bytes. `None` without `/proc`.
    peak: Option<u64>,
}

impl Imported {
    /// Imports so many new SKUs into the empty database at this URL.
    pub(crate) async fn measure(url: &str, rows: u64) -> anyhow::Result<Self> {
        let database = Database::open(url).await?;
        database.check_durable().await?;
        database.close().await;
        let folder = tempfile::tempdir()?;
        let file = folder.path().join("stock.csv");
        write_file(&file, rows)?;

        let mut command = Command::new(STOCK);
        command.arg("import").arg(&file).arg("--apply");
        command.env_clear().env("DATABASE_URL", url);
        let started = Instant::now();
        let mut import = command.stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
        let peak = peak_memory_until_exit(&mut import).await?;
        let time = started.elapsed();
        let said = String::from_utf8(import.wait_with_output().await?.stdout)?;
        let right = format!("\n{rows} created, 0 reset, 0 unchanged\n");
        ensure!(said.ends_with(&right), "the import said: {said}");
        Ok(Self { rows, time, peak })
    }

    /// Compares the time with that of a smaller file.
    pub(crate) fn compared_with(&self, small: &Self) -> String {
        format!(
            "import: {} times the rows take {:.1} times as long",
            self.rows / small.rows,
            self.time.div_duration_f64(small.time)
        )
    }
}

impl fmt::Display for Imported {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (rows, seconds) = (self.rows, self.time.as_secs_f64());
        let rate = rows as f64 / seconds;
        write!(
            f,
            "import: {rows} rows in {seconds:.1} s, {rate:.0} rows a second"
        )?;
        match self.peak {
            Some(bytes) => write!(f, ", peak memory {} MB", bytes / 1_000_000),
            None => Ok(()),
        }
    }
}

/// The SKUs are not sorted, so that the database cannot just append to its index.
fn write_file(path: &Path, rows: u64) -> anyhow::Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    writeln!(file, "sku,name,quantity")?;
    for row in 0..rows {
        let scattered = row * 7_919 % 100_003;
        writeln!(
            file,
            "ART-{scattered:06}-{row},\"Article {row}, blue\",{}",
            row % 500
        )?;
    }
    Ok(file.flush()?)
}
