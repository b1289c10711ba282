//! `stock import` and `stock export` on SQLite.

mod advice;
mod available;
mod control_total;
mod deliveries;
mod doubts;
mod messages;
mod names;
mod numbers;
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
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};

use crate::checks::files;
use crate::support::backends::Backend;
use crate::support::command::command;
use crate::support::files::{Shop, counted, levels};

#[tokio::test]
async fn a_german_windows_1252_spreadsheet_is_imported_from_standard_input() {
    let shop = Shop::sqlite();
    let flags = "import - --apply --encoding windows-1252 --warehouse 3 \
        --column sku=Artikel --column quantity=Bestand";
    let mut import = command(&shop.folder, &flags.split(' ').collect::<Vec<_>>());
    let mut import = import.stdin(Stdio::piped()).spawn().unwrap();
    let file = b"Inventur;\r\n;\r\nArtikel;Bestand\r\nM\xDCTZE ;1\xA0200,00\r\n";
    import.stdin.take().unwrap().write_all(file).await.unwrap();
    assert!(import.wait().await.unwrap().success());
    assert_eq!(shop.levels().await, [(("MÜTZE".into(), 3), 1_200)].into());
}

#[tokio::test]
async fn an_import_dry_run_lists_the_planned_changes_and_applies_none() {
    let shop = Shop::sqlite();
    let said = shop.import("sku,stock\nA,1\n", &[]).await;
    said.is(0, "line 2: create `A` in warehouse 0 with 1");
    let export = shop.run(&["export"]).await;
    export.has_error("stock: stock.db does not exist", "DATABASE_URL");

    shop.apply("sku,stock\nA,1\nB,2\nC,3\n").await;
    let said = shop.import("sku,stock\nA,5\nB,2\nC,\nD,0\n", &[]).await;
    said.is(0, "line 2: reset `A` in warehouse 0 from 1 to 5")
        .is(
            0,
            "1 to create, 1 to reset, 1 unchanged, 1 without a quantity",
        )
        .is(0, "nothing is applied without --apply");
    assert_eq!(shop.levels().await, levels(&[("A", 1), ("B", 2), ("C", 3)]));
}

#[tokio::test]
async fn an_invalid_row_stops_the_whole_import_unless_skip_invalid_is_set() {
    let shop = Shop::sqlite();
    let valid: String = (0..1_000).map(|row| format!("{row}-A,1\n")).collect();
    let file = format!("sku,stock\n{valid}B,10.55\nC,many\n");
    let said = shop.apply(&file).await;
    said.is(
        1,
        "nothing is applied: correct the invalid rows, or add --skip-invalid",
    )
    .has_error("invalid: line 1002, column `stock`, value `10.55`", "whole")
    .has_error(
        "invalid: line 1003, column `stock`, value `many`",
        "not a number",
    );
    assert_eq!(shop.levels().await, levels(&[]));

    let skip = ["--apply", "--skip-invalid"];
    let said = shop.import(&file, &skip).await;
    said.is(3, "1000 created, 0 reset, 0 unchanged, 2 invalid");
}

#[tokio::test]
async fn an_import_lists_the_warehouse_names_that_need_a_number() {
    let file = "sku,location,stock\nA,north,1.5\nB,Berlin Ost,1\nC,north,1\n";
    let said = Shop::sqlite().import(file, &[]).await;
    said.is(1, "0 to create, 0 to reset, 0 unchanged, 3 invalid")
        .has_error(
            "these warehouses need a number: `north`, `Berlin Ost`.",
            "--warehouse north=0 --warehouse 'Berlin Ost=1'",
        );
}

#[tokio::test]
async fn an_import_with_warehouse_names_fails_without_a_warehouse_column() {
    let flags = ["--warehouse", "Berlin=1"];
    let said = Shop::sqlite()
        .import("sku,Lager,stock\nA,Berlin,1\n", &flags)
        .await;
    said.has_error("stock: file.csv: line 1", "--column warehouse=HEADER");
}

#[tokio::test]
async fn an_import_rejects_rows_that_disagree_about_the_same_record() {
    let shop = Shop::sqlite();
    shop.apply("sku,variant_id,stock\nOLD,7,1\n").await;
    let file = "sku,variant_id,warehouse,stock\nA,,0,1\nA,,0,1\nB,,0,1\nB,,0,2\nOLD,,0,3\n,7,0,4\n\
        C,8,0,1\nC,9,1,1\nD,10,0,1\nE,10,1,1\n";
    assert_eq!(shop.apply(file).await.status, Some(1));
    assert_eq!(shop.levels().await, levels(&[("OLD", 1)]));
    let said = shop.import(file, &["--apply", "--skip-invalid"]).await;
    said.is(3, "1 created, 0 reset, 0 unchanged, 1 repeated, 8 invalid")
        .has_error(
            "invalid: line 4, column `stock`, value `1`",
            "line 5 has the same record",
        )
        .has_error(
            "invalid: line 7, column `stock`, value `4`",
            "line 6 has the same record",
        )
        .has_error(
            "invalid: line 9, column `variant_id`",
            "line 8 gives this SKU another",
        )
        .has_error(
            "invalid: line 10, column `sku`",
            "line 11 gives this variant another",
        );
    assert_eq!(shop.levels().await, levels(&[("A", 1), ("OLD", 1)]));
}

#[tokio::test]
async fn an_import_rejects_rows_that_contradict_the_database_or_have_committed_units() {
    let shop = Shop::sqlite();
    shop.apply("sku,variant_id,product_id,stock\n007,1,5,1\n")
        .await;
    let file = "sku,variant_id,product_id,stock,Committed (not editable)\n\
        007,2,,1,0\n7,1,,1,0\n007,1,6,1,0\nNEW,,,9,2\n007,,,1,1\n";
    let said = shop.import(file, &[]).await;
    said.is(1, "0 to create, 0 to reset, 0 unchanged, 5 invalid")
        .has_error(
            "invalid: line 2, column `variant_id`",
            "belongs to variant 1",
        )
        .has_error(
            "invalid: line 3, column `sku`",
            "variant 1 has the SKU `007`",
        )
        .has_error(
            "invalid: line 4, column `product_id`",
            "belongs to product 5",
        )
        .has_error(
            "invalid: line 5, column `Committed (not editable)`, value `2`",
            "--accept held-back (2 rows: lines 5, 6",
        );
}

#[tokio::test]
async fn an_import_assigns_skus_to_variants_that_have_none() {
    let shop = Shop::sqlite();
    shop.apply("variant_id,warehouse,stock\n1,0,4\n2,1,5\n")
        .await;
    let file = "sku,variant_id,warehouse,stock,counted\nA,1,0,4,\nB,2,1,5,6\n";
    shop.apply(file)
        .await
        .is(0, "0 created, 1 reset, 0 unchanged, 1 got a SKU");
    let right = [(("A".into(), 0), 4), (("B".into(), 1), 6)];
    assert_eq!(shop.levels().await, right.into());
}

#[tokio::test]
async fn a_stock_take_that_is_imported_twice_writes_once() {
    let shop = Shop::sqlite();
    shop.apply("sku,variant_id,stock\nA,1,10\n").await;
    let export = shop.export().await;
    let header = "sku,variant_id,warehouse_id,product_id,stock,available_stock,locked_stock,reserved_stock,counted";
    assert_eq!(export, format!("{header}\nA,1,0,1,10,10,0,0,\n"));
    shop.apply(&export)
        .await
        .has_error("warning: no row has a quantity", "--column");

    let file = counted(&export, &[("A", 8)]);
    shop.apply(&file)
        .await
        .is(0, "0 created, 1 reset, 0 unchanged");
    shop.apply(&file)
        .await
        .is(0, "0 created, 0 reset, 1 unchanged");
    let program = shop.serve().await;
    let log = program
        .client
        .get("/v1/stocks/1/0/logs")
        .await
        .ok()
        .to_string();
    assert_eq!(log.matches(r#""reason":"import""#).count(), 1, "{log}");
    assert_eq!(
        program.client.get("/v1/stocks/1/0").await.ok()["version"],
        1
    );
}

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
async fn a_stock_take_with_a_renamed_count_column_does_not_restore_shipped_units() {
    let shop = Shop::sqlite();
    shop.apply("sku,stock\nA,10\nB,10\n").await;
    let file = counted(&shop.export().await, &[("A", 10), ("B", 9)]).replace("counted", "Gezählt");
    let inventory = shop.inventory().await;
    let order = inventory.order("42");
    order.lock([("A", 2)]).await.unwrap();
    order.reserve().await.unwrap();
    order.deduct().await.unwrap();
    inventory.close().await;

    let said = shop.apply(&file).await;
    said.has_error("stock: file.csv: line 1: `Gezählt`", "--column quantity=");
    let flags = ["--apply", "--column", "quantity=Gezählt"];
    let said = shop.import(&file, &flags).await;
    said.is(3, "0 created, 1 reset, 0 unchanged, 1 refused")
        .has_error("refused: line 2, column `stock`", "a stock of 8");
    let said = shop
        .import("SKU,On hand (current),Gezählt\nA,10,10\n", &flags)
        .await;
    said.is(1, "0 created, 0 reset, 0 unchanged, 1 refused");
    assert_eq!(shop.levels().await, levels(&[("A", 8), ("B", 9)]));
}

#[tokio::test]
async fn an_import_rejects_a_number_that_spills_into_a_column_without_a_header() {
    let file = "sku,stock,\nA,1,000\nB,2,\nC,3\n";
    let said = Shop::sqlite().import(file, &[]).await;
    said.is(1, "2 to create, 0 to reset, 0 unchanged, 1 invalid")
        .has_error("invalid: line 2", "is in a column without a header");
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
    lock.expires_in(Duration::from_secs(3_600)).await.unwrap();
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
