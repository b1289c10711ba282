//! Reads records by SKU through the cache.

use axum::Json;
use axum::extract::State;
use axum::http::Uri;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::input::{MAX_SKUS_PER_QUERY, id, parse_id, parse_query_with_lists};
use crate::domain::operation::Id;
use crate::inventory::RecordName;
use crate::service::app::App;
use crate::service::problem::Problem;
use crate::service::record::Record;

/// The maximum number of warehouses in one query string.
const MAX_WAREHOUSES_PER_QUERY: usize = 10;

/// The parameters of a read by SKU.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(super) struct LevelsQuery {
    /// The current or former SKUs to read. Repeat the parameter for each one.
    #[param(style = Form, explode, min_items = 1, max_items = 100, required = true, example = json!(["TEE-M"]))]
    #[serde(default)]
    sku: Vec<String>,
    /// The warehouse to read. Defaults to 0.
    #[param(value_type = Option<u64>, maximum = 9_223_372_036_854_775_807_u64)]
    #[serde(default, deserialize_with = "id")]
    warehouse_id: Option<Id>,
    /// Use this instead of `warehouse_id` to read several warehouses. Repeat the parameter for
    /// each one.
    #[param(value_type = Option<Vec<u64>>, style = Form, explode, max_items = 10, required = false)]
    #[serde(default)]
    warehouse_ids: Vec<String>,
}

/// The records for the requested SKUs and warehouses.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct LevelList {
    /// Oldest first, each under its current SKU.
    items: Vec<Record>,
}

impl LevelsQuery {
    fn from_uri(uri: &Uri) -> Result<Self, Problem> {
        let repeated = [
            ("sku", 1..=MAX_SKUS_PER_QUERY),
            ("warehouse_ids", 0..=MAX_WAREHOUSES_PER_QUERY),
        ];
        let ([sku, warehouse_ids], others) = parse_query_with_lists(uri, &repeated)?;
        Ok(Self {
            sku,
            warehouse_ids,
            ..others
        })
    }

    fn warehouses(&self) -> Result<Vec<Id>, Problem> {
        if self.warehouse_ids.is_empty() {
            return Ok(vec![self.warehouse_id.unwrap_or_default()]);
        }
        if self.warehouse_id.is_some() {
            let detail =
                "the URL has `warehouse_id` and `warehouse_ids`; expected only one of them";
            return Err(Problem::invalid(detail));
        }
        let invalid = |error| {
            Problem::invalid(format!(
                "warehouse_ids: {error}; repeat the parameter for each"
            ))
        };
        let ids = self.warehouse_ids.iter();
        ids.map(|text| parse_id(text).map_err(invalid)).collect()
    }
}

/// Read cached levels by SKU
///
/// Use this endpoint for product pages. It returns one record for each SKU and requested warehouse,
/// if that record exists. Like a single record read by id, the results come through the cache and
/// can be stale. To query the database instead, use `GET /v1/stocks`.
#[utoipa::path(
    get, path = "/v1/levels", tag = "stocks", params(LevelsQuery),
    responses((status = 200, description = "The records", body = LevelList))
)]
pub(super) async fn read_levels(
    State(app): State<App>,
    uri: Uri,
) -> Result<Json<LevelList>, Problem> {
    let query = LevelsQuery::from_uri(&uri)?;
    let warehouses = query.warehouses()?;
    let mut names = Vec::with_capacity(query.sku.len() * warehouses.len());
    for warehouse_id in warehouses {
        let name = |sku| RecordName::sku(sku).warehouse(warehouse_id.get());
        names.extend(query.sku.iter().map(name));
    }
    let records = app.run_read(app.inventory.levels(names)).await?;
    for record in &records {
        app.room.requests.track_access(&record.item);
    }
    let items = records.into_iter().map(Record::from).collect();
    Ok(Json(LevelList { items }))
}
