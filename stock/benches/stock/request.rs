//! The requests of clients over HTTP, as text.

use stock::request::RequestId;

use super::orders::Orders;
use super::scene::Asks;

/// The next request of a client. Its id is also that of its order.
pub(super) fn next(orders: &Orders, id: &RequestId) -> String {
    let scene = orders.scene;
    let first = orders.variants[0];
    if scene.asks == Asks::Reads {
        format!("GET /v1/stocks/{first}/0 HTTP/1.1\r\nHost: localhost\r\n\r\n")
    } else if scene.has_whole_orders(orders.contender) {
        whole_order(orders, id)
    } else if scene.lines > 1 {
        basket(orders, id)
    } else {
        let body = format!(r#"{{"quantity":1,"request_id":"{id}"}}"#);
        post(&format!("stocks/{first}/0/lock"), &body)
    }
}

/// The payment of the order with this id.
pub(super) fn payment(id: &RequestId) -> String {
    let body = format!(r#"{{"request_id":"{id}-paid"}}"#);
    post(&format!("orders/{id}/reserve"), &body)
}

fn whole_order(orders: &Orders, id: &RequestId) -> String {
    let (customer, limit) = match orders.scene.asks {
        Asks::LimitedOrders => (format!(r#","customer":"{id}""#), r#","limit":2"#),
        _ => (String::new(), ""),
    };
    let line = |variant| format!(r#"{{"sku":"SKU-{variant}","quantity":1{limit}}}"#);
    let lines = Vec::from_iter(orders.choose().map(line)).join(",");
    let body = format!(r#"{{"request_id":"{id}"{customer},"lines":[{lines}]}}"#);
    post(&format!("orders/{id}/lock"), &body)
}

fn basket(orders: &Orders, id: &RequestId) -> String {
    let order = if orders.scene.holds {
        format!(r#","order_id":"{id}""#)
    } else {
        String::new()
    };
    let line =
        |variant| format!(r#"{{"variant_id":{variant},"operation":"lock","quantity":1{order}}}"#);
    let lines = Vec::from_iter(orders.choose().map(line)).join(",");
    let body = format!(r#"{{"request_id":"{id}","operations":[{lines}]}}"#);
    post("operations", &body)
}

fn post(path: &str, body: &str) -> String {
    format!(
        "POST /v1/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n\
         Content-Length: {}\r\n\r\n{body}",
        body.len()
    )
}
