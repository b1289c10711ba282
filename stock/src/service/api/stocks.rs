//! Reads and lists records, their change log, and holds.

use axum::Json;
use axum::extract::State;
use axum::http::{HeaderName, HeaderValue, Uri};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{
    MAX_SKUS_PER_QUERY, PageQuery, PathParams, QueryParams, RecordPath, id, ids, limit,
    parse_query_with_lists,
};
use super::response::{HoldItem, List, LogItem};
use crate::domain::operation::Id;
use crate::inventory::Selection;
use crate::service::app::App;
use crate::service::problem::Problem;
use crate::service::record::Record;
use crate::store::PageSize;

/// The response header that names the cache level that served the record.
const CACHE_LEVEL_HEADER: HeaderName = HeaderName::from_static("x-cache");

pub(super) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(read_record, super::creation::put_record))
        .routes(routes!(list_records, super::creation::create_records))
        .routes(routes!(super::levels::read_levels))
        .routes(routes!(super::skus::rename_sku))
        .routes(routes!(list_logs))
        .routes(routes!(list_open_holds))
        .routes(routes!(list_holds))
        .merge(super::changes::router())
}

/// Get a record
#[utoipa::path(
    get, path = "/v1/stocks/{variant_id}/{warehouse_id}", tag = "stocks", params(RecordPath),
    responses((status = 200, description = "The record", body = Record, headers(
        ("x-cache" = String, description = "Where the record came from: `local`, `redis` or `database`")
    )))
)]
async fn read_record(
    State(app): State<App>,
    PathParams(record): PathParams<RecordPath>,
) -> Result<Response, Problem> {
    let read = app
        .run_read(app.inventory.read(record.key().into()))
        .await?;
    app.room.requests.track_access(&read.record);
    let level = HeaderValue::from_static(read.level.name());
    Ok((
        [(CACHE_LEVEL_HEADER, level)],
        Json(Record::from(read.record)),
    )
        .into_response())
}

/// The parameters of a list of records.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(super) struct ListQuery {
    /// Lists the variants with these current or former SKUs. Repeat the parameter for each one.
    #[param(style = Form, explode, min_items = 1, max_items = 100)]
    sku: Option<Vec<String>>,
    /// Lists the records whose SKU starts with this prefix, sorted by SKU. The match is
    /// case-sensitive, and there are no wildcards.
    #[param(min_length = 1, max_length = 128)]
    sku_prefix: Option<String>,
    /// Lists this variant.
    #[param(value_type = Option<u64>, maximum = 9_223_372_036_854_775_807_u64)]
    #[serde(default, deserialize_with = "id")]
    variant_id: Option<Id>,
    /// Lists all variants of this product.
    #[param(value_type = Option<u64>, maximum = 9_223_372_036_854_775_807_u64)]
    #[serde(default, deserialize_with = "id")]
    product_id: Option<Id>,
    /// Lists these comma-separated variants, in the warehouse given by `warehouse_id`.
    #[param(value_type = Option<Vec<u64>>, style = Form, explode = false, min_items = 1, max_items = 1000)]
    #[serde(default, deserialize_with = "ids")]
    variant_ids: Option<Vec<Id>>,
    /// Narrows the list to this warehouse. With `variant_ids`, it defaults to 0.
    #[param(value_type = Option<u64>, maximum = 9_223_372_036_854_775_807_u64)]
    #[serde(default, deserialize_with = "id")]
    warehouse_id: Option<Id>,
    /// Lists records with fewer available units than this.
    #[param(value_type = Option<u64>, maximum = 9_223_372_036_854_775_807_u64)]
    #[serde(default, deserialize_with = "id")]
    available_below: Option<Id>,
    /// The `next_cursor` of the previous page.
    #[param(value_type = Option<u64>, maximum = 9_223_372_036_854_775_807_u64)]
    #[serde(default, deserialize_with = "id")]
    cursor: Option<Id>,
    /// The maximum number of results per page. Defaults to 100.
    #[param(value_type = Option<u32>, minimum = 1, maximum = 1000, example = 100)]
    #[serde(default, deserialize_with = "limit")]
    limit: PageSize,
}

impl ListQuery {
    /// Parses the parameters. Only `sku` may be repeated.
    fn from_uri(uri: &Uri) -> Result<Self, Problem> {
        let ([skus], query) = parse_query_with_lists(uri, &[("sku", 0..=MAX_SKUS_PER_QUERY)])?;
        Ok(Self {
            sku: Some(skus).filter(|skus| !skus.is_empty()),
            ..query
        })
    }

    fn selection(&self) -> Result<Selection, Problem> {
        let variants = |ids: &Vec<Id>| Selection::variants(ids.iter().map(|id| id.get()));
        let selections = [
            self.sku.as_ref().map(Selection::skus),
            self.sku_prefix.as_ref().map(Selection::sku_prefix),
            self.variant_id.map(Id::get).map(Selection::variant),
            self.variant_ids.as_ref().map(variants),
            self.product_id.map(Id::get).map(Selection::product),
            self.available_below
                .map(Id::get)
                .map(Selection::available_below),
        ];
        let mut selections = selections.into_iter().flatten();
        let selection = selections.next().unwrap_or_else(Selection::all);
        if selections.next().is_some() {
            let detail = "use only one of sku, sku_prefix, variant_id, variant_ids, product_id and available_below";
            return Err(Problem::invalid(detail));
        }
        Ok(match self.warehouse_id {
            Some(warehouse_id) => selection.warehouse(warehouse_id.get()),
            None => selection,
        })
    }
}

/// List records
///
/// Lists all records, or those that match one filter: `sku`, `sku_prefix`, `variant_id`,
/// `variant_ids`, `product_id` or `available_below`. You can narrow any list with `warehouse_id`. A
/// search by `available_below` or `sku_prefix` stops after half the request timeout, so keep
/// passing `next_cursor` as `cursor` until it is null, even after a short or empty page.
#[utoipa::path(
    get, path = "/v1/stocks", tag = "stocks", params(ListQuery),
    responses((status = 200, description = "A page of records", body = List<Record>))
)]
async fn list_records(State(app): State<App>, uri: Uri) -> Result<Json<List<Record>>, Problem> {
    let query = ListQuery::from_uri(&uri)?;
    let selection = query.selection()?;
    let page = app
        .inventory
        .list(&selection, query.cursor.map(Id::get), query.limit);
    Ok(Json(app.run_read(page).await?.into()))
}

/// List the changes of a record, newest first
#[utoipa::path(
    get, path = "/v1/stocks/{variant_id}/{warehouse_id}/logs", tag = "stocks", params(RecordPath, PageQuery),
    responses((status = 200, description = "A page of changes", body = List<LogItem>))
)]
async fn list_logs(
    State(app): State<App>,
    PathParams(record): PathParams<RecordPath>,
    QueryParams(page): QueryParams<PageQuery>,
) -> Result<Json<List<LogItem>>, Problem> {
    let page = app
        .inventory
        .log(record.key(), page.cursor.map(Id::get), page.limit);
    Ok(Json(app.run_read(page).await?.into()))
}

/// List the open holds of a record, newest first
#[utoipa::path(
    get, path = "/v1/stocks/{variant_id}/{warehouse_id}/holds", tag = "stocks", params(RecordPath, PageQuery),
    responses((status = 200, description = "A page of holds", body = List<HoldItem>))
)]
async fn list_open_holds(
    State(app): State<App>,
    PathParams(record): PathParams<RecordPath>,
    QueryParams(page): QueryParams<PageQuery>,
) -> Result<Json<List<HoldItem>>, Problem> {
    let page = app
        .inventory
        .open_holds(record.key(), page.cursor.map(Id::get), page.limit);
    Ok(Json(app.run_read(page).await?.into()))
}

/// The parameters of the list of an order's holds.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(super) struct HoldsQuery {
    /// Narrows the list to this warehouse.
    #[param(value_type = Option<u64>, maximum = 9_223_372_036_854_775_807_u64)]
    #[serde(default, deserialize_with = "id")]
    warehouse_id: Option<Id>,
    /// The `next_cursor` of the previous page.
    #[param(value_type = Option<u64>, maximum = 9_223_372_036_854_775_807_u64)]
    #[serde(default, deserialize_with = "id")]
    cursor: Option<Id>,
    /// The maximum number of results per page. Defaults to 100.
    #[param(value_type = Option<u32>, minimum = 1, maximum = 1000, example = 100)]
    #[serde(default, deserialize_with = "limit")]
    limit: PageSize,
}

/// List the holds of an order, newest first
///
/// Includes closed and expired holds.
#[utoipa::path(
    get, path = "/v1/orders/{order_id}/holds", tag = "orders",
    params(("order_id" = String, Path, min_length = 1, max_length = 64, pattern = "^[!-~]+$", example = "45"), HoldsQuery),
    responses((status = 200, description = "A page of holds", body = List<HoldItem>))
)]
async fn list_holds(
    State(app): State<App>,
    PathParams(order): PathParams<String>,
    QueryParams(query): QueryParams<HoldsQuery>,
) -> Result<Json<List<HoldItem>>, Problem> {
    let warehouse_id = query.warehouse_id.map(Id::get);
    let cursor = query.cursor.map(Id::get);
    let page = app
        .inventory
        .order_holds(&order, warehouse_id, cursor, query.limit);
    Ok(Json(app.run_read(page).await?.into()))
}
