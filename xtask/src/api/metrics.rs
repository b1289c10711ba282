//! The names of a crate's metrics. Dashboards and alerts rely on them as programs do on functions.

use std::fs;
use std::path::Path;

use super::Lines;

/// A line for each metric in the tables of the crate's pages. Tests keep those tables current.
pub(super) fn lines(docs: &Path) -> anyhow::Result<Lines> {
    let mut lines = Lines::new();
    for page in fs::read_dir(docs)? {
        let page = page?.path();
        if page.extension().is_none_or(|extension| extension != "md") {
            continue;
        }
        for row in fs::read_to_string(page)?.lines() {
            let cells: Vec<_> = row.split('|').map(str::trim).collect();
            if let ["", name, kind @ ("counter" | "gauge" | "histogram"), ..] = cells[..] {
                lines.insert(format!("metric {}: {kind}", name.trim_matches('`')));
            }
        }
    }
    Ok(lines)
}
