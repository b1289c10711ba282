//! The requests of clients over HTTP, as text.

use stock::request::RequestId;

use super::contender::Contender;
use super::orders::Orders;
use super::scene::Asks;

/// The request of a client that is no buyer of a shop.
pub(super) fn single(orders: &Orders) -> String {
    let variant = orders.variants[0];
    if orders.scene.asks == Asks::Reads {
        return format!("GET /v1/stocks/{variant}/0 HTTP/1.1\r\nHost: localhost\r\n\r\n");
    }
    let body = format!(r#"{{"quantity":1,"request_id":"{}"}}"#, RequestId::make());
    post(&format!("stocks/{variant}/0/lock"), &body)
}

/// The two requests of a buyer.
pub(super) struct Checkout {
    pub(super) lock: String,
    pub(super) payment: String,
}

impl Checkout {
    /// A new order with one unit of each article.
    pub(super) fn new(orders: &Orders, articles: &[usize]) -> Self {
        let id = RequestId::make();
        let (customer, limit) = match orders.scene.asks {
            Asks::LimitedOrders => (format!(r#","customer":"{id}""#), r#","limit":2"#),
            _ => (String::new(), ""),
        };
        let line = |article: &usize| {
            let variant = orders.variants[*article];
            format!(r#"{{"sku":"SKU-{variant}","quantity":1{limit}}}"#)
        };
        let lines = Vec::from_iter(articles.iter().map(line)).join(",");
        let replace = if orders.contender == Contender::Replace {
            r#","replace":true"#
        } else {
            ""
        };
        let lock = format!(
            r#"{{"request_id":"{id}"{customer}{replace},"expires_in":900,"lines":[{lines}]}}"#
        );
        let payment = format!(r#"{{"request_id":"{id}-paid","lines":[{lines}]}}"#);
        Self {
            lock: post(&format!("orders/{id}/lock"), &lock),
            payment: post(&format!("orders/{id}/reserve"), &payment),
        }
    }
}

pub(super) fn post(path: &str, body: &str) -> String {
    format!(
        "POST /v1/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n\
         Content-Length: {}\r\n\r\n{body}",
        body.len()
    )
}
