//! Finds new SKUs that are probably another SKU, mistyped or changed by a spreadsheet.

mod forms;

use std::collections::HashMap;

use self::forms::{Form, damaged_forms, folded, form_of_date};
use super::repeats::Claims;
use crate::domain::sku::Sku;
use crate::files::error::shown;

/// The new SKUs of a file.
#[derive(Debug, Default)]
pub(super) struct NewSkus {
    texts: Claims,
    dates: Claims,
}

impl NewSkus {
    pub(super) fn add(&mut self, line: u64, sku: &Sku) {
        self.texts.add(line, folded(sku.as_str()), sku, ());
        if let Some(date) = form_of_date(sku.as_str()) {
            self.dates.add(line, date, sku, ());
        }
    }

    /// Compares them with each other.
    pub(super) fn compare(mut self) -> Lookalikes {
        let mut others = HashMap::new();
        for claims in self.texts.by_subject() {
            for claim in claims.iter().filter(|claim| claim.value != claims[0].value) {
                others.insert(claim.line, format!("the one in line {}", claims[0].line));
            }
        }
        self.dates.sort();
        Lookalikes { new: self, others }
    }
}

/// The new SKUs, and what they look like.
#[derive(Debug)]
pub(super) struct Lookalikes {
    new: NewSkus,
    /// For each line with a lookalike, the words that name the other SKU.
    pub(super) others: HashMap<u64, String>,
}

impl Lookalikes {
    /// Compares the new SKUs with one of the database, which can only find exact SKUs.
    pub(super) fn compare_with(&mut self, known: &Sku) {
        if self.new.texts.is_empty() {
            return;
        }
        for form in damaged_forms(known.as_str()) {
            let lines = match form {
                Form::Text(text) => self.new.texts.lines_against(text, known),
                Form::Date(date) => self.new.dates.lines_against(date, known),
            };
            for line in lines {
                self.others.insert(line, shown(known.as_str()));
            }
        }
    }
}
