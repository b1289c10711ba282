//! Finds new SKUs that are probably another SKU, mistyped or changed by a spreadsheet.

use std::collections::HashMap;

use super::error::shown;
use super::repeats::Claims;
use crate::domain::sku::Sku;
use crate::inventory::{Error, Inventory, Selection};
use crate::store::{MAX_PAGE, PageSize};

/// Characters without width, which come along when text is copied.
const INVISIBLE: [char; 6] = [
    '\u{AD}', '\u{200B}', '\u{200E}', '\u{200F}', '\u{2060}', '\u{FEFF}',
];

/// The new SKUs of a file.
#[derive(Debug, Default)]
pub(super) struct Lookalikes(Claims);

impl Lookalikes {
    pub(super) fn add(&mut self, line: u64, sku: &Sku) {
        self.0.add(line, folded(sku), sku);
    }

    /// For each line with a lookalike, the words that name the other SKU.
    ///
    /// The database finds only exact SKUs. So if there is a new one, this reads all records.
    pub(super) async fn find(
        mut self,
        inventory: &Inventory,
    ) -> Result<HashMap<u64, String>, Error> {
        let mut others = HashMap::new();
        if self.0.is_empty() {
            return Ok(others);
        }
        for claims in self.0.by_subject() {
            for claim in claims.iter().filter(|claim| claim.value != claims[0].value) {
                others.insert(claim.line, format!("the one in line {}", claims[0].line));
            }
        }
        let (all, size) = (Selection::all(), PageSize::clamped(MAX_PAGE));
        let mut cursor = None;
        loop {
            let page = inventory.list(&all, cursor, size).await?;
            for sku in page.items.iter().filter_map(|record| record.sku.as_ref()) {
                let known = self.0.claim(0, folded(sku), sku);
                for new in self
                    .0
                    .about(known.subject)
                    .filter(|new| new.value != known.value)
                {
                    others.insert(new.line, shown(sku.as_str()));
                }
            }
            cursor = page.next;
            if cursor.is_none() {
                return Ok(others);
            }
        }
    }
}

fn folded(sku: &Sku) -> String {
    let visible = sku.as_str().replace(INVISIBLE, "");
    visible.trim_start_matches('0').to_lowercase()
}
