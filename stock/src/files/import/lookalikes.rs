//! Finds new SKUs that are probably another SKU, mistyped or changed by a spreadsheet.

use std::collections::HashMap;

use super::claims::LineClaims;
use super::damaged_skus::{SkuComparisonKey, damaged_forms, normalized, parse_date_key};
use crate::domain::sku::Sku;
use crate::files::quoting::quoted;

/// The new SKUs of a file.
#[derive(Debug, Default)]
pub(super) struct NewSkus {
    texts: LineClaims,
    dates: LineClaims,
}

impl NewSkus {
    pub(super) fn add(&mut self, line: u64, sku: &Sku) {
        self.texts.add(line, normalized(sku.as_str()), sku, ());
        if let Some(date) = parse_date_key(sku.as_str()) {
            self.dates.add(line, date, sku, ());
        }
    }

    /// Finds the new SKUs that resemble each other.
    pub(super) fn into_lookalikes(mut self) -> Lookalikes {
        let mut similar_skus = HashMap::new();
        for claims in self.texts.by_subject() {
            for claim in claims.iter().filter(|claim| claim.value != claims[0].value) {
                similar_skus.insert(claim.line, format!("the one in line {}", claims[0].line));
            }
        }
        self.dates.sort();
        Lookalikes {
            new: self,
            similar_skus,
        }
    }
}

/// The new SKUs, and the other SKUs that they resemble.
#[derive(Debug)]
pub(super) struct Lookalikes {
    new: NewSkus,
    /// Maps the line of each suspicious SKU to a description of the SKU it resembles, for use in
    /// the warning.
    pub(super) similar_skus: HashMap<u64, String>,
}

impl Lookalikes {
    /// Checks whether any new SKU resembles this stored one. The comparison runs here because the
    /// database can only look up exact SKUs.
    pub(super) fn compare_with_stored_sku(&mut self, known: &Sku) {
        if self.new.texts.is_empty() {
            return;
        }
        for form in damaged_forms(known.as_str()) {
            let lines = match form {
                SkuComparisonKey::Text(text) => self.new.texts.conflicting_lines(text, known),
                SkuComparisonKey::Date(date) => self.new.dates.conflicting_lines(date, known),
            };
            for line in lines {
                self.similar_skus.insert(line, quoted(known.as_str()));
            }
        }
    }
}
