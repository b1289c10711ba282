//! What a file does to records that it names twice, that it does not name, or that exist.

use crate::checks::files;
use crate::support::backends::Backend;
use crate::support::files::{Shop, counted, levels};

const ZERO: [&str; 2] = ["--absent", "zero"];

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
