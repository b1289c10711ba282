//! Finds rows that repeat or contradict each other. It keeps hashes, so a row costs some dozen
//! bytes.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher as _, Hash, RandomState};

use super::batches::Found;
use crate::domain::operation::Quantity;
use crate::domain::sku::Sku;
use crate::files::error::Problem;
use crate::files::read::columns::{Columns, Role};
use crate::files::read::file::StockFile;
use crate::files::read::rows::Row;

/// A line says that a subject has a value. Both are hashes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Claim<T> {
    subject: u64,
    pub(super) line: u64,
    pub(super) value: u64,
    detail: T,
}

/// Claims about one kind of subject.
#[derive(Debug, Default)]
pub(super) struct Claims<T = ()> {
    hasher: RandomState,
    claims: Vec<Claim<T>>,
}

impl<T> Claims<T> {
    pub(super) fn add(&mut self, line: u64, subject: impl Hash, value: impl Hash, detail: T) {
        self.claims.push(Claim {
            subject: self.hasher.hash_one(&subject),
            line,
            // Hash the subject together with the value. Then two subjects whose hashes collide
            // never seem to have the same value.
            value: self.hasher.hash_one((value, &subject)),
            detail,
        });
    }

    pub(super) fn is_empty(&self) -> bool {
        self.claims.is_empty()
    }

    pub(super) fn sort(&mut self) {
        self.claims
            .sort_unstable_by_key(|claim| (claim.subject, claim.line));
    }

    /// Sorts the claims, and returns those of each subject in the order of their lines.
    pub(super) fn by_subject(&mut self) -> impl Iterator<Item = &[Claim<T>]> {
        self.sort();
        self.claims.chunk_by(|a, b| a.subject == b.subject)
    }

    /// The lines that give this subject another value. The claims must be sorted.
    pub(super) fn lines_against(&self, subject: impl Hash, value: impl Hash) -> Vec<u64> {
        let value = self.hasher.hash_one((value, &subject));
        let subject = self.hasher.hash_one(&subject);
        let first = self.claims.partition_point(|claim| claim.subject < subject);
        let rest = self.claims[first..].iter();
        let claims = rest.take_while(|claim| claim.subject == subject);
        let others = claims.filter(|claim| claim.value != value);
        others.map(|claim| claim.line).collect()
    }
}

/// What a row is to another row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// An earlier row says the same, or has the units of this one too.
    Repeat,
    /// The row in the `first` line has the same values, but differs in other cells.
    Similar { first: u64 },
    /// The row stands for all rows of its record, which have these units together.
    Total(Units),
    /// The row in the `other` line has another value in the column with this role.
    Contradiction { other: u64, role: Role },
}

/// The units of one or more rows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Units {
    quantity: Option<u64>,
    expected: Option<u64>,
}

impl Units {
    /// Each row of an export has the stock of the whole record. In other files, a row without a
    /// count has its expected units.
    fn total(parts: &[Claim<Self>], columns: &Columns) -> Self {
        let parts = || parts.iter().map(|claim| claim.detail);
        let counted = parts().filter_map(|part| part.quantity);
        let counted = counted.reduce(u64::saturating_add);
        let expected = parts().filter_map(|part| part.expected);
        if columns.is_export() {
            return Self {
                quantity: counted,
                expected: expected.max(),
            };
        }
        let uncounted = parts().filter(|part| part.quantity.is_none());
        let uncounted = uncounted.filter_map(|part| part.expected);
        Self {
            quantity: counted.map(|counted| uncounted.fold(counted, u64::saturating_add)),
            expected: expected.reduce(u64::saturating_add),
        }
    }

    /// Replaces the units of a row.
    pub(super) fn give_to(self, row: &mut Row, columns: &Columns) -> Result<(), Problem> {
        let checked = |units: Option<u64>| {
            units.map(Quantity::new).transpose().map_err(|error| {
                let cause = format!("the sum of this record's rows is too large: {error}");
                row.problem(columns, Role::Quantity, cause)
            })
        };
        let quantity = checked(self.quantity)?;
        let expected = checked(self.expected)?;
        row.quantity = quantity;
        row.expected = expected;
        Ok(())
    }
}

/// The claims of all rows so far.
#[derive(Debug, Default)]
pub(super) struct Repeats {
    /// Each has the hash of its cells. Empty if the rows are added up.
    records: Claims<u64>,
    /// Empty unless the rows are added up.
    parts: Claims<Units>,
    variants_of_new_skus: Claims,
    new_skus_of_variants: Claims,
    /// Empty unless the import regroups.
    products_of_variants: Claims,
    /// The hashes of the SKUs that were new in an earlier row. Empty unless the rows are added up.
    new_skus: HashSet<u64>,
}

impl Repeats {
    /// Adds a row, whose cells have the hash `text`.
    pub(super) fn add(&mut self, found: &Found, text: u64, file: &StockFile) {
        let row = &found.row;
        let new_sku = if file.options.sums_rows() {
            self.first_seen_as_new(found)
        } else {
            found.new_sku.as_ref()
        };
        let variant_id = new_sku.map_or(found.variant_id, |_| row.name.variant_id);
        let variant = variant_id.ok_or(&row.name.sku);
        if file.options.regroup && row.product_id.is_some() {
            self.products_of_variants
                .add(row.line, variant, row.product_id, ());
        }
        if !row.has_units() {
            return;
        }
        let record = (variant, row.name.warehouse_id);
        let names = (row.product_id, new_sku);
        if file.options.sums_rows() {
            let units = Units {
                quantity: row.quantity.map(Quantity::get),
                expected: row.expected.map(Quantity::get),
            };
            self.parts.add(row.line, record, names, units);
        } else {
            let values = (row.quantity, row.expected, names);
            self.records.add(row.line, record, values, text);
        }
        let Some(sku) = new_sku else {
            return;
        };
        if file.columns().position(Role::VariantId).is_some() {
            self.variants_of_new_skus
                .add(row.line, sku, row.name.variant_id, ());
        }
        if let Some(variant_id) = row.name.variant_id {
            self.new_skus_of_variants.add(row.line, variant_id, sku, ());
        }
    }

    /// The SKU of a row, if it was new in its first row. Another import can create it between two
    /// batches, and its rows must still have one sum.
    fn first_seen_as_new<'a>(&mut self, found: &'a Found) -> Option<&'a Sku> {
        let sku = found.row.name.sku.as_ref()?;
        let hash = self.new_skus.hasher().hash_one(sku);
        if found.new_sku.is_some() {
            self.new_skus.insert(hash);
        }
        self.new_skus.contains(&hash).then_some(sku)
    }

    /// The verdicts by line. If rows contradict each other, none of them is trusted.
    pub(super) fn into_verdicts(mut self, columns: &Columns) -> HashMap<u64, Verdict> {
        let mut verdicts = HashMap::new();
        for claims in self.records.by_subject() {
            let first = claims[0].line;
            for claim in &claims[1..] {
                let verdict = if claim.detail == claims[0].detail {
                    Verdict::Repeat
                } else {
                    Verdict::Similar { first }
                };
                verdicts.insert(claim.line, verdict);
            }
            verdicts.extend(contradictions(claims, Role::Quantity));
        }
        for parts in self.parts.by_subject().filter(|parts| parts.len() > 1) {
            verdicts.extend(parts.iter().map(|part| (part.line, Verdict::Repeat)));
            verdicts.insert(parts[0].line, Verdict::Total(Units::total(parts, columns)));
            verdicts.extend(contradictions(parts, Role::ProductId));
        }
        for claims in self.products_of_variants.by_subject() {
            verdicts.extend(contradictions(claims, Role::ProductId));
        }
        for claims in self.variants_of_new_skus.by_subject() {
            verdicts.extend(contradictions(claims, Role::VariantId));
        }
        for claims in self.new_skus_of_variants.by_subject() {
            verdicts.extend(contradictions(claims, Role::Sku));
        }
        verdicts
    }
}

/// Pairs each line with one that has another value. Empty if all agree.
fn contradictions<T>(claims: &[Claim<T>], role: Role) -> Vec<(u64, Verdict)> {
    let first = &claims[0];
    let Some(second) = claims.iter().find(|claim| claim.value != first.value) else {
        return Vec::new();
    };
    let verdict = |claim: &Claim<T>| {
        let other = if claim.value == first.value {
            second.line
        } else {
            first.line
        };
        (claim.line, Verdict::Contradiction { other, role })
    };
    claims.iter().map(verdict).collect()
}

/// The message for a [`Verdict::Contradiction`].
pub(super) fn contradiction(row: &Row, other: u64, role: Role, file: &StockFile) -> Problem {
    let columns = file.columns();
    let what = match role {
        Role::VariantId => "gives this SKU another variant",
        Role::Sku => "gives this variant another SKU",
        Role::ProductId => "gives this variant another product or SKU",
        _ => &format!(
            "has the same record with different values. {}",
            file.advice_for_repeats()
        ),
    };
    let ids = if role == Role::Sku {
        Role::VariantId
    } else {
        role
    };
    let cause = columns.about_ids(ids, format_args!("line {other} {what}"));
    row.problem(columns, role, cause)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::note::Reference;
    use crate::domain::operation::Id;
    use crate::files::read::options::Options;
    use crate::files::read::reader::Rows;
    use crate::files::read::source::Source;

    #[test]
    fn an_import_sums_the_rows_of_a_sku_that_another_import_creates_meanwhile() {
        let source = Source::copy_of("sku,qty\nMUG,5\nMUG,7\n".as_bytes(), None).unwrap();
        let mut options = Options::default();
        options.add = Reference::new("7").ok();
        let file = StockFile::new(source, &options).unwrap();
        let (mut rows, mut repeats) = (Rows::new(&file).unwrap(), Repeats::default());
        for variant_id in [None, Id::new(1).ok()] {
            let entry = rows.next_entry().unwrap().unwrap();
            let row = entry.content.unwrap().unwrap();
            let found = Found {
                new_sku: row.name.sku.clone().filter(|_| variant_id.is_none()),
                row,
                variant_id,
                record: None,
                other_product: None,
            };
            repeats.add(&found, entry.text, &file);
        }
        let total = Verdict::Total(Units {
            quantity: Some(12),
            expected: None,
        });
        let expected = HashMap::from([(2, total), (3, Verdict::Repeat)]);
        assert_eq!(repeats.into_verdicts(file.columns()), expected);
    }
}
