//! Records: creating, reading and listing them, their change log, and the holds of orders.

use axum::Json;
use axum::extract::State;
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::App;
use super::answer::{HoldItem, List, LogItem, Record};
use super::input::{Body, InPath, InQuery, Number, PageQuery, RecordPath, id, ids, limit};
use super::problem::Problem;
use crate::domain::operation::{Id, MAX_INTEGER};
use crate::domain::request::OrderId;
use crate::store::{Creation, Filter, PageSize};

/// The header with the cache level that had the record.
const CACHE: HeaderName = HeaderName::from_static("x-cache");

pub(super) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(read_record, put_record))
        .routes(routes!(list_records))
        .routes(routes!(list_logs))
        .routes(routes!(list_holds))
        .routes(routes!(super::changes::read_changes))
}

/// A new record.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a JSON object")]
pub(super) struct NewRecord {
    /// The product that the variant belongs to.
    #[schema(value_type = u64, maximum = 9_007_199_254_740_991_u64, example = 7)]
    product_id: Number,
    /// Number of units. All of them are available.
    #[schema(value_type = u64, maximum = 9_007_199_254_740_991_u64, example = 10)]
    stock: Number,
}

/// Create a record
///
/// Can be repeated safely. If the record exists with another product, or was created with another stock, nothing changes
/// (`already_exists`). If the log no longer has the creation, only the product is compared.
#[utoipa::path(
    put, path = "/v1/stocks/{variant_id}/{warehouse_id}", tag = "stocks", params(RecordPath), request_body = NewRecord,
    responses(
        (status = 201, description = "The record was created", body = Record),
        (status = 200, description = "The record exists already, and is unchanged", body = Record),
    )
)]
async fn put_record(
    State(app): State<App>,
    InPath(record): InPath<RecordPath>,
    Body(new, permit): Body<NewRecord>,
) -> Result<(StatusCode, Json<Record>), Problem> {
    let key = record.key();
    let (product_id, stock) = (new.product_id.id("product_id")?, new.stock.quantity()?);
    let repository = app.repository().clone();
    let creation = app
        .finish(permit, async move {
            repository.create(product_id, key, stock).await
        })
        .await?;
    let record = match creation {
        Creation::Created(record) => return Ok((StatusCode::CREATED, Json(record.into()))),
        Creation::Existing(record) => record,
    };
    if record.product_id != product_id {
        return Err(Problem::exists(record));
    }
    if record.levels.stock() != stock.get() {
        // The entry of version 0 is the creation. Without it, the request may be a repeat.
        let first = app.read(async {
            Ok(app
                .repository()
                .store()
                .logs(key, Some(1), PageSize::clamped(1))
                .await?)
        });
        let first = first.await?.items;
        if first
            .iter()
            .any(|logged| logged.entry.after.stock() != stock.get())
        {
            return Err(Problem::exists(record));
        }
    }
    Ok((StatusCode::OK, Json(record.into())))
}

/// Get a record
#[utoipa::path(
    get, path = "/v1/stocks/{variant_id}/{warehouse_id}", tag = "stocks", params(RecordPath),
    responses((status = 200, description = "The record", body = Record, headers(
        ("x-cache" = String, description = "Where the record was read: local, redis or database")
    )))
)]
async fn read_record(
    State(app): State<App>,
    InPath(record): InPath<RecordPath>,
) -> Result<Response, Problem> {
    let read = app.read(app.repository().read(record.key())).await?;
    app.room.requests.saw(&read.record);
    let level = HeaderValue::from_static(read.level.name());
    Ok(([(CACHE, level)], Json(Record::from(read.record))).into_response())
}

/// The parameters of a list of records.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(super) struct ListQuery {
    /// Lists this variant in all warehouses.
    #[param(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
    #[serde(default, deserialize_with = "id")]
    variant_id: Option<Id>,
    /// Lists all variants of this product in all warehouses.
    #[param(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
    #[serde(default, deserialize_with = "id")]
    product_id: Option<Id>,
    /// Lists these variants, separated by commas, in the warehouse `warehouse_id`.
    #[param(value_type = Option<Vec<u64>>, style = Form, explode = false, min_items = 1, max_items = 1000)]
    #[serde(default, deserialize_with = "ids")]
    variant_ids: Option<Vec<Id>>,
    /// Only with `variant_ids`. The default is 0.
    #[param(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
    #[serde(default, deserialize_with = "id")]
    warehouse_id: Option<Id>,
    /// Lists records with fewer available units than this.
    #[param(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
    #[serde(default, deserialize_with = "id")]
    available_below: Option<Id>,
    /// The `next_cursor` of the previous page.
    #[param(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
    #[serde(default, deserialize_with = "id")]
    cursor: Option<Id>,
    /// Maximum number of items. The default is 100.
    #[param(value_type = Option<u32>, minimum = 1, maximum = 1000, example = 100)]
    #[serde(default, deserialize_with = "limit")]
    limit: PageSize,
}

/// List records
///
/// Lists all records, or those of a variant, of a product, of several variants in one warehouse, or with few available
/// units. `available_below` reads all records up to the last one of the page.
#[utoipa::path(
    get, path = "/v1/stocks", tag = "stocks", params(ListQuery),
    responses((status = 200, description = "A page of records", body = List<Record>))
)]
async fn list_records(
    State(app): State<App>,
    InQuery(query): InQuery<ListQuery>,
) -> Result<Json<List<Record>>, Problem> {
    let ListQuery {
        variant_id,
        product_id,
        variant_ids,
        warehouse_id,
        available_below,
        cursor,
        limit,
    } = query;
    let filter = match (
        variant_id,
        product_id,
        variant_ids,
        warehouse_id,
        available_below,
    ) {
        // No record has more than `MAX_INTEGER` units.
        (None, None, None, None, below) => {
            Filter::AvailableBelow(below.map_or(MAX_INTEGER + 1, Id::get))
        }
        (Some(variant), None, None, None, None) => Filter::Variant(variant),
        (None, Some(product), None, None, None) => Filter::Product(product),
        (None, None, Some(variant_ids), warehouse, None) => Filter::Variants {
            variant_ids,
            warehouse_id: warehouse.unwrap_or_default(),
        },
        _ => {
            let detail = "use only one of variant_id, product_id, available_below, or variant_ids with warehouse_id";
            return Err(Problem::invalid(detail));
        }
    };
    let page = async {
        Ok(app
            .repository()
            .store()
            .list(&filter, cursor.map(Id::get), limit)
            .await?)
    };
    Ok(Json(app.read(page).await?.into()))
}

/// List the changes of a record, newest first
#[utoipa::path(
    get, path = "/v1/stocks/{variant_id}/{warehouse_id}/logs", tag = "stocks", params(RecordPath, PageQuery),
    responses((status = 200, description = "A page of changes", body = List<LogItem>))
)]
async fn list_logs(
    State(app): State<App>,
    InPath(record): InPath<RecordPath>,
    InQuery(page): InQuery<PageQuery>,
) -> Result<Json<List<LogItem>>, Problem> {
    let key = record.key();
    let found = async {
        app.repository().write_back(&[key]).await?;
        let page = app
            .repository()
            .store()
            .logs(key, page.cursor.map(Id::get), page.limit)
            .await?;
        if page.items.is_empty() {
            // The log is empty if nothing was changed, or if there is no such record.
            app.repository().get(key).await?;
        }
        Ok(page)
    };
    Ok(Json(app.read(found).await?.into()))
}

/// List the units that are locked or reserved for an order, newest first
///
/// Includes closed and expired holds.
#[utoipa::path(
    get, path = "/v1/orders/{order_id}/holds", tag = "orders",
    params(("order_id" = String, Path, min_length = 1, max_length = 64, pattern = "^[!-~]+$", example = "42"), PageQuery),
    responses((status = 200, description = "A page of holds", body = List<HoldItem>))
)]
async fn list_holds(
    State(app): State<App>,
    InPath(order): InPath<String>,
    InQuery(page): InQuery<PageQuery>,
) -> Result<Json<List<HoldItem>>, Problem> {
    let order_id = OrderId::new(&order)?;
    let found = async {
        app.repository().write_back(&[]).await?;
        Ok(app
            .repository()
            .store()
            .holds(&order_id, page.cursor.map(Id::get), page.limit)
            .await?)
    };
    Ok(Json(app.read(found).await?.into()))
}
