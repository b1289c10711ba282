//! The endpoints for whole orders: locking lines, reading an order, and moving its units.

mod bodies;
mod list;
mod responses;

use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use self::bodies::{Lines, OrderCancellation, OrderExtension, OrderLock, OrderMove, OrderReturn};
use self::responses::{ExpiredLine, OrderBody, OrderRecords};
use super::input::{self, Body, IdempotencyHeaders, IdempotencyKey, PathParams, QueryParams};
use super::lines::ResponseSkus;
use super::operations::build_response;
use super::response::Records;
use crate::domain::code::Code;
use crate::domain::operation::Id;
use crate::domain::request::Request;
use crate::inventory::{Call, MoveOrder, Order};
use crate::service::app::{App, WritePermit};
use crate::service::problem::Problem;
use crate::store::{MAX_PAGE, PageSize};

type OrderHandlerResult = Result<(HeaderMap, Json<OrderRecords>), Problem>;

pub(super) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(list::list_open_orders))
        .routes(routes!(read_order))
        .routes(routes!(lock_order))
        .routes(routes!(reserve_order))
        .routes(routes!(unlock_order))
        .routes(routes!(release_order))
        .routes(routes!(deduct_order))
        .routes(routes!(return_order))
        .routes(routes!(extend_order))
        .routes(routes!(cancel_order))
}

/// An order.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
struct OrderPath {
    #[param(min_length = 1, max_length = 64, pattern = "^[!-~]+$", example = "45")]
    order_id: String,
}

/// The page of an order's lines.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
struct LinesQuery {
    /// The `next_cursor` of the previous page.
    #[param(value_type = Option<u64>, maximum = 9_223_372_036_854_775_807_u64)]
    #[serde(default, deserialize_with = "input::id")]
    cursor: Option<Id>,
    /// The maximum number of lines per page. Defaults to 1,000.
    #[param(value_type = Option<u32>, minimum = 1, maximum = 1000, example = 1000)]
    #[serde(default = "largest_page", deserialize_with = "input::limit")]
    limit: PageSize,
}

fn largest_page() -> PageSize {
    PageSize::clamped(MAX_PAGE)
}

/// Get an order
///
/// Returns a line for each record, with the units that the order holds and what happened to the
/// rest.
#[utoipa::path(
    get, path = "/v1/orders/{order_id}", tag = "orders", params(OrderPath, LinesQuery),
    responses((status = 200, description = "The order", body = OrderBody))
)]
async fn read_order(
    State(app): State<App>,
    PathParams(path): PathParams<OrderPath>,
    QueryParams(query): QueryParams<LinesQuery>,
) -> Result<Json<OrderBody>, Problem> {
    let order = app.inventory.order(&path.order_id);
    let status = order.status_page(query.cursor.map(Id::get), query.limit);
    let Some(status) = app.run_read(status).await? else {
        let detail = format!("order {} was never locked, or was pruned", path.order_id);
        return Err(Problem::new(Code::NotFound, detail));
    };
    Ok(Json(OrderBody::new(path.order_id, status)))
}

/// Lock the lines of an order
///
/// Whenever the cart changes, send all of it with `replace`. Its lines then replace everything that
/// the order had locked, and the order keeps any units that it already holds for them. Without
/// `replace`, the lines are locked on top of what the order holds.
///
/// With `replace`, only the first line and the changes are logged. The record of any other line
/// keeps its version, and a retry shows it as it is at that time.
///
/// If any line fails, the order keeps its previous cart. With `insufficient_stock`, `short` names
/// every line that lacks units. An order can hold units of up to 500 records. A line with a `limit`
/// fails with `limit_exceeded` if the customer would end up with more units of the product than
/// that.
#[utoipa::path(
    post, path = "/v1/orders/{order_id}/lock", tag = "orders", params(OrderPath, IdempotencyKey), request_body = OrderLock,
    responses((status = 200, description = "A record for each line, followed (with `replace`) by one for each item that has left the cart", body = OrderRecords, headers(
        ("stock-request-id" = String, description = "The id under which the request is logged"),
        ("stock-replayed" = bool, description = "Whether the request was a retry, and this is its original response, but with the current records of a cart's unchanged lines"),
    )))
)]
async fn lock_order(
    State(app): State<App>,
    PathParams(path): PathParams<OrderPath>,
    sent: IdempotencyHeaders,
    Body(body, permit): Body<OrderLock>,
) -> OrderHandlerResult {
    let call = body.build_call(&app.inventory.order(path.order_id))?;
    let call = body.with_options(call, &sent)?;
    let request = app.inventory.with_timeout(call.build_request()).await?;
    run_order_request(&app, permit, request, body.lines()).await
}

/// Defines the handler for an endpoint that moves an order's units.
macro_rules! order_handler {
    ($(#[doc = $about:tt])* $handler:ident, $path:literal, $body:ident, $call:expr, $($example:tt)+) => {
        $(#[doc = $about])*
        #[utoipa::path(
            post, path = $path, tag = "orders", params(OrderPath, IdempotencyKey),
            request_body(content = $body, example = json!($($example)+)),
            responses((status = 200, description = "One record per log entry. If the request has no lines, they are sorted by variant and warehouse", body = Records, headers(
                ("stock-request-id" = String, description = "The id under which the request is logged"),
                ("stock-replayed" = bool, description = "Whether the request was a retry, and this is its original response"),
            )))
        )]
        async fn $handler(
            State(app): State<App>,
            PathParams(path): PathParams<OrderPath>,
            sent: IdempotencyHeaders,
            Body(body, permit): Body<$body>,
        ) -> OrderHandlerResult {
            let call: for<'a> fn(&$body, &Order<'a>) -> Result<Call<'a, MoveOrder>, Problem> = $call;
            let call = call(&body, &app.inventory.order(path.order_id))?;
            let call = body.with_options(call, &sent)?;
            let request = app.inventory.with_timeout(call.build_request()).await?;
            run_order_request(&app, permit, request, body.lines()).await
        }
    };
}

order_handler! {
    /// Pay for an order
    ///
    /// Send the same lines that you locked. Each line takes locked units first. If the units have
    /// expired, it locks them again and pays for them, or fails with `insufficient_stock`. It never
    /// takes more than were locked or lost, so a second payment takes nothing.
    ///
    /// A request without lines reserves all the locked units. If units have expired, it fails with
    /// `hold_expired` until you set the cart with `replace`, or cancel the order.
    reserve_order, "/v1/orders/{order_id}/reserve", OrderMove, |body, order| body.add_lines_to_call(order.reserve()),
    {"request_id": "order-45-paid", "lines": [{"sku": "TEE-M", "quantity": 2}]}
}

order_handler! {
    /// Cancel an order
    ///
    /// Makes the order's locked and reserved units available again, and forgets any that expired.
    /// Shipped units stay shipped. Returns 200 for any known order, whatever its state. If a
    /// payment arrives afterwards, it gets 409, whereas another lock reopens the order.
    cancel_order, "/v1/orders/{order_id}/cancel", OrderCancellation, |_, order| Ok(order.cancel()),
    {"request_id": "order-45-cancel"}
}

order_handler! {
    /// Unlock unpaid units
    ///
    /// Makes the locked units in `lines` available again. A request without lines unlocks all the
    /// locked units, and skips expired holds. Paid units stay reserved.
    unlock_order, "/v1/orders/{order_id}/unlock", OrderMove, |body, order| body.add_lines_to_call(order.unlock()),
    {"request_id": "order-45-no-mug", "lines": [{"sku": "MUG", "quantity": 1}]}
}

order_handler! {
    /// Refund an order before shipping
    ///
    /// Makes reserved units available again. Moves all of them unless you send `lines`.
    release_order, "/v1/orders/{order_id}/release", OrderMove, |body, order| body.add_lines_to_call(order.release()),
    {"request_id": "order-45-refund", "lines": [{"sku": "TEE-M", "quantity": 1}]}
}

order_handler! {
    /// Ship an order
    ///
    /// Takes reserved units out of stock. Moves all of them unless you send `lines`.
    deduct_order, "/v1/orders/{order_id}/deduct", OrderMove, |body, order| body.add_lines_to_call(order.deduct()),
    {"request_id": "order-45-parcel-1", "lines": [{"sku": "TEE-M", "quantity": 1}]}
}

order_handler! {
    /// Return shipped units
    ///
    /// Restocks the shipped units in `lines`, and makes them available again. Fails with
    /// `hold_exceeded` if you would return more than was shipped, counting earlier returns. A
    /// return is logged as an `add`, whose reason defaults to `returned`.
    return_order, "/v1/orders/{order_id}/return", OrderReturn, OrderReturn::build_call,
    {"request_id": "order-45-return", "lines": [{"sku": "TEE-M", "quantity": 1}]}
}

order_handler! {
    /// Set when an order expires
    ///
    /// Makes all the order's locked units expire `expires_in` seconds from now. No units move, so
    /// this works even if an item is sold out. If units have expired, the request fails with
    /// `hold_expired` until you set the cart with `replace`, or cancel the order.
    extend_order, "/v1/orders/{order_id}/extend", OrderExtension, OrderExtension::build_call,
    {"request_id": "order-45-extend", "expires_in": 600}
}

/// Runs an order request built from `lines`, and adds the records' SKUs to the response.
async fn run_order_request(
    app: &App,
    permit: WritePermit,
    request: Request,
    lines: Lines<'_>,
) -> OrderHandlerResult {
    let keys = request.first_key_of_each_line();
    let mut skus = ResponseSkus::new(lines.skus(), &keys);
    let id = request.request_id.clone();
    let orders = std::iter::repeat(request.order_id().cloned());
    let inventory = app.inventory.clone();
    let work = async move { inventory.apply_order(request).await };
    let mut answer = app.run_change_and_count_outcome(permit, id, work).await?;
    let lost_lines = std::mem::take(&mut answer.expired);
    let shown = answer.records.iter().map(|record| record.key);
    let shown = shown.chain(lost_lines.iter().map(|line| line.key));
    let variant_ids = shown.map(|key| key.variant_id).collect();
    skus.look_up(app, variant_ids).await;
    let (headers, records) = build_response(app, answer, orders, &skus).await?;
    let expired = lost_lines.iter();
    let expired = expired.map(|line| ExpiredLine::new(line, skus.get(line.key)));
    let expired = expired.collect();
    Ok((headers, Json(OrderRecords { records, expired })))
}
