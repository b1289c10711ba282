//! What a file does to records that it names twice, that it does not name, or that exist.

use crate::checks::files;
use crate::support::backends::Backend;
use crate::support::files::{Shop, counted, levels};

const ADD: [&str; 2] = ["--repeats", "add"];
const ZERO: [&str; 2] = ["--absent", "zero"];

#[tokio::test]
async fn duplicate_import_rows_count_once_with_repeats_agree_and_are_summed_with_repeats_add() {
    let shop = Shop::sqlite();
    let file = "sku,bin,qty\nMUG,shelf,4\nPEN,box,1\nMUG,back room,4\nPEN,box,1\n";
    let said = shop.apply(file).await;
    said.has_error("invalid: line 4", "line 2 has the same record and quantity")
        .has_error("invalid: line 4", "--repeats add")
        .has_messages(2);
    let said = shop.apply_with(file, &["--repeats=agree"]).await;
    said.is(0, "2 created, 0 reset, 0 unchanged, 2 repeated")
        .is_clean();
    assert_eq!(shop.levels().await, levels(&[("MUG", 4), ("PEN", 1)]));
    shop.apply_with(file, &ADD).await.is_clean();
    assert_eq!(shop.levels().await, levels(&[("MUG", 8), ("PEN", 2)]));

    let far_apart = format!("sku,qty\nMUG,1\n{}MUG,5\n", "X,\n".repeat(1_500));
    let said = shop.apply(&far_apart).await;
    said.has_error("invalid: line 2", "--repeats add");
    shop.apply_with(far_apart, &ADD).await.is_clean();
    assert_eq!(shop.levels().await, levels(&[("MUG", 6), ("PEN", 2)]));
    let huge = "sku,qty\nA,9007199254740991\nA,1\n";
    let said = shop.import(huge, &ADD).await;
    said.has_error("invalid: line 2", "the sum of this record's rows");
}

#[tokio::test]
async fn an_import_sums_shelf_counts_and_checks_them_against_the_total_stock() {
    let shop = Shop::sqlite();
    shop.apply("sku,qty\nMUG,8\n").await;
    let shelves = "sku,bin,expected,counted\nMUG,shelf,5,4\nMUG,back room,3,\n";
    let said = shop.import(shelves, &ADD).await;
    said.is(0, "line 2: reset `MUG` in warehouse 0 from 8 to 7");
    let export = "sku,stock,available_stock,counted\nMUG,8,8,4\nMUG,8,8,2\n";
    let said = shop.import(export, &ADD).await;
    said.is(0, "line 2: reset `MUG` in warehouse 0 from 8 to 6");
}

#[tokio::test]
async fn records_missing_from_an_import_are_reported_or_zeroed_with_absent_zero() {
    let shop = Shop::sqlite();
    let all = "sku,warehouse,qty\nA,0,1\nB,0,5\nBLANK,0,2\nBAD,0,2\nGONE,0,0\nC,0,3\nB,7,9\n";
    shop.apply(all).await;
    let inventory = shop.inventory().await;
    inventory.order("42").lock([("B", 2)]).await.unwrap();
    inventory.close().await;
    let before = shop.levels().await;

    let file = "sku,qty\nA,1\nBLANK,InStock\nBAD,many\n,4\n";
    let said = shop.apply_with(file, &["--skip-invalid"]).await;
    said.is(
        3,
        "2 records with available units are not in the file, such as `B` in warehouse 0. \
         --absent zero removes these units",
    );
    let said = shop.import(file, &ZERO).await;
    said.is(
        1,
        "not in the file: remove 3 available of `B` in warehouse 0",
    );
    shop.apply_with(file, &ZERO).await;
    shop.apply_with("sku,qty\n", &ZERO).await;
    assert_eq!(shop.levels().await, before);

    let flags = ["--skip-invalid", "--absent", "zero"];
    let said = shop.apply_with(file, &flags).await;
    assert!(said.out.contains("2 absent and set to zero"), "{said:#?}");
    let mut right = before;
    right.extend(levels(&[("B", 2), ("C", 0)]));
    assert_eq!(shop.levels().await, right);
}

#[tokio::test]
async fn absent_zero_doubts_a_file_that_has_no_quantity_for_one_of_its_warehouses() {
    let shop = Shop::sqlite();
    shop.apply("sku,warehouse,qty\nA,0,1\nA,1,5\nA,2,0\n").await;
    let before = shop.levels().await;
    for (file, flags, named) in [
        ("sku,qty\n", "--warehouse=1", &[1][..]),
        ("sku,qty\n", "", &[0]),
        ("sku,warehouse,qty\n", "", &[0, 1]),
        ("sku,warehouse,qty\nA,0,1\nno data,1,\n", "", &[1]),
        ("variant_id,sku,warehouse,qty\n,A,0,1\n9,,1,\n", "", &[1]),
        (
            "sku,warehouse,qty\nA,Main,1\n",
            "--warehouse=Main=0 --warehouse=Depot=1",
            &[1],
        ),
        (
            "sku,warehouse,qty\nA,Main,1\n",
            "--warehouse=Main=0 --warehouse=Empty=2",
            &[],
        ),
    ] {
        let flags = Vec::from_iter(flags.split_whitespace().chain(ZERO));
        let said = shop.apply_with(file, &flags).await;
        for warehouse in named {
            said.has_error(
                "invalid",
                &format!("no row has a quantity for warehouse {warehouse}"),
            );
        }
        let status = i32::from(!named.is_empty());
        assert_eq!(said.has_messages(named.len()).status, Some(status));
    }
    assert_eq!(shop.levels().await, before);
}

#[tokio::test]
async fn absent_zero_empties_a_warehouse_only_for_a_row_with_a_quantity_or_a_known_record() {
    for (file, flags, right) in [
        ("sku,qty\nNothing to report,", "", 5),
        ("sku,qty\nNothing to report,not stocked", "", 5),
        ("sku,qty\nNo data,n/a", "--skip-invalid", 5),
        ("sku,product_id,qty\nNo data,7,", "--regroup", 5),
        ("sku,qty\nA,", "", 0),
        ("sku,qty\nA,many", "--skip-invalid", 0),
        ("sku,qty\nNothing to report,\nNEW,0", "", 0),
        ("sku,expected,counted\nNEW,3,", "", 0),
        ("sku,qty,reserved\nNEW,3,1", "--skip-invalid", 0),
    ] {
        let shop = Shop::sqlite();
        shop.apply("sku,qty\nA,1\nB,5\n").await;
        let flags = flags.split_whitespace().chain(ZERO);
        let flags = Vec::from_iter(flags.chain(["--accept=absent"]));
        let said = shop.apply_with(file, &flags).await;
        let stock = shop.levels().await[&("B".to_owned(), 0)];
        assert_eq!(stock, right, "{file}: {said:#?}");
    }
}

#[tokio::test]
async fn absent_zero_doubts_all_records_whose_empty_quantity_keeps_units_on_sale() {
    let shop = Shop::sqlite();
    shop.apply("sku,qty\nHAT,2\nCAP,7\nMUG,5\nPEN,0\n").await;
    let before = shop.levels().await;
    let file = |cell| format!("sku,qty\nMUG,\nPEN,\nNEW,\nCAP,{cell}\nHAT,{cell}\nMUG,5\n");
    for cell in ["", "not stocked"] {
        let said = shop.stops_at(&file(cell), &ZERO).await;
        said.has_error(
            "invalid: line 5",
            "--accept absent (2 rows: lines 5, 6 `HAT`)",
        )
        .has_messages(1);
    }
    shop.apply(file("")).await.is_clean();
    shop.apply_with(file("InStock"), &ZERO).await.is_clean();
    let partly_counted = counted(&shop.export().await, &[("MUG", 5)]);
    shop.apply_with(partly_counted, &ZERO).await.is_clean();
    assert_eq!(shop.levels().await, before);

    shop.apply_with(file("0"), &ZERO).await.is_clean();
    let right = [("HAT", 0), ("CAP", 0), ("MUG", 5), ("PEN", 0)];
    assert_eq!(shop.levels().await, levels(&right));
}

#[tokio::test]
async fn an_import_zeroes_no_missing_record_while_a_row_is_unreadable() {
    let shop = Shop::sqlite();
    shop.apply("sku,qty\nA,1\n4006381333931,5\n").await;
    let before = shop.levels().await;
    for row in ["4.00638E+12,5", "4.00638E+12,", "4006381333931,1,000"] {
        let flags = ["--skip-invalid", "--absent", "zero"];
        let said = shop
            .apply_with(format!("sku,qty\nA,1\n{row}\n"), &flags)
            .await;
        shop.stops_at(&format!("sku,qty\nA,2\n{row}\n"), &ZERO)
            .await;
        said.has_error("refused: 1 record", "line 3 leaves open");
        assert_eq!(said.status, Some(3));
    }
    let flags = ["--skip-invalid", "--absent=zero"];
    let said = shop.stops_at("sku,qty\nA,1\nTotal,6\n", &flags).await;
    said.has_error("invalid: line 3", "Add any missing rows");
    assert_eq!(shop.levels().await, before);
}

#[tokio::test]
async fn a_repeated_list_does_not_restore_shipped_units() {
    files::only_a_repeated_list_is_doubted(&Shop::sqlite()).await;
}

#[tokio::test]
async fn a_new_item_does_not_make_a_repeated_list_current() {
    let shop = Shop::sqlite();
    shop.apply("sku,qty\nPOSTER,1\n").await.is_clean();
    shop.ship("1", &[("POSTER", 1)]).await;
    let file = "sku,qty\nPOSTER,1\nMUG,5\n";
    let said = shop.stops_at(file, &["--skip-invalid"]).await;
    said.has_error("invalid: line 2", "--accept again");
    shop.apply_with(file, &["--create-only"]).await.is_clean();
    let said = shop.stops_at(file, &[]).await;
    said.has_error("invalid: line 2", "--accept again");
    shop.apply("sku,qty\nPOSTER,0\nMUG,5\n").await.is_clean();
    assert_eq!(shop.levels().await, levels(&[("POSTER", 0), ("MUG", 5)]));
}

#[tokio::test]
async fn a_list_is_doubted_as_repeated_by_the_digest_that_version_0_2_0_has_stored() {
    let backend = Backend::sqlite().await;
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    shop.apply("sku,expected,counted\nPOSTER,0,\nCAP,2,\n")
        .await;
    let digest = "INSERT INTO stock_facts VALUES ('list:392384996724050', 217394485086296)";
    backend.run_sql(digest).await;
    for new_row in ["", "MUG,5\n"] {
        let file = format!("sku,qty\nPOSTER,1\nCAP,2\n{new_row}");
        let said = shop.stops_at(&file, &[]).await;
        said.has_error("invalid: line 2", "--accept again");
    }
}

#[tokio::test]
async fn a_list_is_not_doubted_as_repeated_if_its_last_import_read_it_differently() {
    for (first, second) in [
        (
            "--repeats=add --create-only --accept=held-back",
            "--repeats=add",
        ),
        ("--repeats=agree --accept=held-back", "--repeats=add"),
    ] {
        let shop = Shop::sqlite();
        shop.apply("sku,qty\nMUG,1\n").await;
        let file = "sku,qty,Damaged\nMUG,5,1\nMUG,5,1\nCAP,2,0\n";
        shop.apply_with(file, &Vec::from_iter(first.split(' ')))
            .await;
        shop.apply_with(file, &[second, "--accept=held-back"])
            .await
            .is_clean();
        assert_eq!(shop.levels().await, levels(&[("MUG", 10), ("CAP", 2)]));
    }
}

#[tokio::test]
async fn a_list_is_doubted_as_repeated_after_it_has_created_its_records_or_had_rows_skipped() {
    for first in [
        ["--create-only", "--accept=held-back"],
        ["--skip-invalid", "--absent=zero"],
    ] {
        let (shop, file) = (Shop::sqlite(), "sku,qty,Damaged\nMUG,5,1\nCAP,9,0\n");
        shop.apply_with(file, &first).await;
        shop.ship("1", &[("CAP", 2)]).await;
        let said = shop.stops_at(file, &["--column=available=qty"]).await;
        said.has_error("invalid: line 3", "--accept again");
    }
}

#[tokio::test]
async fn an_interrupted_list_is_not_doubted_as_repeated_until_it_has_been_applied_whole() {
    let backend = Backend::sqlite().await;
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    let file = format!(
        "sku,variant_id,qty\nMUG,1,5\n{}CAP,2,5\n",
        "X,,\n".repeat(1_000)
    );
    let fault = "CREATE TRIGGER fault BEFORE INSERT ON product_stocks WHEN NEW.variant_id = 2
        BEGIN SELECT RAISE(ABORT, 'fault'); END";
    backend.run_sql(fault).await;
    shop.apply(&file)
        .await
        .has_error("stock: stopped after line 1001", "");
    backend.run_sql("DROP TRIGGER fault").await;
    shop.ship("1", &[("MUG", 1)]).await;
    shop.apply(&file).await.is_clean();
    assert_eq!(shop.levels().await, levels(&[("MUG", 5), ("CAP", 5)]));
    shop.ship("2", &[("MUG", 1)]).await;
    shop.stops_at(&file, &[])
        .await
        .has_error("invalid: line 2", "--accept again");
}

/// SQLite writes a page of the index of SKUs once for each transaction that changes it.
#[tokio::test]
async fn an_import_of_a_large_file_creates_over_a_thousand_records_per_transaction() {
    let backend = Backend::sqlite().await;
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    let file = |units: u64| {
        let rows: String = (0..1_100).map(|row| format!("S{row},{units},\n")).collect();
        format!("sku,qty,note\n{rows}{}", ",,x\n".repeat(110_000))
    };
    shop.apply(file(2)).await.is_clean();
    // Each transaction picks consecutive ids from a random start.
    let ids = "SELECT MAX(variant_id) - MIN(variant_id) + 1 FROM product_stocks";
    assert_eq!(backend.run_sql(ids).await, [Some(1_100)]);
    shop.apply(file(1)).await.is_clean();
    let units = "SELECT SUM(stock) FROM product_stocks";
    assert_eq!(backend.run_sql(units).await, [Some(1_100)]);
}

#[tokio::test]
async fn neither_a_total_nor_a_skipped_location_affects_the_records_of_another_warehouse() {
    let shop = Shop::sqlite();
    shop.apply("sku,warehouse,qty\nA,0,5\nA,1,5\nB,1,1\n").await;
    let file = "sku,warehouse,qty\nA,1,4\nB,1,2\nTotal,,6\n";
    shop.apply_with(file, &["--warehouse=0", "--absent=zero", "--accept=absent"])
        .await
        .is_clean();
    let file = "sku,warehouse,qty\nA,1,3\nA,Depot,9\n";
    shop.apply_with(file, &["--skip-invalid"]).await;
    let stored = Vec::from_iter(shop.levels().await.into_values());
    assert_eq!(stored, [5, 3, 2]);
}

#[tokio::test]
async fn an_import_that_leaves_out_only_some_rows_has_a_status_of_its_own() {
    for (rows, flag, status, stock) in [
        ("A,,7\n,,2", "--skip-invalid", 3, 7),
        ("A,,5\n,,2", "--skip-invalid", 3, 5),
        ("A,5,7\nB,4,2", "--absent=keep", 3, 7),
        ("A,,7\n,,2", "--absent=keep", 1, 5),
        ("A,,x\n,,2", "--skip-invalid", 1, 5),
        ("A,4,7", "--absent=keep", 1, 5),
        ("A,,7\nTotal,,9", "--skip-invalid", 1, 5),
        ("A,,7", "--skip-invalid", 0, 7),
    ] {
        let shop = Shop::sqlite();
        shop.apply("sku,qty\nA,5\nB,5\n").await;
        let file = format!("sku,expected,qty\n{rows}\n");
        let dry_run = shop.import(&file, &[flag]).await;
        let said = shop.apply_with(&file, &[flag]).await;
        assert_eq!([dry_run.status, said.status], [Some(status); 2], "{file}");
        assert_eq!(shop.levels().await, levels(&[("A", stock), ("B", 5)]));
    }
}
