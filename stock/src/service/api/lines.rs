//! Helpers for the lines of baskets, orders and new records: finding which record a line refers to,
//! and adding the line's details to responses and errors.

use std::collections::HashMap;

use super::numbers::{Number, optional_id};
use crate::domain::operation::{Id, StockKey};
use crate::domain::sku::Sku;
use crate::inventory::RecordName;
use crate::service::app::App;
use crate::service::problem::Problem;

/// Converts each line, adding the line number to any error.
pub(super) fn convert_lines<L, T>(
    lines: impl IntoIterator<Item = L>,
    mut convert: impl FnMut(L) -> Result<T, Problem>,
) -> Result<Vec<T>, Problem> {
    let lines = (1..).zip(lines);
    lines
        .map(|(number, line)| convert(line).map_err(|problem| problem.with_line(number)))
        .collect()
}

/// Works out which record a line's fields refer to.
pub(super) fn record_name(
    sku: Option<&str>,
    variant_id: Option<&Number>,
    warehouse_id: Option<&Number>,
) -> Result<RecordName, Problem> {
    let name = match (sku, optional_id(variant_id, "variant_id")?) {
        (Some(sku), None) => RecordName::sku(sku),
        (None, Some(variant_id)) => RecordName::variant(variant_id),
        _ => return Err(Problem::invalid("expected either `sku` or `variant_id`")),
    };
    Ok(match optional_id(warehouse_id, "warehouse_id")? {
        Some(warehouse_id) => name.warehouse(warehouse_id),
        None => name,
    })
}

/// The SKUs to show in a response, by variant id. Starts out with the SKUs that the request used.
#[derive(Debug, Default)]
pub(super) struct ResponseSkus(HashMap<Id, Sku>);

impl ResponseSkus {
    /// Pairs each line's SKU, if it has one, with the variant in that line's key.
    pub(super) fn new<'a>(skus: impl Iterator<Item = Option<&'a str>>, keys: &[StockKey]) -> Self {
        let named =
            |(sku, key): (Option<&str>, &StockKey)| Some((key.variant_id, Sku::new(sku?).ok()?));
        Self(skus.zip(keys).filter_map(named).collect())
    }

    pub(super) fn variant_ids(&self) -> Vec<Id> {
        self.0.keys().copied().collect()
    }

    /// Looks up the current SKUs of these variants.
    pub(super) async fn look_up(&mut self, app: &App, variant_ids: Vec<Id>) {
        self.0
            .extend(app.inventory.skus_for_response(&variant_ids).await);
    }

    pub(super) fn get(&self, key: StockKey) -> Option<&Sku> {
        self.0.get(&key.variant_id)
    }

    /// Adds the failing line's record and SKU to an error. `keys` has one key per line.
    pub(super) fn add_failing_record_to(&self, problem: Problem, keys: &[StockKey]) -> Problem {
        match problem.line().and_then(|line| keys.get(line - 1)) {
            Some(&key) => problem.with_record(key).with_sku(self.get(key)),
            None => problem,
        }
    }
}
