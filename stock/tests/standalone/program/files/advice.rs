//! A user who follows the advice of a message ends with the right stock.

use crate::support::files::{Said, Shop, levels};

/// Each use of this flag in the last message, with its value.
#[track_caller]
fn advised<'a>(said: &'a Said, flag: &str) -> Vec<&'a str> {
    let message = said.errors.lines().last().unwrap_or_default();
    let words: Vec<_> = message.split(' ').collect();
    let uses: Vec<_> = words.windows(2).filter(|pair| pair[0] == flag).collect();
    assert!(!uses.is_empty(), "{flag}: {said:#?}");
    uses.concat()
}

#[tokio::test]
async fn a_zero_for_an_article_that_the_source_does_not_track_is_no_quantity() {
    for (tracker, yes, no) in [
        ("Variant Inventory Tracker", "shopify", ""),
        ("Variant Manage Inventory", "TRUE", "FALSE"),
        ("trackInventory", "", "false"),
        ("Track stock", "Y", "N"),
    ] {
        let file = |units: u64| {
            format!("sku,{tracker},qty\nA,{no},{units}\n,,\nB,{yes},0\nC,{no},{units}\n")
        };
        let shop = Shop::sqlite();
        let said = shop.import(file(0), &[]).await;
        said.is(
            0,
            "1 to create, 0 to reset, 0 unchanged, 2 without a quantity",
        )
        .is_clean();
        shop.apply(file(9)).await.is_clean();
        assert_eq!(shop.levels().await, levels(&[("A", 9), ("B", 0), ("C", 9)]));
    }
}

#[tokio::test]
async fn an_import_without_skus_suggests_a_column_that_identifies_each_row() {
    for (file, records) in [
        ("ID,SKU,Stock\n70,,\n71,,4\n72,,5\n", [",71,", ",72,"]),
        ("ID,SKU,Stock\nx1,,4\nx2,,5\n", ["x1,", "x2,"]),
        ("Handle,SKU,qty\nhat,,4\nhat,,\npen,,5\n", ["hat,", "pen,"]),
        (
            "Handle,SKU,qty,EAN\nhat,,4,'01\nhat,,5,'02\n",
            ["01,", "02,"],
        ),
    ] {
        let shop = Shop::sqlite();
        let said = shop.apply(file).await;
        assert!(!format!("{said:?}").contains("--skip-invalid"), "{said:#?}");
        shop.apply_with(file, &advised(&said, "--column"))
            .await
            .is_clean();
        let export = shop.export().await;
        for (name, units) in records.into_iter().zip(["4", "5"]) {
            let row = export.lines().find(|row| row.starts_with(name));
            assert_eq!(row.expect(name).split(',').nth(4), Some(units));
        }
    }
}

#[tokio::test]
async fn an_import_asks_for_a_header_if_no_flag_can_name_the_missing_column() {
    for (file, column, offers_flag) in [
        (",Quantity\nMUG,5", Some(1), false),
        ("Stock Summary,,\n,Quantity,Rate\nMUG,5,2", Some(1), true),
        ("sku,\nMUG,5", Some(2), false),
        ("Item,Quantity,\nMUG,5,", None, true),
    ] {
        let said = Shop::sqlite().import(file, &[]).await;
        let asks_for = |number: &u8| {
            said.errors
                .contains(&format!("column {number} needs a header"))
        };
        let advice = ((1..=3).find(asks_for), said.errors.contains("--column"));
        assert_eq!(
            (said.status, advice),
            (Some(1), (column, offers_flag)),
            "{said:#?}"
        );
    }
}

#[tokio::test]
async fn an_import_skips_a_title_row_that_looks_like_the_header() {
    for file in [
        "SKU,Inventory\nsku,stock\nA,3\n",
        "SKU,Inventory,\nof Monday,,\nsku,price,stock\nA,599,3\n",
        "SKU,Inventory\n\nqty;sku\n3;A\n",
        "SKU,Inventory\nname,sku,inventory\nHat,A,3\n",
        "Custom label (SKU),Quantity\nsku,stock\nA,3\n",
        "SKU,Inventory\nA,3\nSKU,Inventory\n",
    ] {
        let shop = Shop::sqlite();
        shop.apply(file).await.is_clean();
        assert_eq!(shop.levels().await, levels(&[("A", 3)]), "{file}");
    }
}

#[tokio::test]
async fn the_advised_column_flag_imports_available_units_under_any_header() {
    for others in ["Physical;Reserved", "Physical;Reserved stock"] {
        let shop = Shop::sqlite();
        let file = |row| format!("SKU;{others};Free\n{row}\n");
        let chosen = ["--column", "quantity=Free"];
        let said = shop.apply_with(file("A;10;2;8"), &chosen).await;
        let flags = [&advised(&said, "--column"), &chosen[..]].concat();
        for (row, units) in [("A;10;2;8", 8), ("A;10;3;7", 7)] {
            shop.apply_with(file(row), &flags).await.is_clean();
            assert_eq!(shop.levels().await, levels(&[("A", units)]));
        }
    }

    // `Reserved stock` is also a header of `stock export`.
    let shop = Shop::sqlite();
    let file = "SKU;Stock;Reserved stock;Sellable\nA;10;2;8\n";
    let both = ["--column=available=Sellable", "--column=quantity=Stock"];
    let said = shop.apply_with(file, &both).await;
    said.has_error("", "give only one of them");
    let said = shop.apply(file).await;
    let flags = advised(&said, "--column");
    shop.apply_with(file, &flags).await.is_clean();
    assert_eq!(shop.levels().await, levels(&[("A", 8)]));
}
