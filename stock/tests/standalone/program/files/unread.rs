//! What an import says about the columns that it does not read.

use crate::support::files::{Shop, levels};

const DELIVERY: [&str; 2] = ["--add", "7"];

#[tokio::test]
async fn an_import_names_its_unread_columns_and_the_warehouse_that_it_assumes() {
    let shop = Shop::sqlite();
    for flags in [&[][..], &DELIVERY] {
        let said = shop.import("sku,quantity\nMUG,12\n", flags).await;
        said.is_clean().is(0, "warehouse: 0 for every row");
        assert!(!said.out.contains("unread"), "{said:?}");
    }
    let file = "Name,SKU,,Qty,Lager,\nMug,MUG,,12,Nord,\n";
    shop.import(file, &["--warehouse", "3"])
        .await
        .is_clean()
        .is(0, "unread columns: `Name`, `Lager`")
        .is(0, "warehouse: 3 for every row");
    let flags = ["--column=warehouse=Lager", "--warehouse=Nord=1"];
    let said = shop.import(file, &flags).await;
    said.is_clean().is(0, "unread columns: `Name`");
    assert!(!said.out.contains("every row"), "{said:?}");
}

#[tokio::test]
async fn a_long_list_of_unread_columns_is_shortened_but_keeps_those_with_warnings() {
    let others = String::from_iter((1..=3_000).map(|number| format!("\x1b[2J\u{202e}{number},")));
    let cells = ",".repeat(3_000);
    let file = format!(
        "SKU,Qty,{others}New count,Damaged,Site\nMUG,12,{cells},1,North\nTEE,5,{cells},0,South\n"
    );
    let said = Shop::sqlite().import(file, &DELIVERY).await;
    let list = said.out.lines().find(|line| line.starts_with("unread"));
    let list = list.unwrap();
    let start = r"unread columns: `Site`, `Damaged`, `New count`, `\u{1b}[2J\u{202e}1`, ";
    assert!(list.starts_with(start), "{list}");
    assert!(list.ends_with("7` and 2993 more"), "{list}");
    said.has_messages(2);
    assert!(!(said.out + &said.errors).contains(['\x1b', '\u{202e}']));
}

#[tokio::test]
async fn the_stock_of_another_place_is_listed_first_and_gets_no_warning() {
    for (filler, cell, chosen, other) in [
        ("Note,", "x,", "Inventory Leeds", "Inventory York"),
        ("Note,", "x,", "Leeds", "York"),
        ("min_quantity,", "1,", "inventory_Leeds", "inventory_York"),
        ("Note,", "x,", "inventory_Bay_View", "inventory_Warehouse"),
    ] {
        let (headers, cells) = (filler.repeat(10), cell.repeat(10));
        let file = format!("SKU,{headers}{chosen},{other}\nMUG,{cells}4,1\nTEE,{cells}2,3\n");
        let flag = format!("--column=quantity={chosen}");
        let said = Shop::sqlite().import(file, &[&flag]).await;
        let start = format!("unread columns: `{other}`");
        assert!(said.is_clean().out.contains(&start), "{said:?}");
    }
    for (quantity, mode) in [
        ("Inventory", "--repeats=add"),
        ("Inventory Balance", "--repeats=add"),
        ("Inventory Received", "--add=7"),
    ] {
        let file = format!("SKU,{quantity},Inventory Site\nMUG,4,1\nMUG,2,3\n");
        let flags = [mode, &format!("--column=quantity={quantity}")];
        let said = Shop::sqlite().import(file, &flags).await;
        said.has_error("warning: ", "several locations");
    }
}

#[tokio::test]
async fn a_delivery_to_several_places_gets_a_warning_whatever_their_header() {
    let shop = Shop::sqlite();
    let file = |header| format!("SKU,Qty,{header}\nMUG,12,North\nMUG,5,South\n");
    for header in [
        "Destination",
        "Store",
        "Branch",
        "Site",
        "Ship To",
        "SHIPTO",
        "Ship-to name",
        "Deliver To",
        "Store #",
        "storeid",
        "Receiving Warehouse",
        "DestinationSite",
        "Stock site",
        "Tax Warehouse",
        "Reorder Location",
    ] {
        let said = shop.import(file(header), &DELIVERY).await;
        let start = format!("warning: the column `{header}`");
        said.has_error(&start, &format!("warehouse={header}"))
            .has_error(&start, "--column warehouse=")
            .has_error(&start, "first take its units back")
            .is(
                0,
                "line 2: create `MUG` in warehouse 0 and add 17, from 0 to 17",
            );
    }
    for header in [
        "Website",
        "Allocation",
        "Store price",
        "outlet_tax_Main",
        "Store VAT",
        "reorder_point_Main_Outlet",
        "restock_level_Main_Outlet",
        "Warehouse Qty",
        "Warehouse Stock",
        "Low stock [Store]",
        "Bin Location",
        "Store 12",
        "Ship Date",
    ] {
        shop.import(file(header), &DELIVERY).await.is_clean();
    }
    let placeholder = "SKU,Qty,Store\nMUG,12,North\nMUG,5,-\n";
    shop.import(placeholder, &DELIVERY).await.is_clean();
    let wrapped = shop.import(file("\"Ship\nTo\""), &DELIVERY).await;
    wrapped.has_error("warning: ", "--column 'warehouse=Ship To'");
    let both = "SKU,Qty,Store,Warehouse Name\nMUG,12,North,A\nMUG,5,South,A\nMUG,1,South,B\n";
    let said = shop.import(both, &DELIVERY).await;
    said.has_error("stock: ", "the column `Warehouse Name`");
}

#[tokio::test]
async fn a_count_of_several_stores_names_their_column_before_it_offers_to_add_them_up() {
    for (south, kind) in [(5, "invalid: line 2"), (12, "warning: line 3")] {
        let file = format!("SKU,Qty,Store\nMUG,12,North\nMUG,{south},South\n");
        let said = Shop::sqlite().import(file, &[]).await;
        let message = said.errors.lines().find(|line| line.starts_with(kind));
        let (first, _) = message.unwrap().split_once("--repeats add").unwrap();
        assert!(first.contains("--column warehouse=Store"), "{said:?}");
    }
}

#[tokio::test]
async fn a_delivery_warns_about_rows_with_missing_or_damaged_units() {
    let shop = Shop::sqlite();
    let file = |header| format!("SKU,{header}\nMUG,12,7\nTEE,5,0\nCAP,3,\nPEN,0,4\nHAT,2,0 of 2\n");
    for header in [
        "Backorder",
        "Damaged",
        "Cancelled",
        "Qty Canceled",
        "Back Ordered",
        "B/O",
        "qty_rejected",
    ] {
        let said = shop.import(file(format!("Qty,{header}")), &DELIVERY).await;
        let start = format!("warning: line 2, column `{header}`, value `7`");
        said.has_error(&start, "go on sale").has_messages(1);
        assert!(!said.errors.contains("rows"), "{said:?}");
        shop.import(file(format!("Qty,{header}")), &[])
            .await
            .is_clean();
    }
    for (quantity, other, warnings) in [
        ("Qty", "Backorders allowed?", 0),
        ("Qty", "Cancel date", 0),
        ("Received", "Backorder", 0),
        ("Received", "Damaged", 1),
        ("Accepted", "Damaged", 0),
    ] {
        let flags = ["--add=7", &format!("--column=quantity={quantity}")];
        let said = shop
            .import(file(format!("{quantity},{other}")), &flags)
            .await;
        said.has_messages(warnings);
    }
    let marked = "SKU,Qty,Cancelled\nMUG,1,no\nTEE,1,Yes\n";
    let said = shop.import(marked, &DELIVERY).await;
    said.has_error("warning: line 3", "go on sale");
    let summed = "SKU,Quantity,Backorder\nMUG,1,0\nMUG,11,7\n";
    let said = shop.apply_with(summed, &DELIVERY).await;
    said.has_error("warning: line 3", "go on sale");
    assert_eq!(said.status, Some(0));
    assert_eq!(shop.levels().await, levels(&[("MUG", 12)]));
}

#[tokio::test]
async fn a_count_warns_once_about_an_unread_column_with_the_units_of_open_orders() {
    let file = |header| format!("sku,qty,Free,{header}\nTEE,5,5,0\nMUG,10,6,4\nCAP,9,7,2.000\n");
    for header in [
        "Reserved Qty",
        "afn-reserved-quantity",
        "Allocated",
        "QtyCommitted",
        "quantitycommitted",
    ] {
        let shop = Shop::sqlite();
        let start = format!("warning: line 3, column `{header}`, value `4`");
        shop.apply(file(header))
            .await
            .is(0, "3 created, 0 reset, 0 unchanged")
            .is(0, &format!("unread columns: `{header}`, `Free`"))
            .has_error(&start, "--column available=HEADER")
            .has_error(&start, "(2 rows: lines 3, 4 `2.000`)")
            .has_messages(1);
        assert_eq!(
            shop.levels().await,
            levels(&[("TEE", 5), ("MUG", 10), ("CAP", 9)])
        );
        let flags = ["--column=available=Free"];
        shop.apply_with(file(header), &flags).await.is_clean();
        assert_eq!(
            shop.levels().await,
            levels(&[("TEE", 5), ("MUG", 6), ("CAP", 7)])
        );
    }

    let shop = Shop::sqlite();
    for header in [
        "Unreserved",
        "Not allocated",
        "Committed value",
        "Preserved",
    ] {
        shop.import(file(header), &[]).await.is_clean();
    }
    shop.import(file("Allocated"), &DELIVERY).await.is_clean();
    for row in ["10,10,0", "10,10,", "10,10,n/a", "0,0,4", "10,6,4"] {
        let file = format!("sku,On hand,Free,Allocated\nMUG,{row}\n");
        shop.import(file, &["--column=quantity=Free"])
            .await
            .is_clean();
    }

    // Orders here hold these units, so they are not for sale.
    shop.apply("sku,qty\nMUG,10\n").await;
    let inventory = shop.inventory().await;
    inventory.order("42").lock([("MUG", 4)]).await.unwrap();
    inventory.close().await;
    for (allocated, warnings) in [(4, 0), (5, 1)] {
        let file = format!("sku,qty,Allocated\nMUG,10,{allocated}\n");
        shop.import(file, &[]).await.has_messages(warnings);
    }
}

#[tokio::test]
async fn a_delivery_warns_if_its_quantity_is_guessed_from_the_header_of_a_stock_level() {
    let shop = Shop::sqlite();
    for header in ["Stock", "On hand", "Variant Inventory Qty", "inventory"] {
        let file = format!("SKU,{header},Order Qty\nMUG,40,12\n");
        shop.import(&file, &DELIVERY)
            .await
            .is(0, "unread columns: `Order Qty`")
            .has_error(&format!("warning: `{header}`"), "stock level");
        let flags = ["--add=7", &format!("--column=quantity={header}")];
        shop.import(&file, &flags).await.is_clean();
        shop.import(&file, &[]).await.is_clean();
    }
}
