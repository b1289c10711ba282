//! The rows of the commands that also use Redis. Its processor time is not counted, and the
//! baselines have only the part of the database.

use serde_json::json;
use testkit::RedisServer;

use crate::shop::{Shop, sku};
use crate::sql::{RECORD, SKUS_WITH_RECORDS};

const ROWS: [&str; 4] = [
    "cache warm",
    "residents list",
    "reconcile",
    "residents release",
];

pub(super) async fn measure_all(shop: &mut Shop<'_>) -> anyhow::Result<()> {
    if !ROWS.iter().any(|row| shop.arguments.includes(row)) {
        return Ok(());
    }
    let [warm, list, reconcile, release] = ROWS;
    let redis = RedisServer::start().await?;
    shop.variables = vec![
        ("REDIS_HOST", "127.0.0.1".to_owned()),
        ("REDIS_PORT", redis.port().to_string()),
    ];
    let count = shop.records / 200;
    let skus = Vec::from_iter((1..=count).map(sku));
    let arguments = Vec::from_iter(
        ["cache", "warm"]
            .into_iter()
            .chain(skus.iter().map(String::as_str)),
    );
    let records = format!(
        "SELECT {RECORD} FROM {SKUS_WITH_RECORDS} WHERE sku IN ('{}');",
        skus.join("','")
    );
    shop.measure_command(warm, &arguments, &(2 * count).to_string(), &records)
        .await?;

    let node = RedisServer::start().await?;
    shop.variables.extend([
        ("STOCK_REPOSITORY", "resident".to_owned()),
        ("REDLOCK_NODES", node.url()),
        ("REDLOCK_RESTART_GUARD", "off".to_owned()),
    ]);
    shop.run(&["locks", "adopt"], "").await?;
    make_resident(shop, count).await?;
    let residents = "SELECT * FROM product_stocks WHERE resident_epoch IS NOT NULL;";
    shop.measure_command(list, &["residents", "list"], "is written", residents)
        .await?;
    let expected = format!("{count} resident records agree");
    shop.measure_command(reconcile, &["reconcile"], &expected, residents)
        .await?;
    let update = "UPDATE product_stocks SET resident_epoch = NULL, resident_sequence = NULL, fence = fence + 1
        WHERE resident_epoch IS NOT NULL;";
    let expected = format!("{count} records released");
    shop.measure_command(release, &["residents", "release"], &expected, update)
        .await
}

/// Locks a unit of the first records, without an order, and does the same to the baseline's shop.
async fn make_resident(shop: &Shop<'_>, count: u64) -> anyhow::Result<()> {
    let (service, agent) = (shop.serve().await?, ureq::agent());
    for variant in 1..=count {
        let request = agent.post(format!("{}/v1/stocks/{variant}/0/lock", service.url()));
        request
            .send_json(json!({"request_id": format!("resident-{variant}"), "quantity": 1}))?
            .body_mut()
            .read_to_vec()?;
    }
    service.stop().await?;
    let first =
        format!("SELECT id AS stock_id, 1 AS added FROM product_stocks WHERE id <= {count}");
    let script = format!(
        "{} UPDATE product_stocks SET resident_epoch = 1, resident_sequence = 0, stock = stock - 1,
            available_stock = available_stock - 2, locked_stock = locked_stock + 1 WHERE id <= {count};",
        shop.engine.change_stock("add", &first)
    );
    shop.reference.run(&script).await.map(drop)
}
