//! The endpoints that apply a single operation or a basket, and that look up the response to an
//! earlier request.

use std::time::Duration;

use axum::extract::State;
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use axum::{Extension, Json};
use serde::Deserialize;
use utoipa::openapi::{ObjectBuilder, RefOr, Schema, Type};
use utoipa::{IntoParams, PartialSchema, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::input::{
    Body, BoundedList, IdempotencyHeaders, IdempotencyKey, LineCount, ListElement, PathParams,
    RecordPath,
};
use super::lines::{ResponseSkus, convert_lines, record_name};
use super::numbers::{IdInput, Number, OrderIdInput};
use super::response::{Changed, Records};
use crate::domain::code::Code;
use crate::domain::operation::{Operation as LoggedOperation, StockKey};
use crate::domain::request::{MAX_CHANGES, OrderId, Request, RequestId};
use crate::domain::unit_of_work::Answer;
use crate::inventory::{BasketOperation, Error, Line, RecordName};
use crate::service::app::App;
use crate::service::problem::Problem;
use crate::service::server::scope::check_basket_operations;
use crate::settings::Scope;

/// The response header with the id under which the request is logged.
const REQUEST_ID_HEADER: HeaderName = HeaderName::from_static("stock-request-id");

/// The response header that says whether the request had already been applied.
const REPLAYED_HEADER: HeaderName = HeaderName::from_static("stock-replayed");

pub(super) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(change_record))
        .routes(routes!(change_records))
        .routes(routes!(read_request))
}

/// Describes the operations that the API accepts.
struct Operation;

/// The only operation that is not an action of the log.
const REMOVE: &str = "remove";

fn parse_operation(name: &str) -> Result<BasketOperation, Problem> {
    if name == REMOVE {
        return Ok(BasketOperation::Remove);
    }
    name.parse().map(BasketOperation::Logged).map_err(|_| {
        let name: String = name.escape_debug().take(20).collect();
        let known = "lock, unlock, reserve, release, deduct, add, remove or reset";
        let detail = format!("unknown operation `{name}`; use {known}");
        Problem::new(Code::InvalidOperation, detail)
    })
}

impl PartialSchema for Operation {
    fn schema() -> RefOr<Schema> {
        let logged = LoggedOperation::ALL.map(LoggedOperation::name);
        ObjectBuilder::new()
            .schema_type(Type::String)
            .description(Some("One of the eight operations on a stock record."))
            .enum_values(Some(logged.into_iter().chain([REMOVE])))
            .examples(["lock"])
            .into()
    }
}

impl ToSchema for Operation {}

/// Defines a request body with the given fields, plus those that all operations share.
macro_rules! operation_body {
    ($(#[$about:meta])* $name:ident { $($own:tt)* }) => {
        #[derive(Debug, Deserialize, ToSchema)]
        #[serde(deny_unknown_fields, expecting = "a JSON object")]
        $(#[$about])*
        pub(super) struct $name {
            $($own)*
            /// The number of units. For `reset`, this is the counted stock, which may be 0.
            quantity: Number,
            /// The order that the units belong to. Send it when you lock units for an order, and
            /// again to pay for, cancel or ship those same units.
            order_id: Option<OrderIdInput>,
            /// For `lock` with an order: how many seconds the units stay locked if the order is not
            /// paid, up to ten years.
            expires_in: Option<Number>,
            /// Applies the change only if the record still has this version.
            version: Option<Number>,
            /// For `reset`: applies the change only if the record still has this stock. Use it for
            /// items that may ship while you count them.
            expected_stock: Option<Number>,
            /// For `lock`: rejects the request if it would leave fewer than this many units
            /// available.
            keep: Option<Number>,
            /// The reason for the change, which is stored in the log.
            #[schema(min_length = 1, max_length = 32)]
            reason: Option<String>,
            /// A document number, which is stored in the log.
            #[schema(min_length = 1, max_length = 64)]
            reference: Option<String>,
        }

        impl $name {
            /// Converts the fields into an operation and its line.
            fn to_line(&self, key: StockKey, operation: &str) -> Result<(BasketOperation, Line), Problem> {
                let operation = parse_operation(operation)?;
                let quantity = match operation {
                    BasketOperation::Logged(LoggedOperation::Reset) => self.quantity.to_stock()?,
                    _ => self.quantity.quantity()?,
                };
                let mut line = Line::new(key, quantity.get());
                if let Some(order_id) = &self.order_id {
                    line = line.order(order_id.as_str());
                }
                if let Some(seconds) = &self.expires_in {
                    line = line.expires_in(Duration::from_secs(seconds.to_expiry_seconds()?));
                }
                if let Some(version) = &self.version {
                    line = line.version(version.to_safe_integer("version")?);
                }
                if let Some(stock) = &self.expected_stock {
                    line = line.expected(stock.to_safe_integer("expected_stock")?);
                }
                if let Some(keep) = &self.keep {
                    line = line.keep(keep.to_units_to_keep()?.get());
                }
                if let Some(reason) = &self.reason {
                    line = line.reason(reason);
                }
                if let Some(reference) = &self.reference {
                    line = line.reference(reference);
                }
                Ok((operation, line))
            }
        }
    };
}

operation_body! {
    /// An operation on one record.
    #[schema(example = json!({"quantity": 2, "order_id": "42", "expires_in": 900, "request_id": "order-42-lock"}))]
    NewOperation {
        /// The idempotency key: each id is applied only once. Required, unless you send an
        /// `Idempotency-Key` header.
        #[schema(min_length = 1, max_length = 64, pattern = "^[!-~]+$", example = "order-42-lock")]
        request_id: Option<String>,
    }
}

impl LineCount for NewOperation {}

operation_body! {
    /// One operation in a basket. It needs either `sku` or `variant_id`.
    Part {
        #[schema(min_length = 1, max_length = 128)]
        sku: Option<String>,
        #[schema(value_type = Option<IdInput>)]
        variant_id: Option<Number>,
        /// Defaults to 0.
        #[schema(value_type = Option<IdInput>)]
        warehouse_id: Option<Number>,
        #[schema(value_type = Operation, example = "lock")]
        operation: String,
    }
}

impl ListElement for Part {
    const MAX_COUNT: usize = MAX_CHANGES;
    const PLURAL_NAME: &str = "operations";
}

impl Part {
    fn record_name(&self) -> Result<RecordName, Problem> {
        record_name(
            self.sku.as_deref(),
            self.variant_id.as_ref(),
            self.warehouse_id.as_ref(),
        )
    }
}

/// A record and an operation.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(super) struct OperationPath {
    #[param(value_type = Operation, example = "lock")]
    operation: String,
}

/// A basket: several operations that are applied atomically.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a JSON object")]
#[schema(example = json!({"request_id": "order-43-lock", "operations": [
    {"variant_id": 1, "warehouse_id": 0, "operation": "lock", "quantity": 1, "order_id": "43"}]}))]
pub(super) struct Batch {
    /// The idempotency key: each id is applied only once. Required, unless you send an
    /// `Idempotency-Key` header.
    #[schema(
        min_length = 1,
        max_length = 64,
        pattern = "^[!-~]+$",
        example = "order-43-lock"
    )]
    request_id: Option<String>,
    /// The operations, in the order in which to apply them.
    #[schema(value_type = Vec<Part>, min_items = 1, max_items = 1000)]
    operations: BoundedList<Part>,
}

impl LineCount for Batch {
    fn line_count(&self) -> usize {
        self.operations.len()
    }
}

/// Change a record
///
/// Use `lock` when an order is placed, `unlock` when it is cancelled, `reserve` when it is paid,
/// `release` when it is refunded, and `deduct` when it is shipped. `add` books received goods,
/// `remove` writes off available units, and `reset` sets the stock to a counted quantity.
///
/// The change is committed before the response is sent, so it is on disk if the database flushes
/// its commits. The exception is `STOCK_REPOSITORY=resident`, which responds to a `lock` as soon as
/// Redis has accepted it.
#[utoipa::path(
    post, path = "/v1/stocks/{variant_id}/{warehouse_id}/{operation}", tag = "operations",
    params(RecordPath, OperationPath, IdempotencyKey),
    request_body = NewOperation,
    responses((status = 200, description = "The record after the change", body = Changed, headers(
        ("stock-request-id" = String, description = "The id under which the request is logged"),
        ("stock-replayed" = bool, description = "Whether the request was a retry, and this is its original response"),
    )))
)]
async fn change_record(
    State(app): State<App>,
    PathParams(record): PathParams<RecordPath>,
    PathParams(path): PathParams<OperationPath>,
    sent: IdempotencyHeaders,
    Body(new, permit): Body<NewOperation>,
) -> Result<(HeaderMap, Json<Changed>), Problem> {
    let id = sent.request_id(new.request_id.as_deref())?;
    let line = new.to_line(record.key(), &path.operation)?;
    let request = build_basket(&app, &id, [line]).await;
    let request = request.map_err(Error::without_line)?;
    let orders = order_ids_of(&request);
    let inventory = app.inventory.clone();
    let work = async move {
        inventory
            .apply_basket(request)
            .await
            .map_err(Error::without_line)
    };
    let answer = app.run_change_and_count_outcome(permit, id, work).await?;
    let (headers, records) = build_response(&app, answer, orders, &ResponseSkus::default()).await?;
    Ok((
        headers,
        Json(Changed::new(records).ok_or_else(Problem::internal)?),
    ))
}

/// Apply a basket of operations
///
/// Applies the operations in order, in one transaction. If one fails, nothing changes.
#[utoipa::path(
    post, path = "/v1/operations", tag = "operations", params(IdempotencyKey), request_body = Batch,
    responses((status = 200, description = "The record after each operation", body = Records, headers(
        ("stock-request-id" = String, description = "The id under which the request is logged"),
        ("stock-replayed" = bool, description = "Whether the request was a retry, and this is its original response"),
    )))
)]
async fn change_records(
    State(app): State<App>,
    sent: IdempotencyHeaders,
    scope: Option<Extension<Scope>>,
    Body(batch, permit): Body<Batch>,
) -> Result<(HeaderMap, Json<Records>), Problem> {
    if let Some(Extension(scope)) = scope {
        check_basket_operations(scope, batch.operations.iter().map(|part| &*part.operation))?;
    }
    let id = sent.request_id(batch.request_id.as_deref())?;
    let names = convert_lines(batch.operations.iter(), Part::record_name)?;
    let keys = app.inventory.keys_of_request(&id, &names);
    let keys = app.inventory.with_timeout(keys).await?;
    let mut skus = ResponseSkus::new(names.iter().map(RecordName::named_sku), &keys);
    let lines = batch.operations.iter().zip(&keys);
    let lines = convert_lines(lines, |(part, &key)| part.to_line(key, &part.operation));
    let lines = lines.map_err(|problem| skus.add_failing_record_to(problem, &keys))?;
    let request = build_basket(&app, &id, lines).await?;
    let orders = order_ids_of(&request);
    let inventory = app.inventory.clone();
    let work = async move { inventory.apply_basket(request).await };
    let answer = app.run_change_and_count_outcome(permit, id, work).await?;
    skus.look_up(&app, skus.variant_ids()).await;
    let (headers, records) = build_response(&app, answer, orders, &skus).await?;
    Ok((headers, Json(records)))
}

/// Get the response to an earlier request
///
/// A 404 means that the request has not been applied yet. This does not prove failure, because it
/// may still be in flight. To be sure, resend the request.
///
/// The records come from the log, so a lock with `replace` has them only for its first line and for
/// what it has changed.
#[utoipa::path(
    get, path = "/v1/requests/{request_id}", tag = "operations",
    params(("request_id" = String, Path, min_length = 1, max_length = 64, pattern = "^[!-~]+$", example = "order-42-lock")),
    responses((status = 200, description = "The record after each operation", body = Records))
)]
async fn read_request(
    State(app): State<App>,
    PathParams(id): PathParams<String>,
) -> Result<Json<Records>, Problem> {
    let answer = app.run_read(app.inventory.earlier_answer(&id)).await?;
    let unknown = || Problem::new(Code::NotFound, "no request with this id has been applied");
    Ok(Json(answer.ok_or_else(unknown)?.into()))
}

/// Builds the request of a basket. Its lines name their records by key, so no SKU is looked up.
async fn build_basket(
    app: &App,
    id: &RequestId,
    lines: impl IntoIterator<Item = (BasketOperation, Line)>,
) -> Result<Request, Error> {
    let mut basket = app.inventory.basket().request_id(id);
    for (operation, line) in lines {
        basket = basket.with_lines(operation, [line]);
    }
    basket.build_request().await
}

/// Returns, for each change, the order whose hold it affects.
fn order_ids_of(request: &Request) -> Vec<Option<OrderId>> {
    let changes = request.changes.iter();
    changes.map(|change| change.hold_of().cloned()).collect()
}

/// Builds the headers and body of the response to a change. `orders` gives the order id for each
/// record in `answer`.
pub(super) async fn build_response(
    app: &App,
    answer: Answer,
    orders: impl IntoIterator<Item = Option<OrderId>>,
    skus: &ResponseSkus,
) -> Result<(HeaderMap, Records), Problem> {
    let mut headers = HeaderMap::new();
    // The conversion always succeeds, because request ids are visible ASCII.
    if let Ok(id) = HeaderValue::from_str(answer.request_id.as_str()) {
        headers.insert(REQUEST_ID_HEADER, id);
    }
    headers.insert(
        REPLAYED_HEADER,
        HeaderValue::from_static(if answer.replayed { "true" } else { "false" }),
    );
    let mut holds = None;
    if answer.replayed {
        let wanted = answer.records.iter().zip(orders);
        let wanted = wanted
            .filter_map(|(record, order)| Some((record.id, order?)))
            .collect();
        let present = app
            .inventory
            .with_timeout(app.inventory.current_holds(wanted));
        let present = app.run_read(Box::pin(present));
        // The change is already committed, and only the read above can still fail. Report that
        // failure as an unknown outcome, which tells the client to retry. Any other error would
        // tell it that nothing has changed.
        let detail = "the change was made, but reading its holds failed; retry the request";
        let unknown = |_| Problem::outcome_unknown(&answer.request_id, detail);
        holds = Some(present.await.map_err(unknown)?);
    }
    let records = Records::new(
        answer.records,
        |record| skus.get(record.key).cloned(),
        holds,
    );
    Ok((headers, records))
}
