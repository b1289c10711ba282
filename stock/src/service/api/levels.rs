//! Reads records by SKU through the cache.

use axum::Json;
use axum::extract::State;
use axum::http::Uri;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::input::{MAX_SKUS, id, skus_and_others};
use crate::domain::operation::Id;
use crate::domain::sku::Sku;
use crate::inventory::Error;
use crate::service::app::App;
use crate::service::problem::Problem;
use crate::service::record::Record;

/// The parameters of a read by SKU.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(super) struct LevelsQuery {
    /// The SKUs, which may be former ones. Repeat the parameter for each.
    #[param(style = Form, explode, min_items = 1, max_items = 100, required = true, example = json!(["TEE-M"]))]
    #[serde(default)]
    sku: Vec<String>,
    /// The warehouse. The default is 0.
    #[param(value_type = Option<u64>, maximum = 9_223_372_036_854_775_807_u64)]
    #[serde(default, deserialize_with = "id")]
    warehouse_id: Option<Id>,
}

/// The records of some SKUs in one warehouse.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct LevelList {
    /// Oldest first, each with its present SKU.
    items: Vec<Record>,
}

impl LevelsQuery {
    fn of(uri: &Uri) -> Result<Self, Problem> {
        let (sku, others) = skus_and_others(uri, 1..=MAX_SKUS)?;
        Ok(Self { sku, ..others })
    }
}

/// Get the records of some SKUs, through the cache
///
/// For product pages. SKUs without a record in the warehouse are left out. The records can be as stale as a record that is
/// read by its ids. `GET /v1/stocks` reads from the database.
#[utoipa::path(
    get, path = "/v1/levels", tag = "stocks", params(LevelsQuery),
    responses((status = 200, description = "The records", body = LevelList))
)]
pub(super) async fn read_levels(
    State(app): State<App>,
    uri: Uri,
) -> Result<Json<LevelList>, Problem> {
    let query = LevelsQuery::of(&uri)?;
    let skus: Result<Vec<_>, _> = query.sku.iter().map(|sku| Sku::new(sku)).collect();
    let skus = skus.map_err(Error::from)?;
    let warehouse_id = query.warehouse_id.unwrap_or_default();
    let records = app.read(app.inventory.levels(&skus, warehouse_id)).await?;
    for record in &records {
        app.room.requests.count_use(&record.item);
    }
    let items = records.into_iter().map(Record::from).collect();
    Ok(Json(LevelList { items }))
}
