//! The locks of a run: carts that grow and change, and the offers for their short lines.

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use serde_json::{Value, json};

use super::model::Line;
use super::{Expected, Run};

/// A cart stops growing at this size.
const MAX_LINES: usize = 6;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Lock {
    Add,
    Replace,
}

impl Run<'_> {
    pub(super) async fn lock(&mut self, order: u64, kind: Lock) {
        // Customers change with the orders, and most locks name the usual one of their order.
        let customers = [None, Some("ann"), Some("bob"), Some("eve")];
        let usual = customers[usize::try_from(order).unwrap() % customers.len()];
        let other = *customers.choose(&mut self.random).unwrap();
        let customer = if self.random.random_bool(0.8) {
            usual
        } else {
            other
        };
        let mut lines = self.next_lines(order, kind);
        for line in &mut lines {
            let limit = self.random.random_range(2..=8 + self.step / 10);
            let has_limit = customer.is_some() && self.random.random_bool(0.4);
            line.limit = has_limit.then_some(limit);
        }
        // No two locks give their holds the same time.
        let time = 10_000 + 1_000 * self.step;
        let body = json!({"customer": customer, "expires_in": time, "lines": self.spelled(&lines), "replace": kind == Lock::Replace});
        let before = self.model.clone();
        let predict = |lines: &[Line]| -> Expected {
            let mut model = before.clone();
            let expired = match kind {
                Lock::Add => model.lock(order, customer, lines, time)?,
                Lock::Replace => model
                    .replace(order, customer, lines, time)
                    .map(|()| Vec::new())?,
            };
            Ok((model, expired))
        };
        let route = format!("orders/{order}/lock");
        let response = self.send(&route, body, predict(&lines)).await;
        if response["code"] == "insufficient_stock" {
            let is_short = |lines: &[Line]| predict(lines).err() == Some("insufficient_stock");
            lines = checked_offer(lines, &response, is_short);
            if response["short"][1].is_object() {
                let verb = if kind == Lock::Add { "lock" } else { "replace" };
                self.seen.insert(format!("{verb} with several short lines"));
            }
        }
        self.carts.insert(order, lines);
    }

    /// Most replacements repeat the order's last lines, with at most one change.
    fn next_lines(&mut self, order: u64, kind: Lock) -> Vec<Line> {
        let mut lines = self.carts.get(&order).cloned().unwrap_or_default();
        if kind == Lock::Add || lines.is_empty() || self.random.random_bool(0.3) {
            let count = self.random.random_range(1..=3);
            return (0..count).map(|_| self.any_line()).collect();
        }
        let index = self.random.random_range(0..lines.len());
        match self.random.random_range(0..5) {
            0 | 1 if lines.len() < MAX_LINES => lines.push(self.any_line()),
            2 if lines.len() > 1 => drop(lines.remove(index)),
            3 => lines[index].quantity = self.random.random_range(1..=3),
            _ => {}
        }
        lines
    }
}

/// Returns the cart that a rejection offers, after checking that it has enough stock, and that no
/// short line could have one unit more.
fn checked_offer(
    mut lines: Vec<Line>,
    rejection: &Value,
    is_short: impl Fn(&[Line]) -> bool,
) -> Vec<Line> {
    let short = rejection["short"].as_array().unwrap();
    for field in ["line", "sku", "variant_id", "warehouse_id", "available"] {
        assert_eq!(short[0][field], rejection[field], "{rejection}");
    }
    let index_of = |short: &Value| usize::try_from(short["line"].as_u64().unwrap()).unwrap() - 1;
    for short in short {
        let (line, available) = (&mut lines[index_of(short)], short["available"].as_u64());
        assert_eq!(short["sku"], format!("V{}", line.variant), "{rejection}");
        assert!(available < Some(line.quantity), "{rejection}");
        line.quantity = available.unwrap();
    }
    let without_empty_lines = |mut lines: Vec<Line>| {
        lines.retain(|line| line.quantity > 0);
        lines
    };
    for short in short {
        let mut more = lines.clone();
        more[index_of(short)].quantity += 1;
        assert!(is_short(&without_empty_lines(more)), "{rejection}");
    }
    let offer = without_empty_lines(lines);
    assert!(!is_short(&offer), "{offer:?} after {rejection}");
    offer
}
