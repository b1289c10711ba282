//! Whole orders: lock the lines, and then move everything that the order holds.

mod bodies;

use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use serde::Deserialize;
use tokio::sync::OwnedSemaphorePermit;
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use self::bodies::{OrderExtension, OrderLock, OrderMove};
use super::answer::Records;
use super::input::{Body, IdempotencyKey, InPath, SentKeys};
use super::lines::NamedSkus;
use super::operations::respond;
use crate::domain::order::OrderRequest;
use crate::inventory::{Call, MoveOrder, Order};
use crate::service::app::App;
use crate::service::problem::Problem;

type Answered = Result<(HeaderMap, Json<Records>), Problem>;

pub(super) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(lock_order))
        .routes(routes!(reserve_order))
        .routes(routes!(unlock_order))
        .routes(routes!(release_order))
        .routes(routes!(deduct_order))
        .routes(routes!(extend_order))
}

/// An order.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
struct OrderPath {
    #[param(min_length = 1, max_length = 64, pattern = "^[!-~]+$", example = "44")]
    order_id: String,
}

/// Lock the lines of an order
///
/// The order was placed. All lines are locked or none, in addition to what the order holds. An order has at most 500
/// records.
#[utoipa::path(
    post, path = "/v1/orders/{order_id}/lock", tag = "orders", params(OrderPath, IdempotencyKey), request_body = OrderLock,
    responses((status = 200, description = "The record after each line", body = Records, headers(
        ("stock-request-id" = String, description = "The id of this request in the change log"),
        ("stock-replayed" = bool, description = "Whether the request was carried out before, and this is its first answer again"),
    )))
)]
async fn lock_order(
    State(app): State<App>,
    InPath(path): InPath<OrderPath>,
    sent: SentKeys,
    Body(body, permit): Body<OrderLock>,
) -> Answered {
    let call = body.call(&app.inventory.order(path.order_id))?;
    let call = body.with_options(call, &sent)?;
    let request = app.in_time(call.request()).await;
    let request = request.map_err(|problem| body.name_sku_in(problem))?;
    let keys = request.line_keys();
    let skus = NamedSkus::new(body.skus(), &keys);
    let answer = answer_order(&app, permit, request, &skus).await;
    answer.map_err(|problem| skus.name_in(problem, &keys))
}

/// Makes the handler of a verb that moves the holds of an order.
macro_rules! verb {
    ($(#[doc = $about:tt])* $handler:ident, $path:literal, $body:ident, $call:expr) => {
        $(#[doc = $about])*
        #[utoipa::path(
            post, path = $path, tag = "orders", params(OrderPath, IdempotencyKey), request_body = $body,
            responses((status = 200, description = "The record of each hold, sorted by variant and warehouse", body = Records, headers(
                ("stock-request-id" = String, description = "The id of this request in the change log"),
                ("stock-replayed" = bool, description = "Whether the request was carried out before, and this is its first answer again"),
            )))
        )]
        async fn $handler(
            State(app): State<App>,
            InPath(path): InPath<OrderPath>,
            sent: SentKeys,
            Body(body, permit): Body<$body>,
        ) -> Answered {
            let call: for<'a> fn(&$body, &Order<'a>) -> Result<Call<'a, MoveOrder>, Problem> = $call;
            let call = call(&body, &app.inventory.order(path.order_id))?;
            let request = body.with_options(call, &sent)?.request()?;
            answer_order(&app, permit, request, &NamedSkus::default()).await
        }
    };
}

verb! {
    /// Pay an order
    ///
    /// Reserves all its locked units. Fails as a whole with `hold_expired` if a hold has expired, and neither the order nor
    /// that record was locked again.
    reserve_order, "/v1/orders/{order_id}/reserve", OrderMove, |_, order| Ok(order.reserve())
}

verb! {
    /// Cancel an order that is not paid
    ///
    /// Unlocks all its locked units, and passes over expired holds. Paid units stay reserved.
    unlock_order, "/v1/orders/{order_id}/unlock", OrderMove, |_, order| Ok(order.unlock())
}

verb! {
    /// Refund an order that is not shipped
    ///
    /// Releases all its reserved units, which are available again.
    release_order, "/v1/orders/{order_id}/release", OrderMove, |_, order| Ok(order.release())
}

verb! {
    /// Ship an order
    ///
    /// Deducts all its reserved units.
    deduct_order, "/v1/orders/{order_id}/deduct", OrderMove, |_, order| Ok(order.deduct())
}

verb! {
    /// Set when an order expires
    ///
    /// Sets the time of all its locked units, counted from now. No unit moves, so it also works for a sold-out article.
    /// Fails as a whole with `hold_expired` if a hold has expired, and neither the order nor that record was locked again.
    extend_order, "/v1/orders/{order_id}/extend", OrderExtension, OrderExtension::call
}

async fn answer_order(
    app: &App,
    permit: OwnedSemaphorePermit,
    request: OrderRequest,
    skus: &NamedSkus,
) -> Answered {
    let id = request.request_id.clone();
    let order_id = request.order_id.clone();
    let inventory = app.inventory.clone();
    let work = async move { inventory.apply_order(request).await };
    let answer = app.carry_out(permit, id, work).await?;
    let (headers, records) = respond(app, answer, std::iter::repeat(Some(order_id)), skus).await?;
    Ok((headers, Json(records)))
}
