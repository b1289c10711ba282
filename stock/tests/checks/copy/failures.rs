//! A copy that fails cannot be served, can be run again, and harms no other data.

use std::time::Duration;

use macro_rules_attribute::apply;
use testkit::SqlDatabase;

use super::into_every_server;
use super::shop::{LONG, Shop, assert_fails, column, place, stop};
use crate::support::command::run;
use crate::support::program::Service;

async fn assert_cannot_be_served(shop: &Shop, target: &SqlDatabase) {
    let url = target.url();
    let variables = [("DATABASE_URL", &*url), ("STOCK_BIND", "127.0.0.1:0")];
    for command in [&["serve"][..], &["serve", "--no-migrate"], &["export"]] {
        let started = run(&shop.0, command, &variables);
        let refused = tokio::time::timeout(Duration::from_secs(30), started).await;
        assert_fails(&refused.unwrap(), "`stock copy` into it is unfinished");
    }
}

#[apply(into_every_server)]
async fn an_interrupted_database_copy_cannot_be_served_and_can_be_run_again(target: SqlDatabase) {
    let shop = Shop::closed().await;
    for moment in ["product_stocks:", "comparing"] {
        shop.copy_until(&target, moment).await.kill();
        assert_cannot_be_served(&shop, &target).await;
    }
    let said = shop.copy(&target).await;
    assert!(said.starts_with("deleting the rows"), "{said}");
    place(&shop.serve(&target).await.client, "new").await;
}

#[apply(into_every_server)]
async fn a_database_copy_fails_if_the_source_changes_meanwhile(target: SqlDatabase) {
    let shop = Shop::closed().await;
    for (order, moment) in [("early", "product_stock_logs:"), ("late", "comparing")] {
        let copy = shop.copy_until(&target, moment).await;
        let old = Service::start_in(&shop.0, &[]).await;
        place(&old.client, order).await;
        stop(old).await;
        let output = copy.output(LONG).await.unwrap();
        assert_fails(&output, "the source has changed");
        assert_cannot_be_served(&shop, &target).await;
    }
    shop.copy(&target).await;
    let locked = "SELECT DISTINCT locked_stock FROM product_stocks";
    assert_eq!(column(&target, locked).await, ["4"]);
}

#[apply(into_every_server)]
async fn a_database_copy_fails_verification_if_one_target_value_differs(target: SqlDatabase) {
    let shop = Shop::closed().await;
    let copy = shop.copy_until(&target, "comparing").await;
    let change = "UPDATE stock_skus SET sku = 'Tee-m' WHERE sku = 'tee-m'";
    target.query(change).await.unwrap();
    let output = copy.output(LONG).await.unwrap();
    assert_fails(&output, "stock_skus: the 8 rows of the target differ");
    assert_cannot_be_served(&shop, &target).await;
}

#[apply(into_every_server)]
async fn a_database_copy_rejects_a_target_with_records_but_accepts_empty_tables(
    target: SqlDatabase,
) {
    let shop = Shop::closed().await;
    let empty = shop.serve(&target).await;
    empty.client.get("/v1/changes").await.ok();
    stop(empty).await;
    shop.copy(&target).await;

    let new = shop.serve(&target).await;
    place(&new.client, "new").await;
    stop(new).await;
    assert_fails(&shop.try_copy(&target).await, "the target is not empty");
    let retry = place(&shop.serve(&target).await.client, "new").await;
    assert_eq!(retry["replayed"], true);
}

#[apply(into_every_server)]
async fn a_database_copy_stops_writing_when_another_copy_takes_over_its_target(
    target: SqlDatabase,
) {
    let shop = Shop::closed().await;
    shop.copy_until(&target, "comparing").await.kill();
    let slow = shop.copy_until(&target, "deleting the rows").await;
    // The slow copy has its file open, so this one needs another.
    Shop::closed().await.copy(&target).await;
    let output = slow.output(LONG).await.unwrap();
    assert_fails(&output, "another `stock copy`");
    let entries = "SELECT COUNT(*) FROM product_stock_logs";
    assert_eq!(column(&target, entries).await, ["8"]);
}

mod servers {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_database_copy_rejects_a_sqlite_file_in_use_but_accepts_its_backup() {
        let target = SqlDatabase::shared().await.unwrap();
        let (shop, idle) = Shop::open().await;
        assert_fails(&shop.try_copy(&target).await, "the source is in use");
        assert_eq!(column(&target, "SHOW TABLES").await, [""; 0]);
        place(&idle.client, "undisturbed").await;

        run(&shop.0, &["backup", "monday.db"], &[]).await;
        let rehearsal = ["copy", "--from", "sqlite:monday.db"];
        let copied = run(&shop.0, &rehearsal, &[("DATABASE_URL", &target.url())]).await;
        assert!(copied.status.success(), "{copied:?}");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_database_copy_fails_if_a_program_opens_the_source_meanwhile() {
        let target = SqlDatabase::shared().await.unwrap();
        let shop = Shop::closed().await;
        let copy = shop.copy_until(&target, "comparing").await;
        let url = format!("sqlite:{}/stock.db", shop.0.path().display());
        let _idle = crate::support::backends::open(&url).await.unwrap();
        let output = copy.output(LONG).await.unwrap();
        assert_fails(&output, "the source is in use");
        assert_cannot_be_served(&shop, &target).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_database_copy_reports_an_unusable_source_and_leaves_the_target_empty() {
        let target = SqlDatabase::shared().await.unwrap();
        let shop = Shop::closed().await;
        for (change, words) in [
            (
                "UPDATE stock_migrations SET version = 999 WHERE version = 7",
                "a newer version",
            ),
            (
                "DELETE FROM stock_migrations WHERE version > 5",
                "first run `stock migrate --database-url sqlite:stock.db`",
            ),
            ("DROP TABLE stock_migrations", "no stock tables"),
        ] {
            shop.by_hand(change).await;
            assert_fails(&shop.try_copy(&target).await, words);
        }
        std::fs::remove_file(shop.0.path().join("stock.db")).unwrap();
        assert_fails(&shop.try_copy(&target).await, "there is no file stock.db");
        assert_eq!(column(&target, "SHOW TABLES").await, [""; 0]);
    }

    #[tokio::test]
    async fn a_database_copy_requires_a_sqlite_source_and_a_server_target() {
        let folder = tempfile::TempDir::new().unwrap();
        for (from, words) in [
            ("sqlite:old.db", "DATABASE_URL: `sqlite:stock.db`"),
            ("old.db", "such as sqlite:stock.db"),
            ("mysql://stock:secret@db/stock", "mysqldump"),
        ] {
            let output = run(&folder, &["copy", "--from", from], &[]).await;
            let said = String::from_utf8_lossy(&output.stderr);
            assert_eq!(output.status.code(), Some(2), "{said}");
            assert!(said.contains(words) && !said.contains("secret"), "{said}");
        }
    }
}
