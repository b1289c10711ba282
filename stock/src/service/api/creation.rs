//! Creates records: one by its ids, or many at once, also by their SKUs.

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::input::{Body, BoundedList, LineCount, ListElement, PathParams, RecordPath};
use super::lines::convert_lines;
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
    /// The initial number of units, all of which are available.
    stock: Number,
}

impl LineCount for NewRecord {}

/// Create a record
///
/// Retrying is safe. If the record was created with a different `product_id` or `stock`, nothing
/// changes and you get 409 `already_exists`. `stock` is compared only while the log still contains
/// the creation.
#[utoipa::path(
    put, path = "/v1/stocks/{variant_id}/{warehouse_id}", tag = "stocks", params(RecordPath), request_body = NewRecord,
    responses(
        (status = 201, description = "The record was created", body = Record),
        (status = 200, description = "The record already exists, and was not changed", body = Record),
    )
)]
pub(super) async fn put_record(
    State(app): State<App>,
    PathParams(record): PathParams<RecordPath>,
    Body(new, permit): Body<NewRecord>,
) -> Result<(StatusCode, Json<Record>), Problem> {
    let product_id = new.product_id.id("product_id")?;
    let stock = new.stock.to_stock()?;
    let inventory = app.inventory.clone();
    let put = async move {
        inventory
            .create_by_key(record.key(), product_id, stock)
            .await
    };
    Ok(match app.run_write(permit, put).await? {
        Creation::Created(record) => (StatusCode::CREATED, Json(record.into())),
        Creation::Existing(record) => (StatusCode::OK, Json(record.into())),
    })
}

/// The records to create in one transaction.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a JSON object")]
#[schema(example = json!({"records": [{"sku": "TEE-M", "stock": 10}, {"sku": "TEE-L", "stock": 6}, {"sku": "MUG", "stock": 40}]}))]
pub(super) struct NewRecords {
    #[schema(value_type = Vec<RecordLine>, min_items = 1, max_items = 1000)]
    records: BoundedList<RecordLine>,
}

impl LineCount for NewRecords {
    fn line_count(&self) -> usize {
        self.records.len()
    }
}

/// A record to create. It needs `sku`, `variant_id` or both.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a JSON object")]
pub(super) struct RecordLine {
    /// Up to 128 bytes, without control characters or surrounding spaces. If the variant has no
    /// SKU yet, it gets this one.
    #[schema(min_length = 1, max_length = 128)]
    sku: Option<String>,
    /// Defaults to the SKU's variant. A new SKU is assigned a free eleven-digit id.
    #[schema(value_type = Option<IdInput>)]
    variant_id: Option<Number>,
    /// Defaults to 0.
    #[schema(value_type = Option<IdInput>)]
    warehouse_id: Option<Number>,
    /// Defaults to the variant's existing product, or else to its `variant_id`.
    #[schema(value_type = Option<IdInput>)]
    product_id: Option<Number>,
    /// The initial number of units, all of which are available.
    stock: Number,
}

impl ListElement for RecordLine {
    const MAX_COUNT: usize = inventory::MAX_NEW_RECORDS;
    const PLURAL_NAME: &str = "records";
}

impl RecordLine {
    fn to_new_record(&self) -> Result<inventory::NewRecord, Problem> {
        Ok(inventory::NewRecord {
            sku: self.sku.clone(),
            variant_id: optional_id(self.variant_id.as_ref(), "variant_id")?,
            warehouse_id: optional_id(self.warehouse_id.as_ref(), "warehouse_id")?.unwrap_or(0),
            product_id: optional_id(self.product_id.as_ref(), "product_id")?,
            stock: self.stock.to_stock()?.get(),
        })
    }
}

/// The records that were created or already existed.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct CreatedRecords {
    /// In the same order as in the request.
    records: Vec<Record>,
}

/// Create several records atomically
///
/// Retrying is safe, as it is for a single record. You can also use this endpoint to add a SKU to a
/// variant that has none. It returns 409 `already_exists` if the SKU belongs to another variant, or
/// the variant already has a different SKU.
#[utoipa::path(
    post, path = "/v1/stocks", tag = "stocks", request_body = NewRecords,
    responses((status = 200, description = "The records, new or unchanged", body = CreatedRecords))
)]
pub(super) async fn create_records(
    State(app): State<App>,
    Body(new, permit): Body<NewRecords>,
) -> Result<Json<CreatedRecords>, Problem> {
    let records = convert_lines(new.records.iter(), RecordLine::to_new_record)?;
    let inventory = app.inventory.clone();
    let create = async move { inventory.create_all_without_timeout(records).await };
    let created = app.run_write(permit, create).await?.into_iter();
    let record = |created: Created| Record::new(created.record, created.sku.as_ref());
    Ok(Json(CreatedRecords {
        records: created.map(record).collect(),
    }))
}
