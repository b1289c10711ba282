//! The list of the orders that have locked or reserved units.

use axum::Json;
use axum::extract::State;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::domain::operation::Id;
use crate::domain::request::OrderId;
use crate::service::api::input::{self, QueryParams};
use crate::service::api::response::format_timestamp;
use crate::service::app::App;
use crate::service::problem::Problem;
use crate::store::{OpenOrder, OrderSelection, PageSize};

/// The parameters of the list of open orders.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(super) struct OpenOrdersQuery {
    /// Lists only the orders with units in this state. A partly paid order has both.
    #[param(inline)]
    state: Option<UnitState>,
    /// Ignores the holds in other warehouses, both to choose the orders and to describe them.
    #[param(value_type = Option<u64>, maximum = 9_223_372_036_854_775_807_u64)]
    #[serde(default, deserialize_with = "input::id")]
    warehouse_id: Option<Id>,
    /// The `next_cursor` of the previous page.
    #[param(value_type = Option<String>, min_length = 2, max_length = 128)]
    #[serde(default, deserialize_with = "decode_cursor")]
    cursor: Option<OrderId>,
    /// The maximum number of results per page. Defaults to 100.
    #[param(value_type = Option<u32>, minimum = 1, maximum = 1000, example = 100)]
    #[serde(default, deserialize_with = "input::limit")]
    limit: PageSize,
}

/// `locked` units are not paid yet, and `reserved` ones are paid but not shipped.
#[derive(Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum UnitState {
    Locked,
    Reserved,
}

impl OpenOrdersQuery {
    fn selection(&self) -> OrderSelection {
        let selection = match self.state {
            None => OrderSelection::all(),
            Some(UnitState::Locked) => OrderSelection::locked(),
            Some(UnitState::Reserved) => OrderSelection::reserved(),
        };
        match self.warehouse_id {
            Some(warehouse_id) => selection.warehouse(warehouse_id.get()),
            None => selection,
        }
    }
}

/// A page of open orders.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct OpenOrderList {
    /// Up to `limit` results.
    items: Vec<OpenOrderItem>,
    /// The `cursor` for the next page, or null on the last page.
    #[schema(example = "3432")]
    next_cursor: Option<String>,
}

/// An order that has locked or reserved units.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = OpenOrder)]
struct OpenOrderItem {
    order_id: String,
    /// The order's customer, if it has one.
    customer: Option<String>,
    /// Units that are ordered but not yet paid for, in all lines.
    locked: u64,
    /// Units that are paid for but not yet shipped, in all lines.
    reserved: u64,
    /// When the oldest of the order's open holds was created, by the database's clock.
    #[schema(format = DateTime)]
    created_at: String,
    /// When the first locked units expire, by the database's clock, or null if none do. Expired
    /// units count as locked until they are unlocked, so this time can be in the past.
    #[schema(format = DateTime)]
    expires_at: Option<String>,
}

impl From<OpenOrder> for OpenOrderItem {
    fn from(order: OpenOrder) -> Self {
        Self {
            order_id: order.order_id.to_string(),
            customer: order.customer,
            locked: order.held.locked,
            reserved: order.held.reserved,
            created_at: format_timestamp(order.created_at),
            expires_at: order.expires_at.map(format_timestamp),
        }
    }
}

/// List the open orders
///
/// Lists the orders that have locked or reserved units, sorted by `order_id`, byte by byte. Use
/// `state=reserved` for those that are paid but not shipped, and `state=locked` for the carts. Each
/// page reads all records and all open holds, so raise `limit` for a long list.
#[utoipa::path(
    get, path = "/v1/orders", tag = "orders", params(OpenOrdersQuery),
    responses((status = 200, description = "A page of orders", body = OpenOrderList))
)]
pub(super) async fn list_open_orders(
    State(app): State<App>,
    QueryParams(query): QueryParams<OpenOrdersQuery>,
) -> Result<Json<OpenOrderList>, Problem> {
    let selection = query.selection();
    let page = app
        .inventory
        .open_orders(&selection, query.cursor, query.limit);
    let page = app.run_read(page).await?;
    Ok(Json(OpenOrderList {
        items: page.items.into_iter().map(Into::into).collect(),
        next_cursor: page.next.as_ref().map(encode_cursor),
    }))
}

/// An order id can contain `&`, `#` or `%`. In hex, it goes into a URL without escaping, like the
/// cursors of the other lists.
fn encode_cursor(order_id: &OrderId) -> String {
    hex::encode(order_id.as_str())
}

fn decode_cursor<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<OrderId>, D::Error> {
    let bytes = hex::decode(String::deserialize(deserializer)?).ok();
    let text = bytes.and_then(|bytes| String::from_utf8(bytes).ok());
    text.and_then(|text| OrderId::new(&text).ok())
        .map(Some)
        .ok_or_else(|| D::Error::custom("expected the `next_cursor` of the previous page"))
}
