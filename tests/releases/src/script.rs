//! The requests with which a release of `stock` is recorded. A new route or field belongs here.
//!
//! A request with `arguments` is a command of `stock`, which runs beside the instance.

mod files;
mod monitoring;
mod orders;
mod scopes;
mod skus;

use serde_json::{Value, json};

const TEN_YEARS: u64 = 315_360_000;
const LARGEST: u64 = (1 << 53) - 1;

/// A request that reads.
#[must_use]
pub fn get(path: &str) -> Value {
    json!({"method": "GET", "path": path})
}

/// A `POST` with this body.
pub fn post(path: &str, body: impl Into<Value>) -> Value {
    json!({"method": "POST", "path": path, "body": body.into()})
}

/// A request that creates the record `VARIANT/WAREHOUSE`.
#[must_use]
pub fn create(record: &str, product_id: u64, stock: u64) -> Value {
    let body = json!({"product_id": product_id, "stock": stock});
    json!({"method": "PUT", "path": format!("/v1/stocks/{record}"), "body": body})
}

/// A request that changes a record. `route` is `VARIANT/WAREHOUSE/OPERATION`.
#[must_use]
pub fn change(id: &str, route: &str, quantity: u64) -> Value {
    let body = json!({"request_id": id, "quantity": quantity});
    post(&format!("/v1/stocks/{route}"), body)
}

/// The same for an order.
#[must_use]
pub fn order(id: &str, route: &str, quantity: u64, order: &str) -> Value {
    with(change(id, route, quantity), "order_id", order)
}

/// A request that changes several variants, each with its quantity, for an order.
#[must_use]
pub fn basket(id: &str, operation: &str, order: &str, lines: &[(u64, u64)]) -> Value {
    let line = |(variant, quantity): &(u64, u64)| {
        json!({
            "variant_id": variant, "warehouse_id": 0, "operation": operation,
            "quantity": quantity, "order_id": order,
        })
    };
    let lines: Vec<_> = lines.iter().map(line).collect();
    let body = json!({"request_id": id, "operations": lines});
    post("/v1/operations", body)
}

/// The request with one more field in its body.
pub fn with(mut request: Value, field: &str, value: impl Into<Value>) -> Value {
    request["body"][field] = value.into();
    request
}

fn with_header(mut request: Value, name: &str, value: &str) -> Value {
    request["headers"][name] = value.into();
    request
}

/// The request with its id in a header, and not in its body.
fn keyed(mut request: Value) -> Value {
    let body = request["body"].as_object_mut();
    let id = body.and_then(|body| body.remove("request_id"));
    request["headers"]["Idempotency-Key"] = id.into();
    request
}

/// These fields of the answer may have any value of the recorded type.
fn varying(mut request: Value, fields: &[&str]) -> Value {
    request["varying"] = fields.into();
    request
}

fn lasting(request: Value) -> Value {
    with(request, "expires_in", TEN_YEARS)
}

/// Stored first. Their log entries are then pruned.
pub(crate) fn pruned() -> Vec<Value> {
    vec![
        create("1/0", 7, 100),
        order("pruned-lock", "1/0/lock", 2, "pruned"),
        order("pruned-unlock", "1/0/unlock", 2, "pruned"),
    ]
}

/// Stored next. The last hold expires, and then a consumer gets its cursor.
pub(crate) fn before_cursor() -> Vec<Value> {
    vec![
        create("1/5", 7, 20),
        create("2/0", 7, 50),
        create("3/0", 8, 0),
        create("9/0", 9, 30),
        create("10/0", 9, 12),
        create(&format!("{LARGEST}/{LARGEST}"), LARGEST, LARGEST),
        order("open-lock", "1/0/lock", 3, "open"),
        lasting(order("long-lock", "1/0/lock", 4, "long")),
        lasting(order("paid-lock", "1/0/lock", 5, "paid")),
        order("paid-reserve", "1/0/reserve", 5, "paid"),
        order("shipped-lock", "1/5/lock", 6, "shipped"),
        order("shipped-reserve", "1/5/reserve", 6, "shipped"),
        order("shipped-release", "1/5/release", 2, "shipped"),
        order("shipped-deduct", "1/5/deduct", 4, "shipped"),
        with(
            order("expired-lock", "2/0/lock", 7, "expired"),
            "expires_in",
            1,
        ),
    ]
}

/// Stored after the cursor.
pub(crate) fn after_cursor() -> Vec<Value> {
    let odd = "Aa'\"\\%_~".repeat(8);
    vec![
        basket("basket-lock", "lock", "basket", &[(1, 1), (2, 2)]),
        change("no-order-lock", "2/0/lock", 3),
        change("no-order-unlock", "2/0/unlock", 1),
        with(change("goods", "3/0/add", 9), "version", 0),
        with(change("counted", "3/0/reset", 4), "expected_stock", 9),
        order(&odd, &format!("{LARGEST}/{LARGEST}/lock"), LARGEST, &odd),
    ]
}

/// Stored then: records with SKUs, and whole orders.
pub(crate) fn with_skus() -> Vec<Value> {
    [vec![orders::catalog()], orders::stored(), skus::stored()].concat()
}

/// Stored last, with resident records. At least the last orders wait in Redis.
pub(crate) fn waiting() -> Vec<Value> {
    vec![
        basket(
            "waiting-basket",
            "lock",
            "waiting-basket",
            &[(9, 4), (10, 5)],
        ),
        order("waiting-reserve", "10/0/reserve", 5, "waiting-basket"),
        order("waiting-deduct", "10/0/deduct", 2, "waiting-basket"),
        change("waiting-add", "10/0/add", 7),
        orders::lock("waiting-order", &[orders::line("KEY", 6)]),
        order("waiting-1", "9/0/lock", 2, "waiting-1"),
        lasting(order("waiting-2", "9/0/lock", 3, "waiting-2")),
    ]
}

/// Asked of the stored data. None of them changes it.
pub(crate) fn questions(cursor: &str) -> Vec<Value> {
    let reads = [
        "/v1/stocks",
        "/v1/stocks?limit=2&cursor=2",
        "/v1/stocks?product_id=7",
        "/v1/stocks?variant_id=1",
        "/v1/stocks?variant_ids=1,3&warehouse_id=0",
        "/v1/stocks?available_below=5",
        "/v1/stocks/1/0",
        &format!("/v1/stocks/{LARGEST}/{LARGEST}"),
        "/v1/stocks/1/0/logs?limit=3",
        "/v1/stocks/1/5/logs?limit=2&cursor=4",
        "/v1/requests/basket-lock",
        "/v1/requests/pruned-lock",
    ];
    let orders = [
        "open", "long", "paid", "shipped", "expired", "basket", "pruned",
    ];
    let holds = orders.map(|order| get(&format!("/v1/orders/{order}/holds")));
    let repeats = [vec![create("1/0", 7, 100)], before_cursor(), after_cursor()].concat();
    [
        reads.map(get).to_vec(),
        holds.to_vec(),
        monitoring::questions(cursor),
        repeats,
        refusals(),
        orders::questions(),
        scopes::questions(),
        skus::questions(),
        vec![files::export()],
    ]
    .concat()
}

fn refusals() -> Vec<Value> {
    vec![
        order("open-lock", "1/0/lock", 4, "open"),
        change("refused", "3/0/lock", 5),
        change("refused", "1/0/unlock", 1),
        change("refused", "1/0/deduct", 1),
        order("refused", "1/0/reserve", 1, "unknown"),
        order("refused", "1/0/reserve", 4, "open"),
        order("refused", "2/0/reserve", 7, "expired"),
        change("refused", &format!("{LARGEST}/{LARGEST}/add"), 1),
        change("refused", "1/0/reset", 1),
        change("refused", "3/0/lock", 0),
        change("refused", "3/0/steal", 1),
        change("refused", "9/0/lock", 1),
        basket("refused", "lock", "refused", &[(1, 1), (3, 5)]),
        create("2/0", 8, 50),
        get("/v1/stocks/4/0"),
        get("/v1/stocks?limit=0"),
        json!({"method": "DELETE", "path": "/v1/stocks/1/0"}),
        with_header(get("/v1/stocks/1/0"), "Authorization", "Bearer wrong"),
    ]
}

/// They change the stored data. `export` is what `stock export` has printed for that data.
pub(crate) fn changes(export: &str) -> Vec<Value> {
    [files::changes(export), single_changes(), orders::changes()].concat()
}

fn single_changes() -> Vec<Value> {
    vec![
        create("4/0", 8, 10),
        order("new-reserve", "1/0/reserve", 4, "long"),
        order("new-unlock", "1/0/unlock", 3, "open"),
        order("new-release", "1/0/release", 1, "paid"),
        order("new-deduct", "1/0/deduct", 4, "paid"),
        lasting(order("new-lock", "4/0/lock", 1, "new")),
        with(change("new-add", "3/0/add", 6), "version", 2),
        with(change("new-reset", "3/0/reset", 0), "expected_stock", 10),
        basket("new-basket", "reserve", "basket", &[(1, 1), (2, 2)]),
        get("/v1/stocks/1/0/logs?limit=2"),
        get("/v1/orders/basket/holds"),
    ]
}

/// They show that the waiting orders are in the database, each once.
pub(crate) fn about_residents() -> Vec<Value> {
    let reads = [
        "/v1/stocks/9/0",
        "/v1/stocks/9/0/logs",
        "/v1/stocks/10/0/logs",
        "/v1/orders/waiting-2/holds",
        "/v1/orders/waiting-basket/holds",
        "/v1/orders/waiting-order/holds",
    ];
    let last = vec![
        order("waiting-paid", "9/0/reserve", 3, "waiting-2"),
        get("/v1/stocks/9/0/logs"),
        orders::whole("waiting-order", "reserve"),
        get("/v1/stocks/11/0/logs"),
        get("/v1/stocks"),
        orders::creation_by_sku(),
    ];
    [reads.map(get).to_vec(), waiting(), last].concat()
}
