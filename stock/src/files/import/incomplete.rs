//! Finds the records that would be set from only some of their rows, because another one is
//! invalid.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, RandomState};

use super::batches::{ResolvedRow, RowTarget};
use super::objections::{Objection, Objections};
use crate::domain::operation::Id;
use crate::domain::sku::Sku;
use crate::files::read::file::StockFile;
use crate::files::read::rows::RowEntry;
use crate::files::read::totals::Label;

/// How a row refers to a variant. SKUs are tracked as well as ids, because a new SKU may only get
/// its variant during the import.
#[derive(Clone, Copy, Hash)]
enum VariantRef<'a> {
    Sku(&'a Sku),
    Id(Id),
}

#[derive(Debug, Default)]
pub(super) struct InvalidRows {
    hasher: RandomState,
    /// For each record, the first invalid line that may refer to it. Only the hash of the variant
    /// and the warehouse is stored. Without a warehouse, the line may refer to any record of the
    /// variant.
    lines: HashMap<u64, u64>,
    /// The last line that names an item, if it is valid.
    above: Option<u64>,
    /// The lines of valid rows, each with a line below it that may continue it.
    continued: Vec<(u64, u64)>,
}

impl InvalidRows {
    pub(super) fn add(&mut self, targets: &[RowTarget]) {
        for target in targets {
            let ids = target.variant_ids.iter().copied().map(VariantRef::Id);
            for variant in ids.chain(target.sku.as_ref().map(VariantRef::Sku)) {
                let record = self.hasher.hash_one((variant, target.warehouse_id));
                self.lines.entry(record).or_insert(target.line);
            }
        }
    }

    /// If rows are added up, a row without a SKU may have more units for the row above it, because
    /// reports often print a SKU only once.
    pub(super) fn note_row(&mut self, entry: &RowEntry<ResolvedRow>, file: &StockFile) {
        if !entry.lacks_sku_and_id {
            self.above = entry.valid_row().map(|_| entry.line);
        } else if let Some(above) = self.above
            && entry.content.is_err()
            && entry.label != Some(Label::Alone)
            && file.options.sums_repeated_rows()
        {
            self.continued.push((above, entry.line));
        }
    }

    pub(super) fn check_continued_rows(&self, closing_total: Option<u64>, to: &mut Objections) {
        for &(above, line) in &self.continued {
            if Some(line) != closing_total {
                to.raise(above, Objection::Incomplete { line });
            }
        }
    }

    pub(super) fn objection_to(&self, resolved: &ResolvedRow) -> Option<Objection> {
        if self.lines.is_empty() {
            return None;
        }
        let name = &resolved.row.name;
        let sku = name.sku.as_ref().map(VariantRef::Sku);
        let variants = sku
            .into_iter()
            .chain(resolved.variant_id.map(VariantRef::Id));
        let mut records =
            variants.flat_map(|variant| [(variant, Some(name.warehouse_id)), (variant, None)]);
        let &line = records.find_map(|record| self.lines.get(&self.hasher.hash_one(record)))?;
        Some(Objection::Incomplete { line })
    }
}
