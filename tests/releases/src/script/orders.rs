//! SKUs, large ids, whole orders, write-offs, and the notes of a change.

use serde_json::{Value, json};

use super::{TEN_YEARS, change, get, keyed, lasting, order, post, varying, with};

const LARGEST_ID: u64 = (1 << 63) - 1;
/// The first number that a double rounds.
const ROUNDED_ID: u64 = (1 << 53) + 1;
/// A spreadsheet would run this SKU as a formula.
const ODD_SKU: &str = "=Größe \"M\", 📦;";

/// A request for a whole order. Its id is `ORDER-OPERATION`.
pub(super) fn whole(order: &str, operation: &str) -> Value {
    let body = json!({"request_id": format!("{order}-{operation}")});
    post(&format!("/v1/orders/{order}/{operation}"), body)
}

/// Locks a whole order.
pub(super) fn lock(order: &str, lines: &[Value]) -> Value {
    lasting(with(whole(order, "lock"), "lines", lines))
}

/// A line of an order.
pub(super) fn line(sku: &str, quantity: u64) -> Value {
    json!({"sku": sku, "quantity": quantity})
}

fn records(records: &[Value]) -> Value {
    post("/v1/stocks", json!({ "records": records }))
}

fn noted(request: Value) -> Value {
    with(with(request, "reason", "für 📦"), "reference", "D-7")
}

/// Stored before [`stored`].
pub(super) fn catalog() -> Value {
    records(&[
        json!({"sku": "CAP", "variant_id": 20, "stock": 4}),
        json!({"sku": "CAP", "warehouse_id": 1, "stock": 40}),
        json!({"sku": "cap", "variant_id": 21, "product_id": 20, "stock": 15}),
        json!({"sku": "MUG", "stock": 30}),
        json!({"sku": "KEY", "variant_id": 11, "stock": 9}),
        json!({"sku": "007", "variant_id": ROUNDED_ID, "product_id": ROUNDED_ID, "stock": 25}),
        json!({
            "sku": ODD_SKU, "variant_id": LARGEST_ID.to_string(), "warehouse_id": LARGEST_ID,
            "stock": "8",
        }),
    ])
}

/// They leave an order in each state.
pub(super) fn stored() -> Vec<Value> {
    let split = json!({"sku": "CAP", "quantity": 5, "warehouse_ids": [7, 0, 1], "keep": 1});
    let largest = json!({"variant_id": LARGEST_ID, "warehouse_id": LARGEST_ID, "quantity": 2});
    let moved = json!([
        {"sku": "CAP", "warehouse_id": 1, "operation": "remove", "quantity": 4, "reason": "moved"},
        {"sku": "CAP", "operation": "add", "quantity": 4, "reference": "T-1"},
        {"sku": "cap", "operation": "reset", "quantity": 14, "expected_stock": 15, "version": 0},
        {
            "sku": "007", "operation": "lock", "quantity": 1, "order_id": "moved", "keep": 2,
            "expires_in": TEN_YEARS,
        },
    ]);
    let kept = order("kept", "20/1/lock", 1, "44");
    let whole_orders = vec![
        with(lock("cart", &[split, line("MUG", 3)]), "expires_in", 600),
        lasting(noted(whole("cart", "extend"))),
        with(noted(lock("sold", &[largest])), "keep", 1),
        noted(whole("sold", "reserve")),
        lock("cancelled", &[line("MUG", 1)]),
        noted(whole("cancelled", "unlock")),
        lock("refunded", &[line("MUG", 2)]),
        whole("refunded", "reserve"),
        noted(whole("refunded", "release")),
        lock("sent", &[line("007", 3), line("MUG", 4)]),
        whole("sent", "reserve"),
        noted(whole("sent", "deduct")),
        lasting(with(with(kept, "order_id", 44), "keep", 10)),
        noted(change("broken", "20/1/remove", 2)),
        post(
            "/v1/operations",
            json!({"request_id": "moved", "operations": moved}),
        ),
    ];
    [whole_orders, in_parts(), carts()].concat()
}

/// A cart that changes and stays open, and one that is cancelled twice.
fn carts() -> Vec<Value> {
    let cart = |order: &str, revision: u32, lines: &[Value]| {
        let replace = with(lock(order, lines), "replace", true);
        with(replace, "request_id", format!("{order}-cart-{revision}"))
    };
    vec![
        cart("changed", 1, &[line("MUG", 2), line("007", 1)]),
        with(cart("changed", 2, &[line("MUG", 1)]), "customer", 17),
        cart("ended", 1, &[line("MUG", 1)]),
        noted(whole("ended", "cancel")),
        with(whole("ended", "cancel"), "request_id", "ended-again"),
    ]
}

/// An order with a customer and a limit, whose units go all ways.
fn in_parts() -> Vec<Value> {
    let lines = |quantity: u64| {
        [
            json!({"sku": "CAP", "warehouse_id": 1, "quantity": quantity, "keep": 1, "limit": 10}),
            json!({"variant_id": 20, "warehouse_ids": [1, 0], "quantity": quantity}),
        ]
    };
    let part =
        |operation, quantity| with(whole("parts", operation), "lines", lines(quantity).to_vec());
    vec![
        with(lock("parts", &lines(5)), "customer", "drop-7:c17"),
        part("unlock", 1),
        part("reserve", 4),
        part("release", 1),
        part("deduct", 2),
        noted(part("return", 1)),
    ]
}

/// Reads, retries and refusals. None of them changes the data.
pub(super) fn questions() -> Vec<Value> {
    let reads = [
        "/v1/stocks?sku=CAP",
        "/v1/stocks?sku=cap",
        "/v1/stocks?sku=7",
        "/v1/stocks?product_id=20&warehouse_id=1",
        &format!("/v1/stocks/{LARGEST_ID}/{LARGEST_ID}"),
        &format!("/v1/stocks/{LARGEST_ID}/{LARGEST_ID}/logs"),
        "/v1/stocks/20/1/logs",
        "/v1/stocks/20/1/holds",
        "/v1/stocks/1/0/holds?limit=1&cursor=3",
        "/v1/orders/cart/holds?warehouse_id=1",
        "/v1/orders/cart/holds?limit=1&cursor=99",
        "/v1/orders/sent/holds",
        "/v1/orders/44/holds",
        "/v1/orders/cart",
        "/v1/orders/sent?limit=1",
        "/v1/orders/sent?cursor=1",
        "/v1/orders/parts",
        "/v1/orders?state=reserved&warehouse_id=0",
        "/v1/orders?limit=1&cursor=63617274",
        "/v1/requests/cart-extend",
    ];
    let retries = stored().into_iter().map(keyed).collect();
    [
        reads.map(get).to_vec(),
        vec![catalog()],
        retries,
        refusals(),
    ]
    .concat()
}

fn refusals() -> Vec<Value> {
    let kept = json!({"sku": "CAP", "quantity": 1, "keep": 50});
    let limited = json!({"sku": "CAP", "quantity": 1, "limit": 4});
    let split = json!({"sku": "CAP", "quantity": 99, "warehouse_ids": [0, 1]});
    vec![
        // The log would have the same entries as for the stored requests with these ids.
        with(whole("cart", "extend"), "expires_in", 60),
        change("broken", "20/1/remove", 2),
        whole("unknown", "reserve"),
        whole("expired", "reserve"),
        lock("refused", &[line("MUG", 1), kept]),
        lock("refused", &[split]),
        lock("refused", &[line("MUG", 999), line("CAP", 999)]),
        with(lock("refused", &[limited]), "customer", "drop-7:c17"),
        lock("refused", &[line("HAT", 1)]),
        change("refused", "20/1/remove", 32),
        records(&[json!({"sku": "CAP", "variant_id": 23, "stock": 1})]),
        records(&[json!({"sku": "HAT", "variant_id": 20, "stock": 1})]),
        get(&format!("/v1/stocks/{}/0", LARGEST_ID + 1)),
    ]
}

/// They finish the stored orders.
pub(super) fn changes() -> Vec<Value> {
    vec![
        whole("cart", "reserve"),
        whole("cart", "deduct"),
        whole("changed", "cancel"),
        whole("sold", "release"),
        lasting(whole("44", "extend")),
        whole("44", "unlock"),
        lock("next", &[line("CAP", 1), line("MUG", 1)]),
        noted(change("new-remove", "20/0/remove", 1)),
        get("/v1/stocks/20/0/logs?limit=1"),
        with(lock("expired", &[line("CAP", 1)]), "request_id", "again"),
        with(
            whole("expired", "reserve"),
            "lines",
            [json!({"variant_id": 2, "quantity": 7})],
        ),
        with(
            with(whole("parts", "return"), "lines", [line("CAP", 2)]),
            "request_id",
            "rest",
        ),
    ]
}

/// Creates a record whose ids the service chooses.
pub(super) fn creation_by_sku() -> Value {
    let request = records(&[json!({"sku": "NEW", "stock": 1})]);
    varying(request, &["variant_id", "product_id"])
}
