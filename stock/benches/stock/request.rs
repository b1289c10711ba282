//! The requests of clients, as text.

use std::fmt::Display;

use stock::RequestId;

use crate::plan::Plan;
use crate::scene::Asks;

/// The requests for a new order. Each line has one unit of an article.
pub(crate) struct Checkout {
    id: RequestId,
    lines: Vec<String>,
}

impl Checkout {
    pub(crate) fn new(plan: &Plan, articles: &[usize]) -> Self {
        let line = |article: &usize| {
            let variant = plan.variants[*article];
            format!(r#"{{"sku":"SKU-{variant}","quantity":1}}"#)
        };
        Self {
            id: RequestId::generate(),
            lines: articles.iter().map(line).collect(),
        }
    }

    /// Locks all lines at once.
    pub(crate) fn lock(&self, asks: Asks) -> String {
        let replace = match asks {
            Asks::ReplacedOrders => r#","replace":true"#,
            _ => "",
        };
        self.lock_lines(&self.id, replace, &self.lines)
    }

    /// Sets the cart to its first `count` lines.
    pub(crate) fn cart(&self, count: usize) -> String {
        let id = format_args!("{}-cart-{count}", self.id);
        self.lock_lines(id, r#","replace":true"#, &self.lines[..count])
    }

    pub(crate) fn payment(&self) -> String {
        let (id, lines) = (&self.id, self.lines.join(","));
        let body = format!(r#"{{"request_id":"{id}-paid","lines":[{lines}]}}"#);
        post(&format!("orders/{id}/reserve"), &body)
    }

    fn lock_lines(&self, id: impl Display, replace: &str, lines: &[String]) -> String {
        let lines = lines.join(",");
        let body =
            format!(r#"{{"request_id":"{id}"{replace},"expires_in":900,"lines":[{lines}]}}"#);
        post(&format!("orders/{}/lock", self.id), &body)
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
