//! Advice for a file in which no row has a SKU. Another column may identify its items.

use std::collections::HashSet;
use std::hash::{BuildHasher as _, RandomState};

use super::columns::{Columns, Role};
use super::escape::unescape_sku;
use super::quantity_words::{NO_QUANTITY_WORDS, is_one_of};
use super::sums;
use crate::domain::operation::Id;
use crate::domain::sku::Sku;

/// Looks for a column that could identify the items if no row has a SKU. Every row with a quantity
/// must have a valid, unique value in that column.
pub(super) struct NameSearch<'a> {
    columns: &'a Columns,
    has_named_row: bool,
    candidates: Vec<NameCandidate>,
    hasher: RandomState,
}

struct NameCandidate {
    role: Role,
    position: usize,
    /// The hash of each value so far, with its warehouse.
    seen: HashSet<u64>,
}

impl<'a> NameSearch<'a> {
    pub(super) fn new(columns: &'a Columns) -> Self {
        let candidates = columns
            .identifier_columns()
            .map(|(role, position)| NameCandidate {
                role,
                position,
                seen: HashSet::new(),
            });
        Self {
            columns,
            has_named_row: false,
            candidates: candidates.collect(),
            hasher: RandomState::new(),
        }
    }

    /// Drops the candidates that this row rules out.
    pub(super) fn add(&mut self, cells: &[&str]) {
        let at = |position: usize| cells.get(position).copied().unwrap_or_default();
        let cell = |role| self.columns.position(role).map_or("", at);
        let lacks = |role| is_one_of(cell(role), &NO_QUANTITY_WORDS);
        if self.has_named_row || (lacks(Role::Quantity) && lacks(Role::Expected)) {
            return;
        }
        if cells == self.columns.headers() || sums::is_totals_label(cell(Role::Sku)) {
            return;
        }
        self.has_named_row = !cell(Role::Sku).is_empty() || !cell(Role::VariantId).is_empty();
        self.candidates.retain_mut(|candidate| {
            let name = at(candidate.position);
            let record = self.hasher.hash_one((name, cell(Role::Warehouse)));
            is_valid_name(name, candidate.role) && candidate.seen.insert(record)
        });
    }

    /// Returns the advice for a row that has neither a SKU nor a variant id.
    pub(super) fn into_advice(self) -> String {
        if self.has_named_row {
            return "give the item a SKU, or skip such rows with --skip-invalid".into();
        }
        let advice = "no row has one, so fill in a SKU for each item";
        let flag =
            |candidate: &NameCandidate| self.columns.flag(candidate.role, candidate.position);
        match self.candidates.iter().find_map(flag) {
            Some(flag) => format!("{advice}, or identify the items with {flag}"),
            None => advice.into(),
        }
    }
}

fn is_valid_name(name: &str, role: Role) -> bool {
    match role {
        Role::VariantId => name.parse().is_ok_and(|number| Id::new(number).is_ok()),
        _ => unescape_sku(name).is_ok_and(|sku| Sku::new(sku).is_ok()),
    }
}
