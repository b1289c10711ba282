//! The calls as requests to the service.

use serde_json::{Value, json};
use stock::RequestId;
use ureq::Agent;

use super::{Call, LARGE, Step};

/// Returns how many items the request has read.
pub(super) fn send(agent: &Agent, url: &str, step: Step) -> anyhow::Result<usize> {
    let get = |path: String| {
        let page: Value = agent
            .get(format!("{url}/v1/{path}"))
            .call()?
            .body_mut()
            .read_json()?;
        Ok(page["items"].as_array().map_or(0, Vec::len))
    };
    let post = |path: &str, body: Value| {
        let mut response = agent.post(format!("{url}/v1/{path}")).send_json(body)?;
        response.body_mut().read_to_vec()?;
        Ok(0)
    };
    let skus = || step.skus().into_iter();
    let change = |operation: &str, quantity: u64| {
        let line = |sku| json!({"sku": sku, "operation": operation, "quantity": quantity});
        let (id, lines) = (RequestId::generate(), Vec::from_iter(skus().map(line)));
        post(
            "operations",
            json!({"request_id": id.as_str(), "operations": lines}),
        )
    };
    let (cursor, prefix) = (step.cursor(), step.prefix());
    match step.call {
        Call::List => get(format!("stocks?limit={LARGE}&cursor={cursor}")),
        Call::Prefix => get(format!("stocks?sku_prefix={prefix}")),
        Call::PrefixInWarehouse => get(format!("stocks?sku_prefix={prefix}&warehouse_id=0")),
        Call::LowStock => get("stocks?available_below=5".to_owned()),
        Call::LowStockInWarehouse => get("stocks?available_below=5&warehouse_id=0".to_owned()),
        Call::Levels => get(format!("levels?sku={}", step.skus().join("&sku="))),
        Call::Changes => get(format!("changes?after={cursor}")),
        Call::OpenOrders => get("orders?state=reserved".to_owned()),
        Call::Count => change("reset", step.counted()),
        Call::Basket => change("add", 1),
        Call::Create => {
            let records = Vec::from_iter(skus().map(|sku| json!({"sku": sku, "stock": 9})));
            post("stocks", json!({"records": records}))
        }
    }
}
