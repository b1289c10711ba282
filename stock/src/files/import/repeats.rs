//! Finds rows that repeat or contradict each other. Only hashes are stored, so each row costs a few
//! dozen bytes.

use std::collections::{HashMap, HashSet};
use std::hash::BuildHasher as _;
use std::ops::Add;

use super::batches::ResolvedRow;
use super::claims::{LineClaim, LineClaims};
use super::subtotals::{Part, SubtotalFinder};
use crate::domain::operation::{Id, Quantity};
use crate::domain::sku::Sku;
use crate::files::error::RowProblem;
use crate::files::read::columns::{ColumnRole, Columns};
use crate::files::read::file::StockFile;
use crate::files::read::rows::{HeldBackUnits, Row};
use crate::files::read::sums::Label;

/// How a row relates to other rows about the same record, variant or SKU.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RowRelation {
    /// The row duplicates an earlier one, or its units were summed into an earlier one.
    Repeat,
    /// The row in the `first` line has the same values, but differs in other cells.
    Similar { first: u64 },
    /// The row represents all rows for its record, and these are their summed units.
    Total(RowUnits),
    /// The row is the sum of other rows for its record, as this `label` shows.
    Subtotal { label: Label },
    /// The row in this `line` has a negative number whose size is unknown.
    Unsummable { line: u64 },
    /// The row in the `other` line has another value in the column with this role.
    Contradiction { other: u64, role: ColumnRole },
}

impl RowRelation {
    pub(super) fn is_invalid(&self) -> bool {
        matches!(
            self,
            Self::Contradiction { .. } | Self::Unsummable { .. } | Self::Subtotal { .. }
        )
    }
}

/// What a comparison of the rows has found, by line number.
#[derive(Debug, Default)]
pub(super) struct Repeats {
    pub(super) relations: HashMap<u64, RowRelation>,
    /// The rows that are counted although they may be subtotals, each with its label if it has
    /// one.
    pub(super) doubtful: HashMap<u64, Option<Label>>,
    /// The units held back by a row, and by all other rows that it represents.
    pub(super) held_back: HashMap<u64, Vec<HeldBackUnits>>,
    /// The first product that the file gives a row's variant, if the row has none or another one.
    pub(super) products: HashMap<u64, Id>,
}

impl Repeats {
    /// Removes a record's subtotals from its rows, and returns the rest, which is never empty.
    fn set_subtotals_aside(
        &mut self,
        parts: &[LineClaim<Part>],
        finder: &SubtotalFinder,
    ) -> Vec<LineClaim<Part>> {
        let subtotals = finder.subtotals(parts);
        let mut counted = parts.to_vec();
        if subtotals.len() == parts.len() {
            // With nothing to sum up, the labels may be names after all.
            let labelled = subtotals
                .into_iter()
                .map(|(line, label)| (line, Some(label)));
            self.doubtful.extend(labelled);
            return counted;
        }
        counted.retain(|part| !subtotals.contains_key(&part.line));
        for (line, label) in subtotals {
            self.relations.insert(line, RowRelation::Subtotal { label });
        }
        self.doubtful.extend(finder.doubtful_rows(&counted));
        counted
    }

    /// Lets the first of a record's rows represent the sum of all.
    fn add_up(&mut self, parts: &[LineClaim<Part>], columns: &Columns) {
        let relations = &mut self.relations;
        relations.extend(parts.iter().map(|part| (part.line, RowRelation::Repeat)));
        relations.insert(
            parts[0].line,
            RowRelation::Total(RowUnits::total(parts, columns)),
        );
        if let Some(&LineClaim { line, .. }) = parts.iter().find(|part| part.detail.units.is_none())
        {
            let relation = RowRelation::Unsummable { line };
            relations.extend(parts.iter().map(|part| (part.line, relation)));
        }
        relations.extend(find_contradictions(parts, ColumnRole::ProductId));
        self.move_held_back_units_to_first_row(parts);
    }

    /// Finds the first product in the rows of one variant. If the import regroups, they must all
    /// agree on it.
    fn share_product(&mut self, claims: &[LineClaim<Option<Id>>], file: &StockFile) {
        let regroups = file.options.regroup;
        let is_valid = |line| {
            !self
                .relations
                .get(&line)
                .is_some_and(RowRelation::is_invalid)
        };
        let mut claims = claims.to_vec();
        claims.retain(|claim| regroups || is_valid(claim.line));
        let named = Vec::from_iter(
            claims
                .iter()
                .copied()
                .filter(|claim| claim.detail.is_some()),
        );
        let Some(product_id) = named.first().and_then(|claim| claim.detail) else {
            return;
        };
        let contradictions = find_contradictions(&named, ColumnRole::ProductId);
        if regroups && !contradictions.is_empty() {
            self.relations.extend(contradictions);
            return;
        }
        let others = claims
            .iter()
            .filter(|claim| claim.detail != Some(product_id));
        self.products
            .extend(others.map(|claim| (claim.line, product_id)));
    }

    fn move_held_back_units_to_first_row<T>(&mut self, rows: &[LineClaim<T>]) {
        for row in &rows[1..] {
            if let Some(units) = self.held_back.remove(&row.line) {
                self.held_back
                    .entry(rows[0].line)
                    .or_default()
                    .extend(units);
            }
        }
    }
}

/// The summed units of a record's rows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct RowUnits {
    quantity: Option<u64>,
    expected: Option<u64>,
}

impl RowUnits {
    /// Sums the rows of one record, and raises a negative sum to zero. In an export, every row
    /// repeats the stock of the whole record, so `expected` is not summed. In other files, a row
    /// without a count contributes its expected units instead.
    fn total(parts: &[LineClaim<Part>], columns: &Columns) -> Self {
        let parts = || parts.iter().filter_map(|claim| claim.detail.units);
        let counted = sum_or_zero(parts().filter_map(|part| part.quantity));
        let expected = parts().filter_map(|part| part.expected);
        if columns.is_export() {
            return Self {
                quantity: counted,
                expected: sum_or_zero(expected.max()),
            };
        }
        let counted_or_expected = parts().filter_map(|part| part.quantity.or(part.expected));
        Self {
            quantity: counted.and(sum_or_zero(counted_or_expected)),
            expected: sum_or_zero(expected),
        }
    }

    /// Replaces the units of a row.
    pub(super) fn overwrite_units_of(
        self,
        row: &mut Row,
        columns: &Columns,
    ) -> Result<(), RowProblem> {
        let checked = |units: Option<u64>| {
            units.map(Quantity::new).transpose().map_err(|error| {
                let cause = format!("the sum of this record's rows is too large: {error}");
                row.problem_in_column(columns, ColumnRole::Quantity, cause)
            })
        };
        let quantity = checked(self.quantity)?;
        let expected = checked(self.expected)?;
        row.quantity = quantity;
        row.expected = expected;
        Ok(())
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
    /// One claim per row, with the hash of the row's cells as its detail. Empty if rows are
    /// summed.
    records: LineClaims<u64>,
    /// Empty unless the rows are added up.
    parts: LineClaims<Part>,
    subtotals: SubtotalFinder,
    /// By line number, for the rows that hold back any units.
    held_back: HashMap<u64, Vec<HeldBackUnits>>,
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
        if !row.held_back.is_empty() {
            self.held_back.insert(row.line, row.held_back.clone());
        }
        if file.options.sums_repeated_rows() {
            let (units, empty_cells) = (row.signed, row.subtotal_hints.empty_cells);
            self.parts
                .add(row.line, record, names, Part { units, empty_cells });
            self.subtotals.add_labels(row);
        } else {
            let values = (row.quantity, row.expected, names);
            self.records.add(row.line, record, values, cells_hash);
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
    pub(super) fn into_repeats(mut self, file: &StockFile) -> Repeats {
        let columns = file.columns();
        let mut repeats = Repeats {
            held_back: self.held_back,
            ..Repeats::default()
        };
        for claims in self.records.by_subject().filter(|claims| claims.len() > 1) {
            let first = claims[0].line;
            for claim in &claims[1..] {
                let relation = if claim.detail == claims[0].detail {
                    RowRelation::Repeat
                } else {
                    RowRelation::Similar { first }
                };
                repeats.relations.insert(claim.line, relation);
            }
            repeats
                .relations
                .extend(find_contradictions(claims, ColumnRole::Quantity));
            repeats.move_held_back_units_to_first_row(claims);
        }
        for parts in self.parts.by_subject() {
            self.subtotals.count_votes(parts);
        }
        for parts in self.parts.by_subject().filter(|parts| parts.len() > 1) {
            let counted = repeats.set_subtotals_aside(parts, &self.subtotals);
            repeats.add_up(&counted, columns);
        }
        let variants = self.products_of_variants.by_subject();
        for claims in variants.filter(|claims| claims.len() > 1) {
            repeats.share_product(claims, file);
        }
        let relations = &mut repeats.relations;
        for claims in self.variants_of_new_skus.by_subject() {
            relations.extend(find_contradictions(claims, ColumnRole::VariantId));
        }
        for claims in self.new_skus_of_variants.by_subject() {
            relations.extend(find_contradictions(claims, ColumnRole::Sku));
        }
        repeats
    }
}

/// Whether a row gives its variant a product, or needs one from the variant's other rows.
fn gives_or_takes_product(resolved: &ResolvedRow, file: &StockFile) -> bool {
    let is_new = resolved.record.is_none();
    if file.options.regroup {
        return is_new || resolved.row.product_id.is_some();
    }
    // A stored product comes first, unless it is only the default, which is the variant's id.
    let other = resolved.other_product;
    let is_overruled = other.is_some() && other != resolved.variant_id;
    is_new && !is_overruled && file.columns().position(ColumnRole::ProductId).is_some()
}

/// Pairs each line with a line that contradicts it. Returns nothing if all the values agree.
fn find_contradictions<T>(claims: &[LineClaim<T>], role: ColumnRole) -> Vec<(u64, RowRelation)> {
    let first = &claims[0];
    let Some(second) = claims.iter().find(|claim| claim.value != first.value) else {
        return Vec::new();
    };
    let relation = |claim: &LineClaim<T>| {
        let other = if claim.value == first.value {
            second.line
        } else {
            first.line
        };
        (claim.line, RowRelation::Contradiction { other, role })
    };
    claims.iter().map(relation).collect()
}

/// The message for a [`RowRelation::Contradiction`].
pub(super) fn contradiction_problem(
    row: &Row,
    other: u64,
    role: ColumnRole,
    file: &StockFile,
) -> RowProblem {
    let columns = file.columns();
    let what = match role {
        ColumnRole::VariantId => "gives this SKU another variant",
        ColumnRole::Sku => "gives this variant another SKU",
        ColumnRole::ProductId => "gives this variant another product or SKU",
        _ => &format!(
            "has the same record with different values. {}",
            file.advice_for_repeated_skus()
        ),
    };
    let ids = if role == ColumnRole::Sku {
        ColumnRole::VariantId
    } else {
        role
    };
    let cause = columns.with_supplier_id_advice(ids, format_args!("line {other} {what}"));
    row.problem_in_column(columns, role, cause)
}

/// The message for a [`RowRelation::Unsummable`].
pub(super) fn unsummable_problem(row: &Row, line: u64, columns: &Columns) -> RowProblem {
    let cause = format!(
        "the negative number in line {line} cannot be read as whole units, so none of this \
         record's rows is applied; correct it, or name the file's decimal mark with --decimal"
    );
    row.problem_in_column(columns, row.name.identifying_role(), cause)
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
            quantity: Some(12),
            expected: None,
        });
        let expected = HashMap::from([(2, total), (3, RowRelation::Repeat)]);
        assert_eq!(repeats.into_repeats(&file).relations, expected);
    }
}
