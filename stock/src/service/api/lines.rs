//! The lines of baskets, orders and new records: the records that they name, and errors that name a line.

use std::collections::HashMap;

use super::numbers::{Number, optional_id};
use crate::domain::operation::{Id, StockKey};
use crate::domain::request::RequestId;
use crate::domain::sku::Sku;
use crate::inventory::RecordName;
use crate::service::app::Shared;
use crate::service::problem::Problem;

/// The fields of bodies that have lines.
const LISTS: [&str; 3] = ["operations", "lines", "records"];

/// Converts each line. An error names its line.
pub(super) fn each_line<L, T>(
    lines: impl IntoIterator<Item = L>,
    mut convert: impl FnMut(L) -> Result<T, Problem>,
) -> Result<Vec<T>, Problem> {
    let lines = (1..).zip(lines);
    lines
        .map(|(number, line)| convert(line).map_err(|problem| problem.in_line(number)))
        .collect()
}

/// The error for a body that does not fit its type. serde begins its reason with a path such as `operations[3].sku`,
/// which gives the line.
pub(super) fn invalid_body(text: &str) -> Problem {
    let reason = text.split_once(": ").map_or(text, |(_, reason)| reason);
    let index = || {
        let (list, rest) = reason.split_once('[')?;
        let index = rest.split_once(']')?.0.parse::<usize>().ok()?;
        LISTS.contains(&list).then_some(index)
    };
    match index() {
        Some(index) => Problem::invalid(reason).in_line(index + 1),
        None => Problem::invalid(reason),
    }
}

/// The record that the fields of a line name.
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
    Ok(name.warehouse(optional_id(warehouse_id, "warehouse_id")?.unwrap_or(0)))
}

/// The SKUs that a request has named, by variant. Its answer repeats them.
#[derive(Debug, Default)]
pub(super) struct NamedSkus(HashMap<Id, Sku>);

impl NamedSkus {
    pub(super) fn of(&self, key: StockKey) -> Option<&Sku> {
        self.0.get(&key.variant_id)
    }

    /// Adds the record and the SKU of its line to an error. `keys` has the key of each line.
    pub(super) fn name_in(&self, problem: Problem, keys: &[StockKey]) -> Problem {
        match problem.line().and_then(|line| keys.get(line - 1)) {
            Some(&key) => problem.about(key).with_sku(self.of(key)),
            None => problem,
        }
    }
}

/// Returns the key of each line, and the SKUs that the lines have named.
pub(super) async fn resolve(
    app: &Shared,
    id: &RequestId,
    names: &[RecordName],
) -> Result<(Vec<StockKey>, NamedSkus), Problem> {
    let keys = app
        .in_time(app.inventory.keys_of_request(id, names))
        .await?;
    let named = |(name, key): (&RecordName, &StockKey)| {
        Some((key.variant_id, Sku::new(name.named_sku()?).ok()?))
    };
    let skus = names.iter().zip(&keys).filter_map(named).collect();
    Ok((keys, NamedSkus(skus)))
}
