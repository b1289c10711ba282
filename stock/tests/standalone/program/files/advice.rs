//! A user who follows the advice of a message ends with the right stock.

use serde_json::json;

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
async fn import_advice_maps_the_first_location_to_the_default_warehouse() {
    let shop = Shop::sqlite();
    let file = "sku,location,qty\nA,Shop,5\nB,SHOP,6\nA,1,7\nA,Depot,8\n";
    let said = shop.apply(file).await;
    shop.apply_with(file, &advised(&said, "--warehouse"))
        .await
        .is_clean();
    shop.ship("1", &[("A", 2), ("B", 2)]).await;
    let mut right = levels(&[("A", 3), ("B", 4)]);
    right.extend([(("A".into(), 1), 7), (("A".into(), 2), 8)]);
    assert_eq!(shop.levels().await, right);

    // Only the user knows whether this is one of the three places.
    let said = shop.apply("sku,location,qty\nA,Outlet,1\n").await;
    said.has_error("these warehouses", "records in warehouse 0, 1, 2.");
    assert_eq!(advised(&said, "--warehouse")[1], "Outlet=NUMBER");
}

#[tokio::test]
async fn a_change_in_the_wrong_warehouse_gets_404_with_the_articles_warehouses() {
    let shop = Shop::sqlite();
    shop.apply("sku,variant_id,warehouse,qty\nA,1,3,5\nA,1,4,5\n")
        .await;
    let program = shop.serve().await;
    let line = json!({"sku": "A", "quantity": 2});
    let delivery = json!({"sku": "A", "operation": "add", "quantity": 2});
    for (path, body) in [
        ("/v1/orders/1/lock", json!({"lines": [line]})),
        (
            "/v1/orders/1/lock",
            json!({"lines": [line], "replace": true}),
        ),
        ("/v1/operations", json!({"operations": [delivery]})),
        ("/v1/stocks/1/0/lock", json!({"quantity": 2})),
    ] {
        let response = program.client.post(path, body).await;
        response.is_problem(404, "not_found");
        let detail = response.body["detail"].as_str().unwrap();
        assert!(detail.ends_with("`warehouse_id` 3, 4"), "{detail}");
    }
    let body = json!({"lines": [{"sku": "A", "quantity": 2, "warehouse_id": 3}]});
    let locked = program.client.post("/v1/orders/1/lock", body).await.ok();
    assert_eq!(locked["records"][0]["available_stock"], 3);
}

#[tokio::test]
async fn an_import_below_ordered_units_leaves_none_available_with_the_advised_flag() {
    let shop = Shop::sqlite();
    shop.apply("sku,qty\nCART,10\nPAID,10\nENOUGH,10\n").await;
    let inventory = shop.inventory().await;
    let (cart, paid) = (inventory.order("1"), inventory.order("2"));
    cart.lock([("CART", 1), ("ENOUGH", 1)]).await.unwrap();
    paid.lock([("PAID", 3)]).await.unwrap();
    paid.reserve().await.unwrap();

    let file = "sku,qty\nCART,0\nPAID,2\nENOUGH,4\n";
    let refused = shop.import(file, &[]).await;
    refused.is(3, "0 to create, 1 to reset, 0 unchanged, 2 refused");
    let flags = advised(&refused, "--below-committed");
    let said = shop.import(file, &flags).await;
    said.is(0, "line 2: reset `CART` in warehouse 0 from 10 to 1");
    let said = shop
        .apply_with("sku,stock,counted\nCART,9,0\n", &flags)
        .await;
    said.has_error("refused: line 2", "count it again");
    for summary in [
        "0 created, 3 reset, 0 unchanged",
        "0 created, 0 reset, 3 unchanged",
    ] {
        let said = shop.apply_with(file, &flags).await;
        said.is(0, summary)
            .has_error("warning: line 2", "orders hold more of `CART`")
            .has_error("warning: line 2", "in the same basket")
            .has_messages(2);
        let right = [("CART", 1), ("PAID", 3), ("ENOUGH", 4)];
        assert_eq!(shop.levels().await, levels(&right));
    }
    cart.cancel().await.unwrap();
    shop.apply_with(file, &flags).await.has_messages(1);
    assert_eq!(shop.levels().await[&("CART".into(), 0)], 0);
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
async fn an_import_of_two_articles_with_one_sku_advises_separate_skus() {
    for hats in [30, 15] {
        let shop = Shop::sqlite();
        let file = format!("name,sku,qty\nBag,B-1,15\nHat,B-1,{hats}\n");
        let said = shop.import(&file, &[]).await;
        let (first_advice, _) = said.errors.split_once("--repeats add").unwrap();
        assert!(first_advice.contains("a SKU of its own"), "{said:#?}");
        shop.apply(file.replace("Hat,B", "Hat,H")).await.is_clean();
        assert_eq!(shop.levels().await, levels(&[("B-1", 15), ("H-1", hats)]));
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
async fn an_import_without_any_identifying_column_advises_filling_in_skus() {
    let shop = Shop::sqlite();
    let said = shop.apply("Handle,SKU,qty,EAN\nhat,,4,1\nhat,,5,\n").await;
    said.has_error("invalid: line 2", "fill in a SKU for each item");
    assert!(!format!("{said:?}").contains("--"), "{said:#?}");
    shop.apply("Handle,SKU,qty,EAN\nhat,M,4,1\nhat,L,5,\n")
        .await
        .is_clean();
    assert_eq!(shop.levels().await, levels(&[("M", 4), ("L", 5)]));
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
async fn an_import_of_a_sellable_column_accepts_rows_with_reserved_units() {
    let shop = Shop::sqlite();
    let file = "SKU;On hand;Reserved;Sellable\nA;10;2;8\n";
    let said = shop.apply(file).await;
    shop.apply_with(file, &advised(&said, "--column"))
        .await
        .is_clean();
    assert_eq!(shop.levels().await, levels(&[("A", 8)]));

    let count = "SKU;On hand;Reserved;Found\nC;10;2;9\n";
    let said = shop.import(count, &["--column", "quantity=Found"]).await;
    said.has_error("invalid: line 2", "--column available=Found");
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

#[tokio::test]
async fn the_advice_for_a_header_of_numbers_leads_to_the_right_stock() {
    let shop = Shop::sqlite();
    let said = shop.apply("Artikel;101;102\nMUG;4;7\n").await;
    said.has_error("stock: ", "first rename the column of quantities");
    let flags = ["--column=sku=Artikel", "--column=quantity=Store 102"];
    shop.apply_with("Artikel;101;Store 102\nMUG;4;7\n", &flags)
        .await
        .is_clean();

    // A known header shows that the line is no row of data.
    let file = "SKU;101;102\nCAP;2;3\n";
    let said = shop.apply(file).await;
    said.has_error("stock: ", "use --column quantity=HEADER");
    shop.apply_with(file, &["--column=quantity=102"])
        .await
        .is_clean();
    assert_eq!(shop.levels().await, levels(&[("MUG", 7), ("CAP", 3)]));
}
