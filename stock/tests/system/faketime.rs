//! Instances, commands and databases whose clock is wrong, through libfaketime.

use std::time::Duration;

use jiff::Timestamp;
use testkit::{PATIENCE, SqlServer};

use crate::support::backends::Backend;
use crate::support::files::Shop;

const CLOCKS_DIFFER: &str = "the clocks of the database and of this machine differ";

fn shop_with_clock(backend: &Backend, offset: &str, settings: &[(&str, &str)]) -> Shop {
    let library = testkit::libfaketime().unwrap();
    let clock = [
        ("LD_PRELOAD", library.as_str()),
        ("FAKETIME", offset),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        ("DATABASE_URL", &backend.url),
    ];
    Shop::with(&[&clock, settings].concat())
}

/// Ships three orders: 91 days ago, 89 days ago and now. The first has 4 of the 10 log entries,
/// counting the one that creates the record.
async fn ship_three_orders(backend: &Backend) {
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    shop.apply("sku,quantity\nMUG,9\n").await.is_clean();
    for days in [91, 89, 0] {
        shop.ship(&format!("order-{days}"), &[("MUG", 1)]).await;
        let time = format!("UTC_TIMESTAMP(6) - INTERVAL {days} DAY");
        let is_new = "created_at > UTC_TIMESTAMP(6) - INTERVAL 1 DAY";
        for update in [
            format!("UPDATE product_stock_logs SET created_at = {time} WHERE {is_new}"),
            format!(
                "UPDATE stock_holds SET created_at = {time}, updated_at = {time} WHERE {is_new}"
            ),
        ] {
            backend.run_sql(&update).await;
        }
    }
}

/// Ships three orders and books a delivery, and then prunes with these clocks in every way.
async fn prune_with_clocks(of_instance: &str, of_database: &str) {
    let clock = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&clock, "+0d").unwrap();
    let server = SqlServer::builder()
        .env("LD_PRELOAD", testkit::libfaketime().unwrap())
        .env(
            "FAKETIME_TIMESTAMP_FILE",
            clock.path().display().to_string(),
        )
        .env("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned());
    let backend = Backend::on(server.start().await.unwrap()).await;
    ship_three_orders(&backend).await;
    let shop = shop_with_clock(&backend, of_instance, &[("STOCK_RETENTION", "90d")]);
    let deliver = async || shop.apply_with("sku,qty\nMUG,5\n", &["--add=7"]).await;
    deliver()
        .await
        .is(0, "0 created, 1 added to, 0 already booked");
    backend.server().kill().await.unwrap();
    std::fs::write(&clock, of_database).unwrap();
    backend.server().restart().await.unwrap();

    let is_behind = [of_instance, of_database].contains(&"-365d");
    let service = shop.serve().await;
    let awaited = if is_behind {
        CLOCKS_DIFFER
    } else {
        "closed holds were removed"
    };
    service.logged(awaited, PATIENCE).await.unwrap();
    let prune = async |before: &str| shop.run(&["logs", "prune", "--before", before]).await;
    let by_age = prune("90d").await;
    let tomorrow = Timestamp::now() + Duration::from_hours(24);
    let by_date = prune(&tomorrow.to_string()).await;

    let counts =
        "SELECT COUNT(*) FROM product_stock_logs UNION ALL SELECT COUNT(*) FROM stock_holds";
    let kept = if is_behind { [11, 3] } else { [7, 2] };
    assert_eq!(backend.run_sql(counts).await, kept.map(Some));
    deliver()
        .await
        .is(0, "0 created, 0 added to, 1 already booked");
    by_date.has_error("", "in the future");
    let date_status = if of_database == "+365d" { 0 } else { 2 };
    assert_eq!([by_age.status, by_date.status], [0, date_status].map(Some));
    if of_instance == of_database {
        by_age.is_clean();
    } else {
        by_age.has_error("", CLOCKS_DIFFER).has_messages(1);
    }

    let long_ago = Timestamp::now() - Duration::from_hours(100 * 24);
    let said = prune(&long_ago.to_string()).await;
    assert_eq!(said.status == Some(0), of_database != "-365d", "{said:#?}");
    // Retention has left the second order, so only the command can remove it.
    prune("88d").await;
    let kept = if is_behind { kept } else { [4, 1] };
    assert_eq!(backend.run_sql(counts).await, kept.map(Some));
}

#[tokio::test(flavor = "multi_thread")]
async fn pruning_keeps_recent_entries_whatever_the_clock_of_the_instance() {
    for offset in ["+0d", "+365d", "-365d"] {
        prune_with_clocks(offset, "+0d").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pruning_keeps_recent_entries_whatever_the_clock_of_the_database() {
    for offset in ["+365d", "-365d"] {
        prune_with_clocks("+0d", offset).await;
    }
}
