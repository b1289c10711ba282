//! Two instances get random requests for orders. Responses, totals, levels and log agree with a
//! plain model.
//!
//! `ORDER_SEED` sets another seed.

mod locks;
mod model;

use std::collections::{BTreeMap, BTreeSet};

use macro_rules_attribute::apply;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, IteratorRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use stock::StockKey;
use stock::internals::expiry::HoldExpiry;
use testkit::eventually;

use self::locks::Lock;
use self::model::{Entry, Key, Line, Model, WAREHOUSES, product_of};
use super::on_every_database;
use super::orders::two_instances;
use crate::support::backends::Backend;
use crate::support::records::reconciled_audit;
use crate::support::service::Client;

/// A run goes on after its usual steps until it has met all [`CASES`].
const STEPS: u64 = 700;
const MAX_STEPS: u64 = 10 * STEPS;

const VARIANTS: [u64; 3] = [1, 2, 3];

/// The units in each warehouse. The first one sells out.
const STOCKS: [u64; 2] = [12, 200];

/// A new order begins after so many steps, and the two before it are still used.
const STEPS_OF_AN_ORDER: u64 = 20;

/// The fields of a record that the model knows.
const RECORD_FIELDS: [&str; 5] = [
    "sku",
    "warehouse_id",
    "available_stock",
    "locked_stock",
    "reserved_stock",
];

/// What a run must have met, so that it shows something.
const CASES: [&str; 19] = [
    "cancel",
    "cancel without units",
    "cancel: not_found",
    "replace",
    "replace with unchanged lines",
    "replace with several short lines",
    "replace: insufficient_stock",
    "replace: limit_exceeded",
    "late payment",
    "lock with expired",
    "lock with several short lines",
    "lock: limit_exceeded",
    "lock: insufficient_stock",
    "lock: invalid_request",
    "reserve: hold_exceeded",
    "reserve: hold_expired",
    "return",
    "retry",
    "retry with unchanged lines",
];

#[apply(on_every_database)]
async fn random_order_requests_on_two_instances_match_a_reference_model(backend: &Backend) {
    let seed = std::env::var("ORDER_SEED").map_or(3, |seed| seed.parse().unwrap());
    let services = two_instances(backend).await;
    let mut run = Run {
        backend,
        clients: services.each_ref().map(|it| Client::new(it.url())),
        random: StdRng::seed_from_u64(seed),
        model: Model::default(),
        step: 0,
        carts: BTreeMap::new(),
        done: Vec::new(),
        seen: BTreeSet::new(),
    };
    run.create_records().await;
    for step in 0..MAX_STEPS {
        if step >= STEPS && CASES.iter().all(|case| run.seen.contains(*case)) {
            break;
        }
        run.step = step;
        let order = step / STEPS_OF_AN_ORDER + run.random.random_range(0..3);
        run.act(order).await;
        run.compare_order(order).await;
    }
    run.compare_logs().await;
    for case in CASES {
        assert!(run.seen.contains(case), "no {case} in {:?}", run.seen);
    }
}

struct Run<'a> {
    backend: &'a Backend,
    clients: [Client; 2],
    random: StdRng,
    model: Model,
    step: u64,
    /// The lines that each order has last asked for, or was offered instead.
    carts: BTreeMap<u64, Vec<Line>>,
    done: Vec<Done>,
    seen: BTreeSet<String>,
}

/// What the model has made of a request: the model after it and the `expired` of the response, or
/// an error code.
type Expected = Result<(Model, Vec<(Key, u64)>), &'static str>;

/// A request that has succeeded.
#[derive(Clone)]
struct Done {
    path: String,
    body: Value,
    response: Value,
    /// An entry for each record of the response.
    entries: Vec<Entry>,
}

impl Run<'_> {
    async fn create_records(&mut self) {
        for variant in VARIANTS {
            for (warehouse, stock) in WAREHOUSES.into_iter().zip(STOCKS) {
                let record = json!({
                    "sku": format!("V{variant}"), "variant_id": variant, "warehouse_id": warehouse,
                    "product_id": product_of(variant), "stock": stock,
                });
                let records = json!({"records": [record]});
                self.clients[0].post("/v1/stocks", records).await.ok();
                self.model.available.insert((variant, warehouse), stock);
            }
        }
    }

    async fn act(&mut self, order: u64) {
        match self.random.random_range(0..26) {
            0..5 => self.lock(order, Lock::Add).await,
            5 => self.lock_in_basket(order).await,
            6..9 => self.expire(order).await,
            9..13 => self.move_units(order, "reserve").await,
            13 => self.move_units(order, "unlock").await,
            14 => self.move_units(order, "release").await,
            15..17 => self.move_units(order, "deduct").await,
            17..19 => self.move_units(order, "return").await,
            19..23 => self.lock(order, Lock::Replace).await,
            23..25 => self.cancel(order).await,
            _ => self.retry().await,
        }
    }

    async fn cancel(&mut self, order: u64) {
        let mut model = self.model.clone();
        let expected = model.cancel(order).map(|()| (model, Vec::new()));
        self.send(&format!("orders/{order}/cancel"), json!({}), expected)
            .await;
    }

    async fn lock_in_basket(&mut self, order: u64) {
        let mut line = self.any_line();
        line.warehouses.truncate(1);
        let operation = json!({
            "operation": "lock", "order_id": order, "sku": format!("V{}", line.variant),
            "warehouse_id": line.warehouses.first(), "quantity": line.quantity,
        });
        let mut model = self.model.clone();
        let expected = model.lock_line(order, &line, line.quantity);
        let expected = expected.map(|_| (model, Vec::new()));
        self.send("operations", json!({"operations": [operation]}), expected)
            .await;
    }

    async fn move_units(&mut self, order: u64, verb: &'static str) {
        let mut model = self.model.clone();
        let (body, expected) = if verb != "return" && self.random.random_bool(0.3) {
            (json!({}), model.move_all(order, verb))
        } else {
            let count = self.random.random_range(1..=2);
            let lines: Vec<_> = (0..count).map(|_| self.likely_line(order, verb)).collect();
            let body = json!({"lines": self.spelled(&lines)});
            (body, model.move_lines(order, verb, &lines))
        };
        let expected = expected.map(|()| (model, Vec::new()));
        self.send(&format!("orders/{order}/{verb}"), body, expected)
            .await;
    }

    /// Moves the time of one hold into the past, and that of each hold with the very same time.
    async fn expire(&mut self, order: u64) {
        let holds = self.model.order(order).holds.iter();
        let timed = holds.filter_map(|(key, hold)| Some((*key, hold.time?)));
        let Some(((variant, warehouse), time)) = timed.choose(&mut self.random) else {
            return;
        };
        self.model.expire(order, time);
        // The time is a part of the request's id, so a hold must not get the same one twice.
        let past = format!(
            "2020-01-01 {:02}:{:02}:{:02}.000",
            self.step / 3_600,
            self.step / 60 % 60,
            self.step % 60
        );
        let overdue = format!(
            "UPDATE stock_holds SET expires_at = '{past}' WHERE order_id = '{order}' AND expires_at =
                (SELECT moment FROM (SELECT MAX(expires_at) AS moment FROM stock_holds
                    WHERE order_id = '{order}' AND variant_id = {variant} AND warehouse_id = {warehouse}) AS chosen)"
        );
        self.backend.run_sql(&overdue).await;
        let expiry = HoldExpiry::new(self.backend.row_lock());
        eventually(async || {
            expiry.pass().await.unwrap();
            let due = "SELECT id FROM stock_holds WHERE expires_at < '2021-01-01'";
            self.backend.run_sql(due).await.is_empty()
        })
        .await;
    }

    async fn retry(&mut self) {
        let Some(done) = self.done.choose(&mut self.random).cloned() else {
            return;
        };
        let (path, body, mut expected) = (done.path, done.body, done.response);
        let again = self.client().post(&path, body.clone()).await.replayed();
        for (index, entry) in done.entries.iter().enumerate() {
            if !entry.is_logged {
                // An unchanged line shows its current record, in one of its warehouses.
                let warehouse = &again["records"][index]["warehouse_id"];
                let has_choice = body["lines"][index]["warehouse_ids"].is_array();
                assert!(has_choice || *warehouse == entry.key.1, "{body}: {again}");
                let key = (entry.key.0, warehouse.as_u64().unwrap());
                let shown = columns(&again["records"], &RECORD_FIELDS).remove(index);
                assert_eq!(shown, record(key, self.model.levels(key)), "{body}");
                expected["records"][index] = again["records"][index].clone();
                self.seen.insert("retry with unchanged lines".to_owned());
            }
        }
        assert_eq!(again, expected, "{path} {body}");
        let mut other = body;
        other["reference"] = json!("another");
        if path != "/v1/operations" {
            let other = self.client().post(&path, other).await;
            other.is_problem(409, "request_conflict");
        }
        self.seen.insert("retry".to_owned());
    }

    /// Returns the body of the response.
    async fn send(&mut self, route: &str, mut body: Value, expected: Expected) -> Value {
        body["request_id"] = json!(format!("step-{}", self.step));
        let path = format!("/v1/{route}");
        let endpoint = route.rsplit('/').next().unwrap();
        let verb = if body["replace"] == true {
            "replace"
        } else {
            endpoint
        };
        let answer = self.client().post(&path, body.clone()).await;
        let case = format!("{path} {body}: {}", answer.body);
        let (model, expired) = match expected {
            Ok(expected) => expected,
            Err(code) => {
                assert_eq!(answer.body["code"], code, "{case}");
                self.seen.insert(format!("{verb}: {code}"));
                return answer.body;
            }
        };
        assert_eq!(answer.status, 200, "{case}");
        let entries = model.log[self.model.log.len()..].to_vec();
        let records = entries.iter().map(|entry| record(entry.key, entry.levels));
        assert_eq!(
            columns(&answer.body["records"], &RECORD_FIELDS),
            Vec::from_iter(records),
            "{case}"
        );
        let lost = expired.iter();
        let lost = lost.map(|(key, units)| json!([format!("V{}", key.0), key.1, units]));
        let fields = ["sku", "warehouse_id", "quantity"];
        assert_eq!(
            columns(&answer.body["expired"], &fields),
            Vec::from_iter(lost),
            "{case}"
        );

        self.seen.insert(match verb {
            "reserve" if entries.iter().any(|it| it.action == "lock") => "late payment".to_owned(),
            "lock" if !expired.is_empty() => "lock with expired".to_owned(),
            "replace" if entries.iter().any(|entry| !entry.is_logged) => {
                "replace with unchanged lines".to_owned()
            }
            "cancel" if entries[0].quantity == 0 => "cancel without units".to_owned(),
            verb => verb.to_owned(),
        });
        self.model = model;
        self.done.push(Done {
            path,
            body,
            response: answer.body.clone(),
            entries,
        });
        answer.body
    }

    async fn compare_order(&mut self, order: u64) {
        let answer = self.client().get(&format!("/v1/orders/{order}")).await;
        let expected = self.model.order(order);
        if expected.holds.is_empty() {
            return answer.is_problem(404, "not_found");
        }
        let mut body = answer.ok();
        for line in body["lines"].as_array_mut().unwrap() {
            line["expires_at"] = json!(line["expires_at"].is_string());
        }
        assert_eq!(body, expected.body(order), "after step {}", self.step);
    }

    async fn compare_logs(&self) {
        for (&(variant, warehouse), &available) in &self.model.available {
            let path = format!("/v1/stocks/{variant}/{warehouse}/logs?limit=1000");
            let log = self.clients[0].get(&path).await.ok();
            let mut logged = columns(&log["items"], &["order_id", "action", "quantity"]);
            // The oldest entry is the creation.
            logged.pop();
            let entries = self.model.log.iter().rev();
            let entries =
                entries.filter(|entry| entry.is_logged && entry.key == (variant, warehouse));
            let entries = entries.map(|it| json!([it.order.to_string(), it.action, it.quantity]));
            assert_eq!(logged, Vec::from_iter(entries), "{path}");
            let key = StockKey::new(variant, warehouse).unwrap();
            let audit = reconciled_audit(&self.backend.store, key).await;
            assert_eq!(audit.record.available(), available);
        }
    }

    fn any_line(&mut self) -> Line {
        let warehouses: [&[u64]; 6] = [&[], &[], &[0], &[1], &[0, 1], &[1, 0]];
        Line {
            variant: *VARIANTS.choose(&mut self.random).unwrap(),
            warehouses: warehouses.choose(&mut self.random).unwrap().to_vec(),
            quantity: self.random.random_range(1..=3),
            limit: None,
        }
    }

    /// A line that mostly names a variant of which the order has units for the verb.
    fn likely_line(&mut self, order: u64, verb: &str) -> Line {
        let mut line = self.any_line();
        let holds = self.model.order(order).holds.iter();
        let units = holds.map(|(key, hold)| match verb {
            "reserve" => (key.0, hold.payable()),
            verb => (key.0, hold.movable(verb)),
        });
        let found = units
            .filter(|(_, units)| *units > 0)
            .choose(&mut self.random);
        if let Some((variant, units)) = found.filter(|_| self.random.random_bool(0.9)) {
            line.variant = variant;
            line.quantity = line.quantity.min(units);
        }
        line
    }

    fn spelled(&mut self, lines: &[Line]) -> Value {
        let spell = |line: &Line| {
            let mut json = json!({"quantity": line.quantity, "limit": line.limit});
            if self.random.random_bool(0.5) {
                json["sku"] = json!(format!("V{}", line.variant));
            } else {
                json["variant_id"] = json!(line.variant);
            }
            match line.warehouses[..] {
                [] => {}
                [warehouse] => json["warehouse_id"] = json!(warehouse),
                _ => json["warehouse_ids"] = json!(line.warehouses),
            }
            json
        };
        lines.iter().map(spell).collect()
    }

    fn client(&mut self) -> Client {
        self.clients.choose(&mut self.random).unwrap().clone()
    }
}

/// The [`RECORD_FIELDS`] of a record with these levels.
fn record((variant, warehouse): Key, [available, locked, reserved]: [u64; 3]) -> Value {
    let sku = format!("V{variant}");
    json!([sku, warehouse, available, locked, reserved])
}

/// These fields of each item of a list, which may be missing.
fn columns(items: &Value, fields: &[&str]) -> Vec<Value> {
    let row = |item: &Value| fields.iter().map(|field| item[field].clone()).collect();
    items.as_array().into_iter().flatten().map(row).collect()
}
