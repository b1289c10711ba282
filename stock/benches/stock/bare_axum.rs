//! The floor of HTTP: routes that read and write the JSON of the service, and do nothing else.

use axum::extract::Path;
use axum::routing::{get, post};
use axum::serve::ListenerExt as _;
use axum::{Json, Router};
use serde::{Deserialize, Serialize};
use tokio::net::TcpListener;

use super::database::PLENTY;

#[derive(Deserialize)]
struct Order {
    quantity: u64,
    #[expect(dead_code, reason = "it is only parsed")]
    request_id: String,
}

#[derive(Serialize)]
struct Record {
    id: u64,
    product_id: u64,
    variant_id: u64,
    warehouse_id: u64,
    stock: u64,
    available_stock: u64,
    locked_stock: u64,
    reserved_stock: u64,
    version: u64,
}

/// Answers requests until the process ends.
pub(super) async fn serve(listener: TcpListener) -> std::io::Result<()> {
    let read = async |Path(key): Path<(u64, u64)>| record(key, 0);
    let lock =
        async |Path(key): Path<(u64, u64)>, Json(order): Json<Order>| record(key, order.quantity);
    let routes = Router::new()
        .route("/v1/stocks/{variant_id}/{warehouse_id}", get(read))
        .route("/v1/stocks/{variant_id}/{warehouse_id}/lock", post(lock));
    let listener = listener.tap_io(|stream| drop(stream.set_nodelay(true)));
    axum::serve(listener, routes).await
}

fn record((variant_id, warehouse_id): (u64, u64), locked: u64) -> Json<Record> {
    Json(Record {
        id: 1,
        product_id: variant_id,
        variant_id,
        warehouse_id,
        stock: PLENTY,
        available_stock: PLENTY - locked,
        locked_stock: locked,
        reserved_stock: 0,
        version: 1,
    })
}
