//! Finds rows that repeat or contradict each other. Only hashes are stored, so each row costs a few
//! dozen bytes.

use std::collections::{HashMap, HashSet};
use std::hash::BuildHasher as _;
use std::ops::Add;

use super::batches::{ResolvedRow, RowTarget};
use super::claims::{LineClaim, LineClaims};
use super::objections::{Objection, Objections};
use super::totals::{Part, check_parts};
use crate::domain::operation::{Id, Quantity};
use crate::domain::sku::Sku;
use crate::files::read::columns::{ColumnRole, Columns};
use crate::files::read::file::StockFile;
use crate::files::read::rows::SignedUnits;
use crate::files::read::totals::Mark;

/// How a row relates to the other rows for its record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RowRelation {
    /// The row duplicates an earlier one, or its units were summed into an earlier one.
    Repeat,
    /// The row represents all rows for its record, and these are their summed units.
    Total(RowUnits),
}

/// What a comparison of the rows has found, by line number.
#[derive(Debug, Default)]
pub(super) struct Repeats {
    pub(super) relations: HashMap<u64, RowRelation>,
    /// The product that the file gives a row's variant, if the row itself has none.
    pub(super) products: HashMap<u64, Id>,
}

impl Repeats {
    /// Lets the first of a record's rows represent the sum of all.
    fn add_up(&mut self, rows: &[LineClaim<Part>], columns: &Columns, to: &mut Objections) {
        let has_units = |row: &&LineClaim<Part>| row.detail.units != Some(SignedUnits::default());
        let parts = Vec::from_iter(rows.iter().filter(has_units).cloned());
        let Some(first) = parts.first() else {
            return;
        };
        let Some(total) = RowUnits::total(&parts, columns) else {
            return to.raise(first.line, Objection::SumTooLarge);
        };
        let repeated = parts.iter().map(|part| (part.line, RowRelation::Repeat));
        self.relations.extend(repeated);
        self.relations.insert(first.line, RowRelation::Total(total));
        raise_contradictions(&parts, ColumnRole::ProductId, to);
        check_parts(&parts, to);
        for row in rows {
            let Some(SignedUnits { quantity, expected }) = row.detail.units else {
                to.raise(row.line, Objection::Unsummable);
                continue;
            };
            // In an export, `expected` is the whole record's stock, and cannot replace a count.
            let is_gap = if columns.is_export() {
                total.quantity.is_some()
            } else {
                expected.is_none()
            };
            if quantity.is_none() && is_gap {
                to.raise(row.line, Objection::Gap);
            }
        }
    }

    /// Lets the first of a record's rows represent the others, which must agree with it.
    fn keep_first(&mut self, rows: &[LineClaim<u64>], to: &mut Objections) {
        raise_contradictions(rows, ColumnRole::Quantity, to);
        for (line, other) in differing_lines(rows, |row| row.detail) {
            to.raise(line, Objection::Similar { other });
        }
        let repeated = rows[1..].iter().map(|row| (row.line, RowRelation::Repeat));
        self.relations.extend(repeated);
    }

    /// Gives the product in some rows of a variant to those that have none.
    fn share_product(
        &mut self,
        rows: &[LineClaim<Option<Id>>],
        file: &StockFile,
        to: &mut Objections,
    ) {
        let (named, others): (Vec<_>, Vec<_>) =
            rows.iter().copied().partition(|row| row.detail.is_some());
        let Some(product_id) = named.first().and_then(|row| row.detail) else {
            return;
        };
        // An export must load as it is, even if its shop has given a variant two products.
        if file.options.regroup || !file.columns().is_surely_export() {
            raise_contradictions(&named, ColumnRole::ProductId, to);
        }
        self.products
            .extend(others.iter().map(|row| (row.line, product_id)));
    }
}

/// The summed units of a record's rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct RowUnits {
    pub(super) quantity: Option<Quantity>,
    pub(super) expected: Option<Quantity>,
}

impl RowUnits {
    /// Sums the rows of one record, and raises a negative sum to zero. In an export, every row
    /// repeats the stock of the whole record, so `expected` is not summed. In other files, a row
    /// without a count contributes its expected units instead. `None` if a sum is too large.
    fn total(parts: &[LineClaim<Part>], columns: &Columns) -> Option<Self> {
        let parts = || parts.iter().filter_map(|claim| claim.detail.units);
        let counted = sum_or_zero(parts().filter_map(|part| part.quantity));
        let expected = parts().filter_map(|part| part.expected);
        let (quantity, expected) = if columns.is_export() {
            (counted, sum_or_zero(expected.max()))
        } else {
            let counted_or_expected = parts().filter_map(|part| part.quantity.or(part.expected));
            (
                counted.and(sum_or_zero(counted_or_expected)),
                sum_or_zero(expected),
            )
        };
        Some(Self {
            quantity: quantity.map(Quantity::new).transpose().ok()?,
            expected: expected.map(Quantity::new).transpose().ok()?,
        })
    }
}

/// Adds numbers up, and raises a negative sum to zero. Returns `None` if there are no numbers.
fn sum_or_zero(numbers: impl IntoIterator<Item = i64>) -> Option<u64> {
    let sum = numbers.into_iter().map(i128::from).reduce(Add::add)?;
    Some(u64::try_from(sum.max(0)).unwrap_or(u64::MAX))
}

/// The claims of all rows so far.
#[derive(Debug, Default)]
pub(super) struct RepeatFinder {
    /// One claim per row, with the hash of the row's cells as its detail, or 0 if they do not
    /// matter. Empty if rows are summed.
    records: LineClaims<u64>,
    /// Empty unless the rows are added up.
    parts: LineClaims<Part>,
    /// The rows of each variant, marked if they have no warehouse. Empty unless such rows get a
    /// default one.
    variants: LineClaims<Part>,
    variants_of_new_skus: LineClaims,
    new_skus_of_variants: LineClaims,
    products_of_variants: LineClaims<Option<Id>>,
    /// The hashes of the SKUs that were new in an earlier row. Empty unless the rows are added up.
    new_skus: HashSet<u64>,
}

impl RepeatFinder {
    /// Records the claims that a row makes.
    pub(super) fn add(&mut self, resolved: &ResolvedRow, cells_hash: u64, file: &StockFile) {
        let row = &resolved.row;
        let new_sku = if file.options.sums_repeated_rows() {
            self.sku_if_first_seen_new(resolved)
        } else {
            resolved.new_sku.as_ref()
        };
        let variant_id = new_sku.map_or(resolved.variant_id, |_| row.name.variant_id);
        let variant = variant_id.ok_or(&row.name.sku);
        if gives_or_takes_product(resolved, file) {
            self.products_of_variants
                .add(row.line, variant, row.product_id, row.product_id);
        }
        if !row.has_quantity_or_expected() {
            return;
        }
        let record = (variant, row.name.warehouse_id);
        let names = (row.product_id, new_sku);
        let part = |marks| Part {
            units: row.signed,
            marks,
        };
        if file.options.sums_repeated_rows() {
            self.parts
                .add(row.line, record, names, part(row.marks.clone()));
        } else {
            // Rows without units give the same stock, whether they are summed or not.
            let has_units = row
                .quantity
                .or(row.expected)
                .is_some_and(|units| units.get() > 0);
            let must_be_same = has_units && !file.options.expects_repeated_quantities();
            let cells = if must_be_same { cells_hash } else { 0 };
            self.records
                .add(row.line, record, (row.quantity, row.expected, names), cells);
        }
        if let Some(position) = file.warehouse_column_with_default() {
            let mut marks = row.marks.clone();
            marks.retain(|mark| *mark == Mark::Empty(position));
            self.variants.add(row.line, variant, (), part(marks));
        }
        let Some(sku) = new_sku else {
            return;
        };
        if file.columns().position(ColumnRole::VariantId).is_some() {
            self.variants_of_new_skus
                .add(row.line, sku, row.name.variant_id, ());
        }
        if let Some(variant_id) = row.name.variant_id {
            self.new_skus_of_variants.add(row.line, variant_id, sku, ());
        }
    }

    /// Records the rows that are part of a sum, but have no units.
    pub(super) fn add_gaps(&mut self, targets: &[RowTarget]) {
        for target in targets {
            let variant = target.variant_ids.first().copied().ok_or(&target.sku);
            let record = (variant, target.warehouse_id.unwrap_or_default());
            let (units, marks) = (Some(SignedUnits::default()), Vec::new());
            self.parts
                .add(target.line, record, (), Part { units, marks });
        }
    }

    /// Returns the row's SKU if it was new when it first appeared in the file. Another import may
    /// create the SKU between two batches, but its rows must still be summed together.
    fn sku_if_first_seen_new<'a>(&mut self, resolved: &'a ResolvedRow) -> Option<&'a Sku> {
        let sku = resolved.row.name.sku.as_ref()?;
        let hash = self.new_skus.hasher().hash_one(sku);
        if resolved.new_sku.is_some() {
            self.new_skus.insert(hash);
        }
        self.new_skus.contains(&hash).then_some(sku)
    }

    /// Compares the rows. If they contradict each other, none of them is trusted.
    pub(super) fn compare(&mut self, file: &StockFile, to: &mut Objections) -> Repeats {
        let mut repeats = Repeats::default();
        for rows in self.variants_of_new_skus.groups() {
            raise_contradictions(rows, ColumnRole::VariantId, to);
        }
        for rows in self.new_skus_of_variants.groups() {
            raise_contradictions(rows, ColumnRole::Sku, to);
        }
        for rows in self.products_of_variants.groups() {
            repeats.share_product(rows, file, to);
        }
        for rows in self.variants.groups() {
            check_parts(rows, to);
        }
        for rows in self.records.groups() {
            repeats.keep_first(rows, to);
        }
        for rows in self.parts.groups() {
            repeats.add_up(rows, file.columns(), to);
        }
        repeats
    }

    /// Objects to all rows of each record that has an objection to one of them.
    pub(super) fn extend_to_whole_records(&mut self, to: &mut Objections) {
        fn extend<T>(rows: &[LineClaim<T>], to: &mut Objections) {
            let lines = rows.iter().map(|row| row.line);
            if let Some(line) = lines.clone().find(|line| to.to_rows.contains_key(line)) {
                lines.for_each(|other| to.raise(other, Objection::Incomplete { line }));
            }
        }
        self.records.groups().for_each(|rows| extend(rows, to));
        self.parts.groups().for_each(|rows| extend(rows, to));
    }
}

/// Whether a row gives its variant a product, or needs one from the variant's other rows.
fn gives_or_takes_product(resolved: &ResolvedRow, file: &StockFile) -> bool {
    let has_products = file.columns().position(ColumnRole::ProductId).is_some();
    let regroups = file.options.regroup && resolved.row.product_id.is_some();
    (has_products && resolved.record.is_none()) || regroups
}

fn raise_contradictions<T>(rows: &[LineClaim<T>], role: ColumnRole, to: &mut Objections) {
    for (line, other) in differing_lines(rows, |row| row.value) {
        to.raise(line, Objection::Contradiction { other, role });
    }
}

/// Pairs the line of each row with one that has another value. Returns nothing if all agree.
fn differing_lines<T>(rows: &[LineClaim<T>], value: fn(&LineClaim<T>) -> u64) -> Vec<(u64, u64)> {
    let first = &rows[0];
    let Some(second) = rows.iter().find(|row| value(row) != value(first)) else {
        return Vec::new();
    };
    let other = |row| {
        if value(row) == value(first) {
            second
        } else {
            first
        }
    };
    rows.iter().map(|row| (row.line, other(row).line)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::note::Reference;
    use crate::domain::operation::Id;
    use crate::files::read::options::Options;
    use crate::files::read::reader::RowReader;
    use crate::files::read::source::RereadableFile;

    #[test]
    fn an_import_sums_the_rows_of_a_sku_that_another_import_creates_meanwhile() {
        let source = RereadableFile::copy_to_temp_file(
            "sku,qty\nMUG,5\nMUG,7\n".as_bytes(),
            encoding_rs::UTF_8,
        )
        .unwrap();
        let mut options = Options::default();
        options.add = Reference::new("7").ok();
        let file = StockFile::new(source, &options).unwrap();
        let (mut rows, mut repeats) = (RowReader::new(&file).unwrap(), RepeatFinder::default());
        for variant_id in [None, Id::new(1).ok()] {
            let entry = rows.next_entry().unwrap().unwrap();
            let row = entry.content.unwrap().unwrap();
            let resolved = ResolvedRow {
                new_sku: row.name.sku.clone().filter(|_| variant_id.is_none()),
                row,
                variant_id,
                record: None,
                other_product: None,
            };
            repeats.add(&resolved, entry.cells_hash, &file);
        }
        let total = RowRelation::Total(RowUnits {
            quantity: Quantity::new(12).ok(),
            expected: None,
        });
        let expected = HashMap::from([(2, total), (3, RowRelation::Repeat)]);
        assert_eq!(
            repeats
                .compare(&file, &mut Objections::new(&options))
                .relations,
            expected
        );
    }
}
