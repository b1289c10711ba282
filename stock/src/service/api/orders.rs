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
use super::lines::{NamedSkus, each_line, resolve};
use super::operations::respond;
use crate::domain::order::{OrderRequest, Verb};
use crate::domain::request::{InvalidRequest, MAX_ORDER_RECORDS, OrderId};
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
    let order_id = OrderId::new(&path.order_id)?;
    let count = body.lines.len();
    if count > MAX_ORDER_RECORDS {
        return Err(InvalidRequest::Lines { count }.into());
    }
    let (expires_in, keep) = (body.expires_in()?, body.keep()?);
    let names = each_line(&body.lines, |line| line.record_name())?;
    let (keys, skus) = resolve(&app, &body.id(&sent)?, &names).await?;
    let lines = each_line(body.lines.iter().zip(&keys), |(line, &key)| {
        line.checked(key, keep)
            .map_err(|problem| problem.with_sku(skus.of(key)))
    })?;
    let request = body.request(order_id, Verb::Lock { lines, expires_in }, &sent)?;
    let answer = answer_order(&app, permit, request, &skus).await;
    answer.map_err(|problem| skus.name_in(problem, &keys))
}

/// Makes the handler of a verb that moves the holds of an order.
macro_rules! verb {
    ($(#[doc = $about:tt])* $handler:ident, $path:literal, $body:ident, $verb:expr) => {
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
            let verb: fn(&$body) -> Result<Verb, Problem> = $verb;
            let request = body.request(OrderId::new(&path.order_id)?, verb(&body)?, &sent)?;
            answer_order(&app, permit, request, &NamedSkus::default()).await
        }
    };
}

verb! {
    /// Pay an order
    ///
    /// Reserves all its locked units. Fails as a whole with `hold_expired` if a hold has expired, and neither the order nor
    /// that record was locked again.
    reserve_order, "/v1/orders/{order_id}/reserve", OrderMove, |_| Ok(Verb::Reserve)
}

verb! {
    /// Cancel an order that is not paid
    ///
    /// Unlocks all its locked units, and passes over expired holds. Paid units stay reserved.
    unlock_order, "/v1/orders/{order_id}/unlock", OrderMove, |_| Ok(Verb::Unlock)
}

verb! {
    /// Refund an order that is not shipped
    ///
    /// Releases all its reserved units, which are available again.
    release_order, "/v1/orders/{order_id}/release", OrderMove, |_| Ok(Verb::Release)
}

verb! {
    /// Ship an order
    ///
    /// Deducts all its reserved units.
    deduct_order, "/v1/orders/{order_id}/deduct", OrderMove, |_| Ok(Verb::Deduct)
}

verb! {
    /// Set when an order expires
    ///
    /// Sets the time of all its locked units, counted from now. No unit moves, so it also works for a sold-out article.
    /// Fails as a whole with `hold_expired` if a hold has expired, and neither the order nor that record was locked again.
    extend_order, "/v1/orders/{order_id}/extend", OrderExtension, OrderExtension::verb
}

async fn answer_order(
    app: &App,
    permit: OwnedSemaphorePermit,
    request: OrderRequest,
    skus: &NamedSkus,
) -> Answered {
    let (id, order_id) = (request.request_id.clone(), request.order_id.clone());
    let inventory = app.inventory.clone();
    let work = async move { inventory.apply_order(request).await };
    let answer = app.carry_out(permit, id, work).await?;
    let (headers, records) = respond(app, answer, std::iter::repeat(Some(order_id)), skus).await?;
    Ok((headers, Json(records)))
}
