//! The row of `stock logs prune`, and how long orders wait for it on SQLite.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use serde_json::json;
use testkit::measure::Unit;

use crate::database::Database;
use crate::shop::Shop;

const PRUNE: [&str; 4] = ["logs", "prune", "--before", "2021-01-01"];

const PAUSE_BETWEEN_ORDERS: Duration = Duration::from_millis(10);

pub(super) async fn measure(shop: &mut Shop<'_>) -> anyhow::Result<()> {
    let row = "prune";
    let expected = format!(
        "{} log entries and {} closed holds",
        5 * shop.records,
        shop.records
    );
    if shop.arguments.includes(row) {
        measure_orders_during_prune(shop, &expected).await?;
    }
    let versions = shop.engine.update_records(
        "(SELECT stock_id, MAX(version) AS last FROM product_stock_logs
            WHERE created_at < '2021-01-01' GROUP BY stock_id + 0)",
        "pruned_version = last",
    );
    let baseline = format!(
        "BEGIN; {versions} DELETE FROM product_stock_logs WHERE created_at < '2021-01-01';
        DELETE FROM stock_holds WHERE state <> 'open' AND updated_at < '2021-01-01'; COMMIT;"
    );
    shop.measure_command(row, &PRUNE, &expected, &baseline)
        .await
}

/// Prunes a copy of a SQLite file, while an instance sells from it.
async fn measure_orders_during_prune(shop: &mut Shop<'_>, expected: &str) -> anyhow::Result<()> {
    let Database::File(file) = &shop.subject else {
        return Ok(());
    };
    let copy = shop.path("selling.db");
    shop.subject.run("PRAGMA wal_checkpoint(TRUNCATE);").await?;
    fs::copy(file, &copy)?;
    fs::File::open(&copy)?.sync_all()?;
    let subject = std::mem::replace(&mut shop.subject, Database::File(copy.clone()));
    let service = shop.serve().await?;
    let (url, is_over) = (service.url(), Arc::new(AtomicBool::new(false)));
    let buyer = tokio::task::spawn_blocking({
        let is_over = is_over.clone();
        move || order_until(&url, &is_over)
    });
    let pruned = shop.run(&PRUNE, expected).await;
    is_over.store(true, Ordering::SeqCst);
    let (longest, _) = (buyer.await??, pruned?);
    drop(service);
    shop.subject = subject;
    shop.report.notes.push(format!(
        "Next to the prune of {} records on SQLite, the slowest order took {}.",
        shop.records,
        Unit::Seconds.show(longest.as_secs_f64())
    ));
    Ok(fs::remove_file(copy)?)
}

/// Returns the time of the slowest order.
fn order_until(url: &str, is_over: &AtomicBool) -> anyhow::Result<Duration> {
    let (agent, mut longest) = (ureq::agent(), Duration::ZERO);
    for number in (0..).take_while(|_| !is_over.load(Ordering::SeqCst)) {
        let line = json!({"variant_id": number % 1_000 + 1, "quantity": 1});
        let lines = json!({"request_id": format!("buyer-{number}"), "lines": [line]});
        let started = Instant::now();
        let request = agent.post(format!("{url}/v1/orders/buyer-{number}/lock"));
        request.send_json(lines)?.body_mut().read_to_vec()?;
        longest = longest.max(started.elapsed());
        std::thread::sleep(PAUSE_BETWEEN_ORDERS);
    }
    Ok(longest)
}
