//! `stock import` and `stock export` on SQLite.

mod advice;
mod available;
mod control_total;
mod deliveries;
mod doubts;
mod messages;
mod names;
mod products;
mod rules;
mod shapes;
mod short_rows;
mod sums;
mod systems;
mod totals;
mod unread;

use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};

use crate::checks::files;
use crate::support::backends::Backend;
use crate::support::command::command;
use crate::support::files::Shop;

#[tokio::test]
async fn a_stock_take_import_rejects_articles_shipped_since_the_export_without_redis() {
    files::a_stock_take_during_a_sale(&Shop::sqlite(), Duration::ZERO).await;
}

#[tokio::test]
async fn any_skus_survive_export_and_import() {
    files::any_skus_survive(&Shop::sqlite(), &Shop::sqlite()).await;
}

#[tokio::test]
async fn an_interrupted_import_says_where_to_continue() {
    let shop = Shop::sqlite();
    let long_sku = |line: u64| format!("{}-{line}", "x".repeat(100));
    let stored = String::from_iter((2..=6_000).map(|line| long_sku(line) + ",0\n"));
    shop.apply(format!("sku,stock\n{stored}")).await.is_clean();
    let stored = shop.levels().await.len();
    // The messages about refused rows overfill the pipe, so the import waits for this test.
    let row = |line: u64| match line % 100 {
        0 => format!("L{line},,1\n"),
        _ => long_sku(line) + ",5,4\n",
    };
    let file = format!(
        "sku,expected,stock\n{}L100,,1\n",
        (2..=6_000).map(row).collect::<String>()
    );
    std::fs::write(shop.folder.path().join("file.csv"), &file).unwrap();
    let flags = ["import", "file.csv", "--apply"];
    let mut import = command(&shop.folder, &flags)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let (mut errors, mut said) = (BufReader::new(import.stderr.take().unwrap()), String::new());
    errors.read_line(&mut said).await.unwrap();
    let id = Pid::from_raw(import.id().unwrap().try_into().unwrap()).unwrap();
    kill_process(id, Signal::INT).unwrap();
    errors.read_to_string(&mut said).await.unwrap();
    let output = import.wait_with_output().await.unwrap();
    assert_eq!(output.status.code(), Some(1));
    let out = String::from_utf8(output.stdout).unwrap();
    assert!(out.contains("in this part of the file"), "{out}");

    let message = said.lines().last().unwrap();
    let last: usize = message
        .split([' ', ','])
        .nth(4)
        .unwrap()
        .parse()
        .expect(message);
    let next = last + 1;
    let right = format!("line {last}, the last applied one (continue with --from-line {next})");
    assert_eq!(
        message,
        format!("stock: stopped after {right}: interrupted")
    );
    assert_eq!(shop.levels().await.len(), stored + last / 100);

    // Neither the first row of this article nor its repeat may undo a sale.
    shop.apply("sku,stock\nL100,0\n").await;
    let flags = ["--apply", "--from-line", &next.to_string()];
    shop.import(&file, &flags).await;
    let levels = shop.levels().await;
    assert_eq!(
        (levels.len(), levels[&("L100".into(), 0)]),
        (stored + 60, 0)
    );
}

#[tokio::test]
async fn an_import_dry_run_and_an_export_do_not_migrate_the_database() {
    let backend = Backend::sqlite().await;
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    shop.apply("sku,stock\nA,1\n").await;
    backend.run_sql("DROP TABLE stock_skus").await;
    backend
        .run_sql("DELETE FROM stock_migrations WHERE version = 7")
        .await;
    let dry_run = shop.import("sku,stock\nA,2\n", &[]).await;
    for said in [dry_run, shop.run(&["export"]).await] {
        said.has_error("stock: the tables of", "`stock migrate`");
    }
    let migrated = "SELECT COUNT(*) FROM stock_migrations WHERE version = 7";
    assert_eq!(backend.run_sql(migrated).await, [Some(0)]);
}

#[tokio::test]
async fn an_import_dry_run_and_an_export_do_not_unlock_expired_holds() {
    let backend = Backend::sqlite().await;
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    let rows: String = (0..1_000).map(|row| format!("{row}-A,5\n")).collect();
    let file = format!("sku,stock\n{rows}");
    shop.apply(&file).await;
    let inventory = shop.inventory().await;
    let order = inventory.order("42");
    let lock = order.lock([("0-A", 2)]);
    lock.expires_in(Duration::from_hours(1)).await.unwrap();
    inventory.close().await;
    backend
        .run_sql("UPDATE stock_holds SET expires_at = created_at")
        .await;

    let said = shop.import(&file, &[]).await;
    said.is(0, "0 to create, 0 to reset, 1000 unchanged");
    shop.export().await;
    let locked = "SELECT SUM(locked_stock) FROM product_stocks";
    assert_eq!(backend.run_sql(locked).await, [Some(2)]);
}
