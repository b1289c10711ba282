//! Measures `stock import --apply` into an empty database.

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::Path;

use anyhow::ensure;
use testkit::measure::Turn;

use super::stock;
use crate::database::Database;

/// Imports so many new SKUs.
pub(super) async fn measure(database: &Database, rows: u64) -> anyhow::Result<Turn> {
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("stock.csv");
    write_file(&file, rows)?;
    let import = stock(database, &["import", &file.to_string_lossy(), "--apply"]).await?;
    let summary = format!("\n{rows} created, 0 reset, 0 unchanged\n");
    ensure!(
        import.output.contains(&summary),
        "the import said: {}",
        import.output
    );
    database.check_rows("product_stocks", rows).await?;
    Ok(import.figures())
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
