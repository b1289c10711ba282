//! The library and the service reject a request with the same code, SKU and numbers.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};
use stock::{ChangeCursor, Code, Error, Inventory, Line, NewRecord, RecordName};

use crate::support::backends::Backend;
use crate::support::inventory::open;
use crate::support::service::{Answer, Client, Running};

const MAX: u64 = (1 << 53) - 1;

/// The rejections that no call can get: the library has no operations by name, and only the
/// request that expires a hold can find it changed.
const NOT_FOR_CALLERS: [Code; 2] = [Code::InvalidOperation, Code::HoldChanged];

/// A service and an inventory on one database, and the codes that they have agreed on.
struct Both {
    inventory: Inventory,
    client: Client,
    codes: BTreeSet<Code>,
}

impl Both {
    /// Checks that the service responds to this request with the library's error.
    async fn post(&mut self, error: Option<Error>, path: &str, body: Value) {
        let answer = self.client.post(path, body).await;
        self.compare(error, answer);
    }

    async fn order(&mut self, error: Option<Error>, path: &str, body: Value) {
        self.post(error, &format!("/v1/orders/{path}"), body).await;
    }

    /// The operation is the second line of a basket, and concerns `TEE` unless it names a SKU.
    async fn second_line(&mut self, error: Option<Error>, mut operation: Value) {
        let fields = operation.as_object_mut().unwrap();
        fields.entry("sku").or_insert(json!("TEE"));
        let first = json!({"sku": "MUG", "operation": "add", "quantity": 1});
        let body = json!({"operations": [first, operation]});
        self.post(error, "/v1/operations", body).await;
    }

    fn compare(&mut self, error: Option<Error>, mut answer: Answer) {
        let error = error.unwrap_or_else(|| panic!("only the service has rejected: {answer:?}"));
        assert!(!error.is_retryable(), "{error}");
        let problem = answer.body.as_object_mut().unwrap();
        problem.retain(|field, _| !["type", "title", "detail"].contains(&field.as_str()));
        assert_eq!(as_problem(&error), answer.body, "{error}");
        if let (Some(_), Some(variant_id)) = (error.key().and(error.sku()), error.variant_id()) {
            let by_id = format!("variant {variant_id}");
            assert!(!error.to_string().contains(&by_id), "{error}");
        }
        self.codes.insert(error.code());
    }
}

/// Builds the service's fields from the error's accessors.
fn as_problem(error: &Error) -> Value {
    let short = Vec::from_iter(error.short().iter().map(|short| {
        json!({
            "line": short.line, "sku": short.sku.as_ref().map(stock::Sku::as_str), "available": short.available,
            "variant_id": short.key.variant_id.get(), "warehouse_id": short.key.warehouse_id.get(),
        })
    }));
    let mut problem = json!({
        "status": error.code().status(),
        "code": error.code().name(),
        "sku": error.sku(),
        "line": error.line(),
        "variant_id": error.variant_id().map(|id| id.get()),
        "warehouse_id": error.key().map(|key| key.warehouse_id.get()),
        "available": error.available(),
        "short": (!short.is_empty()).then_some(short),
        "order": error.order().map(|order| json!({
            "locked": order.locked, "reserved": order.reserved, "shipped": order.shipped,
            "cancelled": order.cancelled, "refunded": order.refunded, "expired": order.expired,
            "returned": order.returned,
        })),
        "record": error.record().map(|record| json!({
            "id": record.id, "product_id": record.product_id.get(), "version": record.version,
            "variant_id": record.key.variant_id.get(), "warehouse_id": record.key.warehouse_id.get(),
            "stock": record.stock(), "available_stock": record.available(),
            "locked_stock": record.locked(), "reserved_stock": record.reserved(),
        })),
    });
    problem
        .as_object_mut()
        .unwrap()
        .retain(|_, value| !value.is_null());
    problem
}

fn lines(sku: &str, quantity: u64) -> Value {
    json!({"lines": [{"sku": sku, "quantity": quantity}]})
}

#[tokio::test(flavor = "multi_thread")]
async fn the_library_rejects_with_the_code_the_sku_and_the_numbers_of_the_service() {
    let running = Running::start().await;
    let inventory = Inventory::builder(&running.database())
        .open()
        .await
        .unwrap();
    let records = [("TEE", 10), ("MUG", 5), ("CAP", 1)];
    inventory.create_all(records).await.unwrap();
    let held = inventory.order("held").lock([("TEE", 4)]);
    held.request_id("used").await.unwrap();
    let mut both = Both {
        inventory,
        client: running.client.clone(),
        codes: BTreeSet::new(),
    };

    rejected_locks(&mut both).await;
    rejected_moves(&mut both).await;
    rejected_baskets(&mut both).await;
    invalid_baskets(&mut both).await;
    rejected_creations_and_reads(&mut both).await;

    let rejections = Code::ALL.iter().copied().filter(|code| {
        [404, 409, 410, 422].contains(&code.status()) && !NOT_FOR_CALLERS.contains(code)
    });
    assert_eq!(both.codes, rejections.collect());
}

async fn rejected_locks(both: &mut Both) {
    let inventory = both.inventory.clone();
    let order = inventory.order("new");
    let sold_out = order.lock([("MUG", 1), ("TEE", 7)]).await.unwrap_err();
    assert_eq!(
        sold_out.to_string(),
        "line 2: `TEE` in warehouse 0: not enough units (7 requested, 6 available)"
    );
    assert_eq!(
        (sold_out.sku(), sold_out.available()),
        (Some("TEE"), Some(6))
    );

    let shirt = || Line::new("TEE", 2);
    let in_outlet = RecordName::sku("TEE").warehouse(2);
    let variant_id = inventory.key("TEE").await.unwrap().variant_id.get();
    for (line, fields) in [
        (Line::new("TEE", 7), json!({"quantity": 7})),
        (Line::new("TEE", 0), json!({"quantity": 0})),
        (Line::new("TEE", MAX + 1), json!({"quantity": MAX + 1})),
        (Line::new("HAT", 2), json!({"sku": "HAT"})),
        (Line::new(" TEE", 2), json!({"sku": " TEE"})),
        (Line::new(in_outlet, 2), json!({"warehouse_id": 2})),
        (
            Line::new(RecordName::variant(variant_id), 7),
            json!({"sku": null, "variant_id": variant_id, "quantity": 7}),
        ),
        (shirt().keep(5), json!({"keep": 5})),
        (shirt().keep(MAX + 1), json!({"keep": MAX + 1})),
        (shirt().limit(1), json!({"limit": 1})),
        (shirt().limit(MAX + 1), json!({"limit": MAX + 1})),
        (
            shirt().warehouses([2, 0]).keep(5),
            json!({"warehouse_ids": [2, 0], "keep": 5}),
        ),
    ] {
        let error = order
            .lock([("MUG", 1).into(), line])
            .customer("c")
            .await
            .err();
        let mut second = json!({"sku": "TEE", "quantity": 2});
        second
            .as_object_mut()
            .unwrap()
            .extend(fields.as_object().unwrap().clone());
        let body = json!({"customer": "c", "lines": [{"sku": "MUG", "quantity": 1}, second]});
        both.order(error, "new/lock", body).await;
    }

    let error = order.lock([("TEE", 1)]).request_id("used").await.err();
    let mut reused = lines("TEE", 1);
    reused["request_id"] = json!("used");
    both.order(error, "new/lock", reused).await;
    let error = order.extend(Duration::ZERO).await.err();
    both.order(error, "new/extend", json!({"expires_in": 0}))
        .await;
}

async fn rejected_moves(both: &mut Both) {
    let inventory = both.inventory.clone();
    let held = inventory.order("held");
    let error = held.reserve().lines([("TEE", 5)]).await.err();
    both.order(error, "held/reserve", lines("TEE", 5)).await;
    let error = held.unlock().lines([("MUG", 1)]).await.err();
    both.order(error, "held/unlock", lines("MUG", 1)).await;
    let error = held.return_lines([("TEE", 1)]).await.err();
    both.order(error, "held/return", lines("TEE", 1)).await;
    both.order(held.deduct().await.err(), "held/deduct", json!({}))
        .await;
    let error = inventory.order("unknown").cancel().await.err();
    both.order(error, "unknown/cancel", json!({})).await;

    let late = inventory.order("late");
    let cart = late.lock([("CAP", 1)]).expires_in(Duration::from_secs(1));
    cart.await.unwrap();
    let other = inventory.order("other");
    testkit::eventually(async || other.lock([("CAP", 1)]).await.is_ok()).await;
    let expired = late.reserve().await.unwrap_err();
    assert_eq!(expired.sku(), Some("CAP"), "the request has named no SKU");
    both.order(Some(expired), "late/reserve", json!({})).await;
    let error = late.reserve().lines([("CAP", 1)]).await.err();
    both.order(error, "late/reserve", lines("CAP", 1)).await;
}

async fn rejected_baskets(both: &mut Both) {
    let inventory = both.inventory.clone();
    let basket = || inventory.basket().add([("MUG", 1)]);
    let shirts = |units| Line::new("TEE", units);
    for (call, operation) in [
        (
            basket().remove([shirts(7)]),
            json!({"operation": "remove", "quantity": 7}),
        ),
        (
            basket().unlock([shirts(1)]),
            json!({"operation": "unlock", "quantity": 1}),
        ),
        (
            basket().deduct([shirts(1)]),
            json!({"operation": "deduct", "quantity": 1}),
        ),
        (
            basket().add([shirts(MAX)]),
            json!({"operation": "add", "quantity": MAX}),
        ),
        (
            basket().count([shirts(3)]),
            json!({"operation": "reset", "quantity": 3}),
        ),
        (
            basket().count([shirts(9).expected(11)]),
            json!({"operation": "reset", "quantity": 9, "expected_stock": 11}),
        ),
        (
            basket().reserve([shirts(5).order("held")]),
            json!({"operation": "reserve", "quantity": 5, "order_id": "held"}),
        ),
        (
            basket().add([("HAT", 1)]),
            json!({"operation": "add", "quantity": 1, "sku": "HAT"}),
        ),
    ] {
        both.second_line(call.await.err(), operation).await;
    }

    let key = inventory.key("TEE").await.unwrap();
    let path = |operation| format!("/v1/stocks/{}/0/{operation}", key.variant_id);
    let error = inventory.remove("TEE", 7).await.err();
    both.post(error, &path("remove"), json!({"quantity": 7}))
        .await;
    let error = inventory.count("TEE", 9).version(0).await.err();
    both.post(error, &path("reset"), json!({"quantity": 9, "version": 0}))
        .await;
}

async fn invalid_baskets(both: &mut Both) {
    let inventory = both.inventory.clone();
    let shirt = || Line::new("TEE", 1);
    let too_many = MAX + 1;
    for (line, field, value) in [
        (Line::new("TEE", 0), "quantity", json!(0)),
        (Line::new("TEE", too_many), "quantity", json!(too_many)),
        (shirt().version(too_many), "version", json!(too_many)),
        (shirt().expected(1), "expected_stock", json!(1)),
        (shirt().keep(1), "keep", json!(1)),
        (shirt().order("a b"), "order_id", json!("a b")),
        (
            shirt().expires_in(Duration::from_secs(5)),
            "expires_in",
            json!(5),
        ),
        (shirt().reason(""), "reason", json!("")),
    ] {
        let error = inventory
            .basket()
            .add([("MUG", 1).into(), line])
            .await
            .err();
        let mut operation = json!({"operation": "add", "quantity": 1});
        operation[field] = value;
        both.second_line(error, operation).await;
    }
    let error = inventory.basket().await.err();
    both.post(error, "/v1/operations", json!({"operations": []}))
        .await;
}

async fn rejected_creations_and_reads(both: &mut Both) {
    let inventory = both.inventory.clone();
    for (record, fields) in [
        (NewRecord::new("TEE", 3), json!({"sku": "TEE", "stock": 3})),
        (
            NewRecord::new("TEE", 10).variant(5),
            json!({"sku": "TEE", "stock": 10, "variant_id": 5}),
        ),
    ] {
        let error = inventory.create_all([record]).await.err();
        both.post(error, "/v1/stocks", json!({"records": [fields]}))
            .await;
    }
    for (from, to) in [("TEE", "MUG"), ("HAT", "BERET")] {
        let error = inventory.rename_sku(from, to).await.err();
        both.post(error, "/v1/skus/rename", json!({"from": from, "to": to}))
            .await;
    }

    let future: ChangeCursor = "1000000".parse().unwrap();
    for (error, path) in [
        (
            inventory.get(RecordName::variant(5)).await.err(),
            "/v1/stocks/5/0",
        ),
        (inventory.levels([""]).await.err(), "/v1/levels?sku="),
        (
            inventory.changes(&future, Duration::ZERO).await.err(),
            "/v1/changes?after=1000000",
        ),
        (
            "3,4-5".parse::<ChangeCursor>().err(),
            "/v1/changes?after=3,4-5",
        ),
    ] {
        let answer = both.client.get(path).await;
        both.compare(error, answer);
    }
}

/// An empty list must not count as a call without lines, which moves all that the order holds.
#[tokio::test]
async fn an_order_call_with_no_lines_or_with_lines_that_it_cannot_have_is_rejected() {
    let backend = Backend::sqlite().await;
    let inventory = open(&backend).await;
    inventory.create("TEE", 10).await.unwrap();
    let order = inventory.order("42");
    let (none, one) = (Vec::<Line>::new(), [("TEE", 1)]);
    order.lock(one).await.unwrap();
    for (result, words) in [
        (order.lock(&none).await, "0 lines in one order"),
        (order.lock(&none).replace().await, "unlock the order"),
        (order.unlock().lines(&none).await, "0 lines in one order"),
        (order.return_lines(&none).await, "0 lines in one order"),
        (order.cancel().lines(one).await, "`lines` is only for"),
    ] {
        let error = result.unwrap_err();
        assert_eq!(error.code(), "invalid_request");
        assert!(error.to_string().contains(words), "{error}");
    }
    assert_eq!(inventory.get("TEE").await.unwrap().locked(), 1);
}
