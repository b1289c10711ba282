//! The lines of baskets, orders and new records: the records that they name, and errors that name a
//! line.

use std::collections::HashMap;
use std::time::Duration;

use super::numbers::{Number, optional_id};
use crate::domain::operation::{Id, StockKey};
use crate::domain::sku::Sku;
use crate::inventory::RecordName;
use crate::service::app::App;
use crate::service::problem::Problem;

/// How long a decided request waits for its SKUs.
const SKU_LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// Converts each line. An error names its line.
pub(super) fn convert_lines<L, T>(
    lines: impl IntoIterator<Item = L>,
    mut convert: impl FnMut(L) -> Result<T, Problem>,
) -> Result<Vec<T>, Problem> {
    let lines = (1..).zip(lines);
    lines
        .map(|(number, line)| convert(line).map_err(|problem| problem.with_line(number)))
        .collect()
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
    Ok(match optional_id(warehouse_id, "warehouse_id")? {
        Some(warehouse_id) => name.warehouse(warehouse_id),
        None => name,
    })
}

/// The SKUs that a response shows, by variant. At first they are those that its request has named.
#[derive(Debug, Default)]
pub(super) struct ResponseSkus(HashMap<Id, Sku>);

impl ResponseSkus {
    /// Takes the SKU of each line, if it has one, and the key of each line.
    pub(super) fn new<'a>(skus: impl Iterator<Item = Option<&'a str>>, keys: &[StockKey]) -> Self {
        let named =
            |(sku, key): (Option<&str>, &StockKey)| Some((key.variant_id, Sku::new(sku?).ok()?));
        Self(skus.zip(keys).filter_map(named).collect())
    }

    pub(super) fn variant_ids(&self) -> Vec<Id> {
        self.0.keys().copied().collect()
    }

    /// Adds the present SKUs of these variants. The request is decided already, so it does not fail
    /// without them.
    pub(super) async fn look_up(&mut self, app: &App, variant_ids: Vec<Id>) {
        let found = app.inventory.skus_to_show(&variant_ids);
        if let Ok(Ok(found)) = tokio::time::timeout(SKU_LOOKUP_TIMEOUT, found).await {
            self.0.extend(found);
        }
    }

    /// Like [`add_record_to`](Self::add_record_to), also for a record that the request has not
    /// named by its SKU.
    pub(super) async fn look_up_and_add_record_to(
        mut self,
        app: &App,
        problem: Problem,
        keys: &[StockKey],
    ) -> Problem {
        let problem = self.add_record_to(problem, keys);
        let Some(variant_id) = problem.variant_id() else {
            return problem;
        };
        self.look_up(app, vec![variant_id]).await;
        problem.with_sku(self.0.get(&variant_id))
    }

    pub(super) fn get(&self, key: StockKey) -> Option<&Sku> {
        self.0.get(&key.variant_id)
    }

    /// Adds the record and the SKU of its line to an error. `keys` has the key of each line.
    pub(super) fn add_record_to(&self, problem: Problem, keys: &[StockKey]) -> Problem {
        match problem.line().and_then(|line| keys.get(line - 1)) {
            Some(&key) => problem.with_record(key).with_sku(self.get(key)),
            None => problem,
        }
    }
}
