//! `stock import` and `stock export` on MariaDB, beside instances with Redis.

use serde_json::json;
use sqlx::{Connection as _, Executor as _, MySqlConnection};
use testkit::{PATIENCE, Port, RedisServer, eventually};

use crate::checks::{deliveries, files};
use crate::support::backends::Backend;
use crate::support::cached_shop::CachedShop;
use crate::support::files::{Said, Shop, levels};

fn shop_with_redis(backend: &Backend, redis: &RedisServer, repository: &str) -> Shop {
    Shop::with(&[
        ("DATABASE_URL", &backend.url),
        ("STOCK_REPOSITORY", repository),
        ("REDLOCK_NODES", &redis.url()),
        ("REDLOCK_RESTART_GUARD", "off"),
        ("REDIS_HOST", "127.0.0.1"),
        ("REDIS_PORT", &redis.port().to_string()),
    ])
}

#[tokio::test]
async fn a_stock_count_imported_during_a_sale_updates_the_shared_cache() {
    let (backend, redis) = (
        Backend::mariadb().await,
        RedisServer::start().await.unwrap(),
    );
    let shop = shop_with_redis(&backend, &redis, "redlock");
    files::a_stock_take_during_a_sale(&shop, PATIENCE).await;
}

#[tokio::test]
async fn a_stock_count_imported_during_a_sale_updates_resident_records() {
    let (backend, redis) = (
        Backend::mariadb().await,
        RedisServer::start().await.unwrap(),
    );
    let shop = shop_with_redis(&backend, &redis, "resident");
    files::a_stock_take_during_a_sale(&shop, PATIENCE).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delivery_import_that_is_killed_and_rerun_during_a_sale_adds_units_once() {
    let (backend, redis) = tokio::join!(Backend::mariadb(), RedisServer::start());
    let redis = redis.unwrap();
    let shop = shop_with_redis(&backend, &redis, "redlock");
    deliveries::killed_and_repeated_during_a_sale(&shop).await;
}

#[tokio::test]
async fn an_imported_delivery_updates_caches_and_resident_records() {
    for repository in ["redlock", "resident"] {
        let (backend, redis) = tokio::join!(Backend::mariadb(), RedisServer::start());
        let redis = redis.unwrap();
        let shop = shop_with_redis(&backend, &redis, repository);
        shop.apply("sku,variant_id,stock\nA,1,10\n").await;
        let program = shop.serve().await;
        let client = &program.client;
        client.change(1, "lock", json!({"quantity": 10})).await.ok();
        let said = shop.apply_with("sku,qty\nA,5\n", &["--add", "7"]).await;
        said.is(0, "0 created, 1 added to, 0 already booked");
        let shown = async || client.get("/v1/stocks/1/0").await.ok();
        eventually(async || shown().await["available_stock"] == 5).await;
        client.change(1, "lock", json!({"quantity": 5})).await.ok();
    }
}

#[tokio::test]
async fn an_import_rejects_resident_records_without_their_repository() {
    let (backend, redis) = (
        Backend::mariadb().await,
        RedisServer::start().await.unwrap(),
    );
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    shop.apply("sku,variant_id,stock\nHOT,1,10\nCOLD,2,10\n")
        .await;
    let instance = shop_with_redis(&backend, &redis, "resident");
    let program = instance.serve().await;
    program
        .client
        .change(1, "lock", json!({"quantity": 1}))
        .await
        .ok();
    let file = "sku,stock\nHOT,5\nCOLD,5\n";
    let said = shop.apply(file).await;
    said.is(3, "0 created, 1 reset, 0 unchanged, 1 refused")
        .has_error("refused: line 2", "is resident");
    let said = shop
        .apply_with("sku,product_id\nHOT,7\nCOLD,7\n", &["--regroup"])
        .await;
    said.is(3, "0 created, 0 reset, 0 unchanged, 1 regrouped, 1 refused")
        .has_error("refused: line 2", "is resident");
}

#[tokio::test]
async fn an_imported_product_id_or_shortage_updates_caches_and_resident_records() {
    for repository in ["redlock", "resident"] {
        let backend = Backend::mariadb().await;
        let redis = RedisServer::start().await.unwrap();
        let shop = shop_with_redis(&backend, &redis, repository);
        shop.apply("sku,variant_id,stock\nA,1,10\n").await;
        let program = shop.serve().await;
        let client = &program.client;
        let lock = async || client.change(1, "lock", json!({"quantity": 1})).await.ok();
        let shown = async || client.get("/v1/stocks/1/0").await.ok();
        lock().await;
        assert_eq!(shown().await["product_id"], 1);

        let said = shop
            .apply_with("sku,product_id\nA,7\n", &["--regroup"])
            .await;
        said.is(0, "0 created, 0 reset, 0 unchanged, 1 regrouped");
        eventually(async || shown().await["product_id"] == 7).await;
        let record = lock().await;
        assert_eq!([&record["product_id"], &record["locked_stock"]], [7, 2]);

        shop.apply_with("sku,stock\nA,0\n", &["--below-committed", "zero"])
            .await;
        eventually(async || shown().await["stock"] == 2).await;
    }
}

#[tokio::test]
async fn an_import_rejects_only_the_row_changed_by_a_concurrent_shipment() {
    let backend = Backend::mariadb().await;
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    shop.apply("sku,variant_id,stock\nA,1,10\nB,2,10\n").await;
    let mut seller = MySqlConnection::connect(&backend.url).await.unwrap();
    seller.execute("BEGIN").await.unwrap();
    let shipment = "UPDATE product_stocks SET stock = 9, available_stock = 9, version = 1
        WHERE variant_id = 2 AND warehouse_id = 0";
    seller.execute(shipment).await.unwrap();
    let commit = async {
        let waiting = "SELECT COUNT(*) FROM information_schema.PROCESSLIST
            WHERE db = DATABASE() AND id <> CONNECTION_ID() AND info LIKE '%product_stocks%FOR UPDATE%'";
        eventually(async || backend.run_sql(waiting).await != [Some(0)]).await;
        seller.execute("COMMIT").await.unwrap();
    };
    let (said, ()) = tokio::join!(shop.apply("sku,stock,counted\nA,10,7\nB,10,7\n"), commit);
    said.is(3, "0 created, 1 reset, 0 unchanged, 1 refused")
        .has_error("refused: line 3", "`B`");
    assert_eq!(shop.levels().await, levels(&[("A", 7), ("B", 9)]));
}

#[tokio::test]
async fn an_import_assigns_a_sku_to_a_variant_despite_a_concurrent_shipment() {
    let backend = Backend::mariadb().await;
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    shop.apply("variant_id,stock\n1,10\n2,10\n").await;
    shop.apply("variant_id,stock\n1,8\n").await;
    // For its second row the import reads the log, after it has read both records.
    let file = "sku,variant_id,quantity,expected\nA,1,5,\n,2,10,11\n";
    let mut blocker = MySqlConnection::connect(&backend.url).await.unwrap();
    blocker
        .execute("LOCK TABLES product_stock_logs WRITE")
        .await
        .unwrap();
    let ship = async {
        let waiting = "SELECT COUNT(*) FROM information_schema.PROCESSLIST
            WHERE db = DATABASE() AND state LIKE 'Waiting for table%'";
        eventually(async || backend.run_sql(waiting).await != [Some(0)]).await;
        let shipment = "UPDATE product_stocks SET stock = 7, available_stock = 7, version = 2
            WHERE variant_id = 1 AND warehouse_id = 0";
        backend.run_sql(shipment).await;
        blocker.execute("UNLOCK TABLES").await.unwrap();
    };
    let (said, ()) = tokio::join!(shop.apply(file), ship);
    said.is(0, "0 created, 1 reset, 1 unchanged");
    assert_eq!(shop.levels().await, levels(&[("A", 5), ("", 10)]));
}

#[tokio::test]
async fn a_repeated_list_does_not_restore_shipped_units() {
    let backend = Backend::mariadb().await;
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    files::only_a_repeated_list_is_doubted(&shop).await;
}

/// Locks 3 of the 10 units of variant 2, and commits that once the import waits for the row.
async fn behind_an_order(backend: &Backend, import: impl Future<Output = Said>) -> Said {
    let order = "UPDATE product_stocks SET locked_stock = 3, available_stock = 7, version = 1
        WHERE variant_id = 2 AND warehouse_id = 0";
    behind(order, backend, import).await
}

/// Runs a statement, and commits it once the import waits for one of its rows.
async fn behind(
    statement: &'static str,
    backend: &Backend,
    import: impl Future<Output = Said>,
) -> Said {
    let mut seller = MySqlConnection::connect(&backend.url).await.unwrap();
    seller.execute("BEGIN").await.unwrap();
    seller.execute(statement).await.unwrap();
    let commit = async {
        let waiting = "SELECT COUNT(*) FROM information_schema.PROCESSLIST
            WHERE db = DATABASE() AND id <> CONNECTION_ID() AND info LIKE '%product_stocks%FOR UPDATE%'";
        eventually(async || backend.run_sql(waiting).await != [Some(0)]).await;
        seller.execute("COMMIT").await.unwrap();
    };
    let (said, ()) = tokio::join!(import, commit);
    said
}

#[tokio::test]
async fn an_import_that_zeroes_a_record_keeps_the_units_of_a_concurrent_order() {
    let backend = Backend::mariadb().await;
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    shop.apply("sku,variant_id,stock\nA,1,10\nB,2,10\n").await;
    let import = shop.apply_with("sku,stock\nA,10\n", &["--absent", "zero"]);
    behind_an_order(&backend, import).await.is_clean();
    assert_eq!(shop.levels().await, levels(&[("A", 10), ("B", 3)]));
}

#[tokio::test]
async fn an_import_applies_its_below_committed_rule_to_a_concurrent_order() {
    for (rule, start, cause, stock) in [
        ("refuse", "refused: line 2", "--below-committed zero", 10),
        ("zero", "warning: line 2", "orders hold more of `A`", 3),
    ] {
        let backend = Backend::mariadb().await;
        let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
        shop.apply("sku,variant_id,stock\nA,2,10\n").await;
        let flags = ["--below-committed", rule];
        let said = behind_an_order(&backend, shop.apply_with("sku,stock\nA,1\n", &flags)).await;
        said.has_error(start, cause);
        assert_eq!(shop.levels().await, levels(&[("A", stock)]));
    }
}

#[tokio::test]
async fn an_import_sets_the_counted_stock_if_a_cart_expires_concurrently() {
    let backend = Backend::mariadb().await;
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    shop.apply("sku,stock\nA,10\nB,10\n").await;
    let carts = "UPDATE product_stocks SET locked_stock = 3, available_stock = 7, version = 1";
    backend.run_sql(carts).await;
    let expiry = "UPDATE product_stocks SET locked_stock = 0, available_stock = 10, version = 2";
    // The reset of B waits for the expiry, and the removal from A follows.
    let import = shop.apply_with("sku,stock\nA,2\nB,9\n", &["--below-committed", "zero"]);
    behind(expiry, &backend, import).await;
    assert_eq!(shop.levels().await, levels(&[("A", 2), ("B", 9)]));
}

#[tokio::test]
async fn pages_show_an_import_that_cannot_reach_redis() {
    let (shop, unused) = (CachedShop::on_sqlite().await, Port::draw().unwrap());
    let service = shop.serve().await;
    service.client.make(1, 0).await;
    shop.caches(&service, 0).await;
    std::fs::write(
        shop.folder.path().join("count.csv"),
        "variant_id,stock\n1,12\n",
    )
    .unwrap();
    let port = unused.number().to_string();
    shop.run(
        &["import", "count.csv", "--apply"],
        &[("REDIS_PORT", &port)],
    )
    .await;
    shop.shows(&service, 12).await;
}

#[tokio::test]
async fn any_skus_survive_export_and_import() {
    let backends = tokio::join!(Backend::mariadb(), Backend::mariadb());
    let shop = |backend: &Backend| Shop::with(&[("DATABASE_URL", &backend.url)]);
    files::any_skus_survive(&shop(&backends.0), &shop(&backends.1)).await;
}
