//! Renaming a SKU, and reads by SKUs.

use serde_json::{Value, json};

use super::{get, post};

fn rename(from: &str, to: &str) -> Value {
    post("/v1/skus/rename", json!({"from": from, "to": to}))
}

/// They leave a variant with a former SKU.
pub(super) fn stored() -> Vec<Value> {
    let record = json!({"sku": "BAG", "variant_id": 30, "stock": 3});
    vec![
        post("/v1/stocks", json!({"records": [record]})),
        rename("BAG", "BAG-RED"),
    ]
}

/// Asked of the stored data. None of them changes it.
pub(super) fn questions() -> Vec<Value> {
    vec![
        get("/v1/stocks?sku=BAG&sku=KEY"),
        get("/v1/stocks?sku_prefix=BAG"),
        get("/v1/levels?sku=BAG&sku=unknown&warehouse_id=0"),
        get("/v1/levels?sku=BAG&warehouse_ids=0&warehouse_ids=1"),
        rename("BAG", "BAG-RED"),
        rename("BAG", "BAG-BLUE"),
        rename("KEY", "BAG"),
    ]
}
