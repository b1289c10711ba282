//! Creates records: one by its ids, or many at once, also by their SKUs.

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::input::{Body, Bounded, CheckedInUrl, InPath, LineCount, Listed, RecordPath};
use super::lines::each_line;
use super::numbers::{IdInput, Number, optional_id};
use crate::inventory::{self, Created};
use crate::service::app::App;
use crate::service::problem::Problem;
use crate::service::record::Record;
use crate::store::Creation;

/// A new record.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a JSON object")]
#[schema(example = json!({"product_id": 7, "stock": 10}))]
pub(super) struct NewRecord {
    /// The product that the variant belongs to.
    #[schema(value_type = IdInput)]
    product_id: Number,
    /// Number of units. All of them are available.
    stock: Number,
}

impl LineCount for NewRecord {}

impl CheckedInUrl for NewRecord {
    const FIELDS: &[&str] = &["product_id", "stock"];
}

/// Create a record
///
/// Can be retried safely. If the record exists with another product, or was created with another
/// stock, nothing changes (`already_exists`). If the log no longer has the creation, only the
/// product is compared.
#[utoipa::path(
    put, path = "/v1/stocks/{variant_id}/{warehouse_id}", tag = "stocks", params(RecordPath), request_body = NewRecord,
    responses(
        (status = 201, description = "The record was created", body = Record),
        (status = 200, description = "The record exists already, and is unchanged", body = Record),
    )
)]
pub(super) async fn put_record(
    State(app): State<App>,
    InPath(record): InPath<RecordPath>,
    Body(new, permit): Body<NewRecord>,
) -> Result<(StatusCode, Json<Record>), Problem> {
    let product_id = new.product_id.id("product_id")?;
    let stock = new.stock.quantity()?;
    let inventory = app.inventory.clone();
    let put = async move { inventory.put(record.key(), product_id, stock).await };
    Ok(match app.finish(permit, put).await? {
        Creation::Created(record) => (StatusCode::CREATED, Json(record.into())),
        Creation::Existing(record) => (StatusCode::OK, Json(record.into())),
    })
}

/// New records, all or nothing.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a JSON object")]
#[schema(example = json!({"records": [{"sku": "TEE-M", "stock": 10}, {"sku": "TEE-L", "stock": 5}]}))]
pub(super) struct NewRecords {
    #[schema(value_type = Vec<RecordLine>, min_items = 1, max_items = 1000)]
    records: Bounded<RecordLine>,
}

impl LineCount for NewRecords {
    fn line_count(&self) -> usize {
        self.records.len()
    }
}

impl CheckedInUrl for NewRecords {
    const FIELDS: &[&str] = &["variant_id", "warehouse_id", "product_id", "stock"];
}

/// One of several new records. It needs `sku`, `variant_id`, or both.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a JSON object")]
pub(super) struct RecordLine {
    /// At most 128 bytes, without control characters or outer spaces. It is given to the variant,
    /// if that has none.
    #[schema(min_length = 1, max_length = 128)]
    sku: Option<String>,
    /// The default is the variant of the SKU, or a free id of eleven digits for a new SKU.
    #[schema(value_type = Option<IdInput>)]
    variant_id: Option<Number>,
    /// The default is 0.
    #[schema(value_type = Option<IdInput>)]
    warehouse_id: Option<Number>,
    /// The default is the product of the variant's other records, or else the id of the variant.
    #[schema(value_type = Option<IdInput>)]
    product_id: Option<Number>,
    /// Number of units. All of them are available.
    stock: Number,
}

impl Listed for RecordLine {
    const MOST: usize = inventory::MAX_NEW_RECORDS;
    const PLURAL: &str = "records";
}

impl RecordLine {
    fn record(&self) -> Result<inventory::NewRecord, Problem> {
        Ok(inventory::NewRecord {
            sku: self.sku.clone(),
            variant_id: optional_id(self.variant_id.as_ref(), "variant_id")?,
            warehouse_id: optional_id(self.warehouse_id.as_ref(), "warehouse_id")?.unwrap_or(0),
            product_id: optional_id(self.product_id.as_ref(), "product_id")?,
            stock: self.stock.quantity()?.get(),
        })
    }
}

/// Records that were created, or existed already.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct CreatedRecords {
    /// In the order of the request.
    records: Vec<Record>,
}

/// Create records, all or nothing
///
/// Can be retried safely, like the creation of a single record. It also gives a SKU to a variant
/// that has none. A SKU or a variant that is bound otherwise is `already_exists`.
#[utoipa::path(
    post, path = "/v1/stocks", tag = "stocks", request_body = NewRecords,
    responses((status = 200, description = "The records, new or unchanged", body = CreatedRecords))
)]
pub(super) async fn create_records(
    State(app): State<App>,
    Body(new, permit): Body<NewRecords>,
) -> Result<Json<CreatedRecords>, Problem> {
    let records = each_line(new.records.iter(), RecordLine::record)?;
    let inventory = app.inventory.clone();
    let create = async move { inventory.create_all(records).await };
    let created = app.finish(permit, create).await?.into_iter();
    let record = |created: Created| Record::new(created.record, created.sku.as_ref());
    Ok(Json(CreatedRecords {
        records: created.map(record).collect(),
    }))
}
