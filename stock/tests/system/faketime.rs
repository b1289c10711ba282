//! Instances and commands whose clock is wrong, through libfaketime. The database's clock is right.

use testkit::{PATIENCE, RedisServer};

use crate::support::backends::Backend;
use crate::support::files::Shop;

const CLOCKS: [&str; 2] = ["+365d", "-365d"];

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
async fn with_three_orders() -> Backend {
    let backend = Backend::mariadb().await;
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
            backend.by_hand(&update).await;
        }
    }
    backend
}

async fn assert_only_the_first_order_is_pruned(backend: &Backend) {
    let counts =
        "SELECT COUNT(*) FROM product_stock_logs UNION ALL SELECT COUNT(*) FROM stock_holds";
    assert_eq!(backend.by_hand(counts).await, [Some(6), Some(2)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn retention_measures_ages_by_the_clock_of_the_database() {
    for offset in CLOCKS {
        let backend = with_three_orders().await;
        let shop = shop_with_clock(&backend, offset, &[("STOCK_RETENTION", "90d")]);
        let service = shop.serve().await;
        let removed = service.logged("closed holds were removed", PATIENCE);
        removed.await.unwrap();
        assert_only_the_first_order_is_pruned(&backend).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_prune_judges_ages_and_dates_by_the_clock_of_the_database() {
    for offset in CLOCKS {
        let backend = with_three_orders().await;
        let shop = shop_with_clock(&backend, offset, &[]);
        let prune = async |before: &str| shop.run(&["logs", "prune", "--before", before]).await;
        let date_in = async |days: i32| {
            let select = format!("SELECT UTC_DATE() + INTERVAL {days} DAY");
            let rows = backend.database().query(&select).await.unwrap();
            rows[0][0].clone().unwrap()
        };
        let said = prune(&date_in(2).await).await;
        assert_eq!(said.status, Some(2), "{said:#?}");
        said.complains("stock: ", "in the future");
        prune(&date_in(-100).await).await.is_clean();
        prune("90d").await.is_clean();
        assert_only_the_first_order_is_pruned(&backend).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_without_the_shared_cache_is_warned_whichever_clock_is_wrong() {
    let cache = RedisServer::start().await.unwrap();
    let port = cache.port().to_string();
    let settings = [("REDIS_HOST", "127.0.0.1"), ("REDIS_PORT", &port)];
    for (of_instance, of_command) in [("-365d", "+0d"), ("+0d", "+365d")] {
        let backend = Backend::mariadb().await;
        let instance = shop_with_clock(&backend, of_instance, &settings);
        let _service = instance.serve().await;
        let command = shop_with_clock(&backend, of_command, &[]);
        let said = command.apply("sku,quantity\nMUG,1\n").await;
        said.complains("", "other instances use a shared cache");
    }
}
