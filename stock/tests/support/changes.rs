//! Reads answers of the change feed.

use serde_json::{Value, json};

use crate::support::service::Client;

/// The changes in an answer: variant and version of each.
pub(crate) fn changes(list: &Value) -> Vec<(u64, u64)> {
    let number = |item: &Value, field: &str| item[field].as_u64().unwrap();
    let items = list["items"].as_array().unwrap().iter();
    items
        .map(|item| (number(item, "variant_id"), number(item, "version")))
        .collect()
}

pub(crate) fn after(list: &Value) -> String {
    format!(
        "/v1/changes?after={}",
        list["next_cursor"].as_str().unwrap()
    )
}

pub(crate) async fn add(client: &Client, variant: u64) {
    client
        .change(variant, "add", json!({"quantity": 1}))
        .await
        .ok();
}
