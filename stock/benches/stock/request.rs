//! The requests of clients, as text.

use std::fmt::Display;

use stock::RequestId;

use crate::plan::Plan;
use crate::scene::Asks;

/// The two requests of a buyer.
pub(crate) struct Checkout {
    pub(crate) lock: String,
    pub(crate) payment: String,
}

impl Checkout {
    /// A new order with one unit of each article.
    pub(crate) fn new(plan: &Plan, articles: &[usize]) -> Self {
        let id = RequestId::generate();
        let line = |article: &usize| {
            let variant = plan.variants[*article];
            format!(r#"{{"sku":"SKU-{variant}","quantity":1}}"#)
        };
        let lines = Vec::from_iter(articles.iter().map(line)).join(",");
        let replace = match plan.scene.asks {
            Asks::ReplacedOrders => r#","replace":true"#,
            _ => "",
        };
        let lock =
            format!(r#"{{"request_id":"{id}"{replace},"expires_in":900,"lines":[{lines}]}}"#);
        let payment = format!(r#"{{"request_id":"{id}-paid","lines":[{lines}]}}"#);
        Self {
            lock: post(&format!("orders/{id}/lock"), &lock),
            payment: post(&format!("orders/{id}/reserve"), &payment),
        }
    }
}

/// Locks a unit, without an order.
pub(crate) fn lock(variant: u64, id: impl Display) -> String {
    let body = format!(r#"{{"quantity":1,"request_id":"{id}"}}"#);
    post(&format!("stocks/{variant}/0/lock"), &body)
}

pub(crate) fn get(path: &str) -> String {
    format!("GET /v1/{path} HTTP/1.1\r\nHost: localhost\r\n\r\n")
}

pub(crate) fn post(path: &str, body: &str) -> String {
    format!(
        "POST /v1/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n\
         Content-Length: {}\r\n\r\n{body}",
        body.len()
    )
}
