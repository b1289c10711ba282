//! Finds new SKUs that are probably a stored SKU, mistyped or changed by a spreadsheet, or a list.

use super::batches::ResolvedRow;
use super::claims::LineClaims;
use super::damaged_skus::{SkuComparisonKey, damaged_forms, normalized, parse_date_key};
use super::objections::{Objection, Objections};
use crate::domain::sku::Sku;
use crate::files::read::sku_cell::is_sku_list;
use crate::inventory::Error;
use crate::store::Store;

/// The new SKUs of a file.
#[derive(Debug, Default)]
pub(super) struct NewSkus {
    texts: LineClaims,
    dates: LineClaims,
}

impl NewSkus {
    pub(super) fn add(&mut self, resolved: &ResolvedRow, to: &mut Objections) {
        let ResolvedRow { row, new_sku, .. } = resolved;
        let Some(sku) = new_sku.as_ref().filter(|_| row.has_quantity_or_expected()) else {
            return;
        };
        if row.name.variant_id.is_none() && is_sku_list(sku.as_str()) {
            to.raise(row.line, Objection::SkuList);
        }
        self.texts.add(row.line, normalized(sku.as_str()), sku, ());
        if let Some(date) = parse_date_key(sku.as_str()) {
            self.dates.add(row.line, date, sku, ());
        }
    }

    /// Objects to the new SKUs that resemble a stored one. This reads all stored SKUs, because the
    /// database can only look up exact ones.
    pub(super) async fn compare_with_stored_skus(
        mut self,
        store: &Store,
        to: &mut Objections,
    ) -> Result<(), Error> {
        if self.texts.is_empty() {
            return Ok(());
        }
        self.texts.sort();
        self.dates.sort();
        let mut page = store.current_skus(None).await?;
        while let Some(last) = page.last() {
            page.iter().for_each(|known| self.compare_with(known, to));
            page = store.current_skus(Some(last)).await?;
        }
        Ok(())
    }

    fn compare_with(&self, known: &Sku, to: &mut Objections) {
        for form in damaged_forms(known.as_str()) {
            let lines = match form {
                SkuComparisonKey::Text(text) => self.texts.conflicting_lines(text, known),
                SkuComparisonKey::Date(date) => self.dates.conflicting_lines(date, known),
            };
            for line in lines {
                to.raise(line, Objection::Lookalike(known.clone()));
            }
        }
    }
}
