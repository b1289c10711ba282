//! Which rows change the product of a variant.

use crate::support::files::{Shop, levels};

const REGROUP: [&str; 1] = ["--regroup"];

/// The product of each record, oldest first.
async fn products(shop: &Shop) -> Vec<u64> {
    let product = |row: &str| row.split(',').nth(3).unwrap().parse().unwrap();
    shop.export().await.lines().skip(1).map(product).collect()
}

#[tokio::test]
async fn an_import_changes_the_product_of_a_variant_only_with_regroup() {
    let shop = Shop::sqlite();
    shop.apply("sku,variant_id,qty\nA,1,5\nB,2,5\nC,3,5\n")
        .await;
    let file = "sku,product_id,qty\nA,7,4\nB,7,\nC,,5\nD,7,1\nE,7,\n";
    shop.apply(file)
        .await
        .has_error("invalid: line 2", "--regroup");
    let said = shop.import(file, &REGROUP).await;
    said.is(
        0,
        "line 3: keep `B` in warehouse 0 at 5, and move its variant from product 2 to 7",
    );
    assert_eq!(products(&shop).await, [1, 2, 3]);
    for summary in [
        "1 created, 1 reset, 1 unchanged, 2 regrouped, 1 without a quantity",
        "0 created, 0 reset, 3 unchanged, 2 without a quantity",
    ] {
        shop.apply_with(file, &REGROUP)
            .await
            .is(0, summary)
            .is_clean();
    }
    assert_eq!(products(&shop).await, [7, 7, 3, 7]);
    let right = [("A", 4), ("B", 5), ("C", 5), ("D", 1)];
    assert_eq!(shop.levels().await, levels(&right));
}

#[tokio::test]
async fn a_regroup_import_moves_the_records_of_all_warehouses_to_the_new_product() {
    let shop = Shop::sqlite();
    shop.apply("sku,warehouse,product_id,qty\nA,1,5,1\n").await;
    let file = "sku,warehouse,product_id,qty\nA,2,6,1\n";
    shop.stops_at(file, &[])
        .await
        .has_error("invalid: line 2", "--regroup");
    shop.apply_with(file, &REGROUP).await.is_clean();
    assert_eq!(products(&shop).await, [6, 6]);

    let file = "sku,product_id\nA,7\n";
    shop.apply(file)
        .await
        .has_error("stock: file.csv", "--regroup");
    shop.apply_with(file, &REGROUP).await.is_clean();
    assert_eq!(products(&shop).await, [7, 7]);

    // A row without a quantity neither repeats nor contradicts its record's other row.
    let file = "sku,warehouse,product_id,qty\nA,1,8,\nA,1,8,3\n";
    let said = shop.apply_with(file, &REGROUP).await;
    said.is(0, "0 created, 1 reset, 0 unchanged, 2 regrouped")
        .is_clean();
    assert_eq!(products(&shop).await, [8, 8]);
}

#[tokio::test]
async fn a_regroup_import_with_conflicting_or_invalid_products_changes_nothing() {
    let shop = Shop::sqlite();
    shop.apply("sku,product_id,qty\nA,5,1\n").await;
    for (file, cause) in [
        (
            "sku,warehouse,product_id\nA,0,6\nA,1,7\n",
            "line 3 gives this variant another product",
        ),
        (
            "sku,product_id\nA,6\nTYPO,6\n",
            "`TYPO`: the item does not exist",
        ),
        ("sku,product_id\nA,shirts\n", "not a number"),
        ("sku,group,qty\nA,6,1\n", "--column product_id="),
        ("sku,group\nA,6\n", "--column product_id="),
    ] {
        let said = shop.apply_with(file, &REGROUP).await;
        assert_eq!(said.has_error("", cause).status, Some(1));
    }
    assert_eq!(products(&shop).await, [5]);
}

#[tokio::test]
async fn a_create_only_regroup_import_does_not_restore_shipped_units() {
    let shop = Shop::sqlite();
    shop.apply("sku,qty\nA,5\n").await;
    shop.ship("1", &[("A", 2)]).await;
    let file = "sku,product_id,qty\nA,7,5\n";
    shop.apply_with(file, &["--regroup", "--create-only"])
        .await
        .is_clean();
    assert_eq!(products(&shop).await, [7]);
    assert_eq!(shop.levels().await, levels(&[("A", 3)]));
}

#[tokio::test]
async fn an_import_without_quantities_does_not_suggest_the_absent_flag() {
    let shop = Shop::sqlite();
    shop.apply("sku,qty\nA,5\nB,5\n").await;
    let said = shop.apply_with("sku,product_id\nA,7\n", &REGROUP).await;
    assert!(!said.is_clean().out.contains("--absent"), "{said:?}");
    let flags = ["--regroup", "--absent=zero"];
    shop.import("sku,product_id\nA,7\nB,7\n", &flags)
        .await
        .is_clean();
}

#[tokio::test]
async fn the_products_of_new_records_do_not_depend_on_where_a_batch_ends() {
    for (stored, [first, second], right, status) in [
        ("", ["", "7"], &[7, 7][..], 0),
        ("", ["7", ""], &[7, 7], 0),
        ("", ["7", "8"], &[], 1),
        ("MUG,1,5,2,1", ["", "7"], &[5], 1),
        ("MUG,1,,2,1", ["", "7"], &[1], 1),
        ("MUG,1,5,2,1", ["", "5"], &[5, 5, 5], 0),
    ] {
        for gap in [0, 1_100] {
            let shop = Shop::sqlite();
            shop.apply(format!(
                "sku,variant_id,product_id,warehouse,qty\n{stored}\n"
            ))
            .await;
            let others = "X,,0,\n".repeat(gap);
            let file = format!(
                "sku,product_id,warehouse,qty\nMUG,{first},0,5\n{others}MUG,{second},1,5\n"
            );
            for flags in [&[][..], &["--apply"]] {
                let said = shop.import(&file, flags).await;
                assert_eq!(said.status, Some(status), "{said:#?}");
            }
            assert_eq!(
                products(&shop).await,
                right,
                "{stored}, {first}, {second}, {gap}"
            );
        }
    }
}

#[tokio::test]
async fn a_regrouping_import_creates_a_record_with_the_product_from_another_row() {
    for rows in ["MUG,,5\nMUG,7,", "MUG,7,\nMUG,,5"] {
        let (shop, file) = (Shop::sqlite(), format!("sku,product_id,qty\n{rows}\n"));
        shop.apply_with(file, &["--regroup"]).await.is_clean();
        let export = shop.export().await;
        assert!(export.ends_with(",0,7,5,5,0,0,\n"), "{export}");
    }
}

#[tokio::test]
async fn an_export_in_which_a_variant_has_two_products_loads_as_it_is() {
    let shop = Shop::migrated().await;
    let export = shop.export().await + "MUG,1,0,7,5,5,0,0,\nMUG,1,1,8,3,3,0,0,\n";
    shop.apply(&export).await.is_clean();
    assert_eq!(shop.export().await, export);
}
