//! Finds rows that repeat or contradict each other, in 24 bytes for each claim of a row.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, Hash, RandomState};

use super::batches::Found;
use super::columns::{Columns, Role};
use super::error::Problem;

/// A line says that a subject has a value. Both are hashes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Claim {
    pub(super) subject: u64,
    pub(super) line: u64,
    pub(super) value: u64,
}

/// Claims about one kind of subject.
#[derive(Debug, Default)]
pub(super) struct Claims {
    hasher: RandomState,
    claims: Vec<Claim>,
}

impl Claims {
    pub(super) fn claim(&self, line: u64, subject: impl Hash, value: impl Hash) -> Claim {
        Claim {
            subject: self.hasher.hash_one(&subject),
            line,
            // With the subject, so that subjects with the same hash never seem to agree.
            value: self.hasher.hash_one((value, &subject)),
        }
    }

    pub(super) fn add(&mut self, line: u64, subject: impl Hash, value: impl Hash) {
        self.claims.push(self.claim(line, subject, value));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.claims.is_empty()
    }

    /// The claims of each subject, in the order of their lines.
    pub(super) fn by_subject(&mut self) -> impl Iterator<Item = &[Claim]> {
        self.claims.sort_unstable();
        self.claims.chunk_by(|a, b| a.subject == b.subject)
    }

    /// The claims of one subject. They must have been sorted by [`by_subject`](Self::by_subject).
    pub(super) fn about(&self, subject: u64) -> impl Iterator<Item = &Claim> {
        let first = self.claims.partition_point(|claim| claim.subject < subject);
        let rest = self.claims[first..].iter();
        rest.take_while(move |claim| claim.subject == subject)
    }
}

/// What a row is to another row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// An earlier row says the same.
    Repeat,
    /// The row in the `other` line has another value in the column with this role.
    Contradiction { other: u64, role: Role },
}

/// The claims of all rows so far.
#[derive(Debug, Default)]
pub(super) struct Repeats {
    records: Claims,
    variants_of_new_skus: Claims,
    new_skus_of_variants: Claims,
}

impl Repeats {
    pub(super) fn add(&mut self, found: &Found, columns: &Columns) {
        let (row, line) = (&found.row, found.row.line);
        let variant = found.variant_id.ok_or(&row.sku);
        let values = (row.quantity, row.expected, row.product_id, &found.new_sku);
        self.records.add(line, (variant, row.warehouse_id), values);
        if let (Some(sku), Some(_)) = (&found.new_sku, columns.position(Role::VariantId)) {
            self.variants_of_new_skus.add(line, sku, row.variant_id);
        }
        if let (Some(sku), Some(variant_id)) = (&found.new_sku, row.variant_id) {
            self.new_skus_of_variants.add(line, variant_id, sku);
        }
    }

    /// The verdicts by line. If rows contradict each other, none of them is trusted.
    pub(super) fn into_verdicts(mut self) -> HashMap<u64, Verdict> {
        let mut verdicts = HashMap::new();
        for claims in self.records.by_subject() {
            verdicts.extend(
                claims[1..]
                    .iter()
                    .map(|claim| (claim.line, Verdict::Repeat)),
            );
        }
        for (mut claims, role) in [
            (self.records, Role::Quantity),
            (self.variants_of_new_skus, Role::VariantId),
            (self.new_skus_of_variants, Role::Sku),
        ] {
            for (line, other) in claims.by_subject().flat_map(contradictions) {
                verdicts.insert(line, Verdict::Contradiction { other, role });
            }
        }
        verdicts
    }
}

/// Pairs each line with one that has another value. Empty if all agree.
fn contradictions(claims: &[Claim]) -> impl Iterator<Item = (u64, u64)> {
    let first = claims[0];
    let second = claims.iter().find(|claim| claim.value != first.value);
    second.into_iter().flat_map(move |second| {
        claims.iter().map(move |claim| {
            let other = if claim.value == first.value {
                second
            } else {
                &first
            };
            (claim.line, other.line)
        })
    })
}

/// The message for a [`Verdict::Contradiction`].
pub(super) fn contradiction(found: &Found, other: u64, role: Role, columns: &Columns) -> Problem {
    let what = match role {
        Role::VariantId => "gives this SKU another variant",
        Role::Sku => "gives this variant another SKU",
        _ => "has the same record with other values",
    };
    found
        .row
        .problem(columns, role, format!("line {other} {what}"))
}
