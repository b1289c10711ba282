//! The first pass of an import. It changes nothing.

use std::collections::HashMap;

use super::batches::Batches;
use super::lookalikes::Lookalikes;
use super::repeats::{Repeats, Verdict};
use super::rows::StockFile;
use crate::inventory::Inventory;

/// What only the whole file shows.
#[derive(Debug)]
pub(crate) struct Survey {
    pub(super) from_line: u64,
    pub(super) verdicts: HashMap<u64, Verdict>,
    pub(super) lookalikes: HashMap<u64, String>,
    /// Whether a row in `from_line` or later is invalid.
    pub(crate) has_invalid_rows: bool,
    /// The first warehouses that are no number and were given none.
    pub(crate) unnumbered: Vec<String>,
}

impl Survey {
    /// Reads the whole file, and calls `progress` after each batch.
    ///
    /// Rows before `from_line` count too: a row that repeats one of them must not be applied again.
    pub(crate) async fn take(
        inventory: &Inventory,
        file: &StockFile,
        from_line: u64,
        progress: impl Fn(),
    ) -> anyhow::Result<Self> {
        let mut batches = Batches::new(inventory, file)?;
        let (mut repeats, mut lookalikes) = (Repeats::default(), Lookalikes::default());
        let mut has_invalid_rows = false;
        while let entries @ [_, ..] = &batches.next(0).await?[..] {
            for entry in entries {
                has_invalid_rows |= entry.content.is_err() && entry.line >= from_line;
                let Some(found) = entry.row() else {
                    continue;
                };
                repeats.add(found, file.columns());
                if let Some(sku) = &found.new_sku {
                    lookalikes.add(entry.line, sku);
                }
            }
            progress();
        }
        let mut verdicts = repeats.into_verdicts();
        verdicts.retain(|line, _| *line >= from_line);
        has_invalid_rows |= verdicts.values().any(|verdict| *verdict != Verdict::Repeat);
        Ok(Self {
            from_line,
            verdicts,
            lookalikes: lookalikes.find(inventory).await?,
            has_invalid_rows,
            unnumbered: batches.rows.unnumbered,
        })
    }
}
