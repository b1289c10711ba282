//! What an import says about the columns that it does not read.

use crate::support::files::{Shop, counted, levels};

const DELIVERY: [&str; 2] = ["--add", "7"];

#[tokio::test]
async fn a_long_list_of_unread_columns_is_shortened_but_keeps_those_with_quantities() {
    let others = String::from_iter((1..=3_000).map(|number| format!("\x1b[2J\u{202e}{number},")));
    let cells = ",".repeat(3_000);
    let file = format!("SKU,Qty,{others}New count\nMUG,12,{cells}1\n");
    let said = Shop::migrated().await.import(file, &DELIVERY).await;
    let list = said.out.lines().find(|line| line.starts_with("unread"));
    let list = list.unwrap();
    let start = r"unread columns: `New count`, `\u{1b}[2J\u{202e}1`, ";
    assert!(list.starts_with(start), "{list}");
    assert!(list.ends_with("19` and 2981 more"), "{list}");
    said.is_clean();
    assert!(!(said.out + &said.errors).contains(['\x1b', '\u{202e}']));
}

#[tokio::test]
async fn the_stock_of_another_place_is_listed_and_is_no_column_of_locations() {
    for (filler, cell, chosen, other) in [
        ("Note,", "x,", "Inventory Leeds", "Inventory York"),
        ("Note,", "x,", "Leeds", "York"),
        ("min_quantity,", "1,", "inventory_Leeds", "inventory_York"),
        ("Note,", "x,", "inventory_Bay_View", "inventory_Warehouse"),
    ] {
        let (headers, cells) = (filler.repeat(10), cell.repeat(10));
        let file = format!("SKU,{headers}{chosen},{other}\nMUG,{cells}4,1\nTEE,{cells}2,3\n");
        let flag = format!("--column=quantity={chosen}");
        let said = Shop::migrated().await.import(file, &[&flag]).await;
        assert!(
            said.is_clean().out.contains(&format!("`{other}`")),
            "{said:?}"
        );
    }
    for (quantity, mode) in [
        ("Inventory", "--repeats=add"),
        ("Inventory Balance", "--repeats=add"),
        ("Inventory Received", "--add=7"),
        ("Qty", "--column=available=Qty"),
    ] {
        let file = format!("SKU,{quantity},Site\nMUG,4,1\nMUG,2,3\n");
        let flags = [mode, &format!("--column=quantity={quantity}")];
        let said = Shop::migrated().await.import(file, &flags).await;
        said.has_error("stock: ", "several locations");
    }
}

#[tokio::test]
async fn a_file_with_an_unread_column_of_several_places_is_rejected() {
    let shop = Shop::migrated().await;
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
        "Inventory Site",
        "Store Location",
        "Fulfillment Location",
        "To Warehouse",
        "Location Name",
    ] {
        let said = shop.import(file(header), &DELIVERY).await;
        let start = format!("stock: file.csv: line 1: the column `{header}`");
        said.has_error(&start, &format!("warehouse={header}"));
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
    wrapped.has_error("stock: ", "--column 'warehouse=Ship To'");
}

#[tokio::test]
async fn a_delivery_doubts_rows_with_missing_or_damaged_units() {
    let shop = Shop::migrated().await;
    let file = |header| format!("SKU,{header}\nMUG,12,7\nTEE,5,0\nCAP,3,\nPEN,0,4\nHAT,2,0 of 2\n");
    for header in [
        "Backorder",
        "Damaged",
        "Unavailable",
        "Committed",
        "Cancelled",
        "Qty Canceled",
        "Back Ordered",
        "B/O",
        "qty_rejected",
    ] {
        let said = shop.import(file(format!("Qty,{header}")), &DELIVERY).await;
        let start = format!("invalid: line 2, column `{header}`, value `7`");
        said.has_error(&start, "--accept held-back").has_messages(1);
        assert!(!said.errors.contains("rows"), "{said:?}");
    }
    for (quantity, other, messages) in [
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
        said.has_messages(messages);
    }
    let marked = "SKU,Qty,Cancelled\nMUG,1,no\nTEE,1,Yes\n";
    let said = shop.import(marked, &DELIVERY).await;
    said.has_error("invalid: line 3", "--accept held-back");
}

#[tokio::test]
async fn a_count_doubts_a_column_with_the_units_of_open_orders() {
    let file = |header| format!("sku,qty,Free,{header}\nTEE,5,5,0\nMUG,10,6,4\nCAP,9,7,2.000\n");
    for header in [
        "Reserved Qty",
        "afn-reserved-quantity",
        "Allocated",
        "QtyCommitted",
        "quantitycommitted",
        "RESERVEDSTOCK",
        "Reserved amount",
        "Committed (not editable)",
    ] {
        let shop = Shop::migrated().await;
        let start = format!("invalid: line 3, column `{header}`, value `4`");
        shop.apply(file(header))
            .await
            .is(1, "unread columns: `Free`")
            .has_error(&start, "--column available=qty")
            .has_error(&start, "(2 rows: lines 3, 4 `2.000`)")
            .has_messages(1);
        let flags = ["--column=available=Free"];
        shop.apply_with(file(header), &flags).await.is_clean();
        assert_eq!(
            shop.levels().await,
            levels(&[("TEE", 5), ("MUG", 6), ("CAP", 7)])
        );
    }

    let shop = Shop::migrated().await;
    for header in [
        "Unreserved",
        "Not allocated",
        "Committed value",
        "Preserved",
    ] {
        shop.import(file(header), &[]).await.is_clean();
    }
    for row in ["10,10,0", "10,10,", "10,10,n/a", "0,0,4"] {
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
    for (rows, flag, status) in [
        ("MUG,10,4", "--repeats=add", 0),
        ("MUG,10,5", "--repeats=add", 1),
        ("MUG,5,3\nMUG,5,3", "--repeats=agree", 0),
        ("MUG,5,3\nMUG,5,3", "--repeats=add", 1),
    ] {
        let said = shop
            .import(format!("sku,qty,Allocated\n{rows}\n"), &[flag])
            .await;
        assert_eq!(said.status, Some(status), "{said:#?}");
    }

    // The orders in an export may have ended since. A new shop would lack them.
    let count = counted(&shop.export().await, &[("MUG", 9)]);
    let inventory = shop.inventory().await;
    inventory.order("42").cancel().await.unwrap();
    inventory.close().await;
    shop.apply(&count).await.is_clean();
    let said = Shop::sqlite().import(count, &[]).await;
    said.has_error("invalid: line 2, column `locked_stock`", "restore a backup");
}

#[tokio::test]
async fn a_delivery_is_rejected_if_its_quantity_is_guessed_from_the_header_of_a_stock_level() {
    let shop = Shop::migrated().await;
    for header in ["Stock", "On hand", "Variant Inventory Qty", "inventory"] {
        let file = format!("SKU,{header},Order Qty\nMUG,40,12\n");
        let said = shop.import(&file, &DELIVERY).await;
        said.has_error(
            &format!("stock: file.csv: line 1: `{header}`"),
            "stock level",
        );
        let flags = ["--add=7", &format!("--column=quantity={header}")];
        shop.import(&file, &flags).await.is_clean();
        shop.import(&file, &[]).await.is_clean();
    }
}

#[tokio::test]
async fn a_header_with_the_word_counted_has_the_quantity_unless_it_names_something_else() {
    for (header, cells, flags, right) in [
        ("Counted Qty", "7", &[][..], 7),
        ("QuantityCounted", "7", &[], 7),
        (
            "Counted (pcs),Counted by,Date counted",
            "7,3,20270105",
            &[],
            7,
        ),
        ("counted,Counted upstairs", "7,2", &[], 7),
        (
            "Counted 1,Counted 2",
            "6,7",
            &["--column=quantity=Counted 2"],
            7,
        ),
        ("Counted Qty", "7", &["--column=quantity=qty"], 9),
        ("Last counted,Counted value,Counted?", "8,70,1", &[], 9),
    ] {
        let shop = Shop::sqlite();
        let file = format!("sku,qty,{header}\nVASE,9,{cells}\n");
        shop.apply_with(file, flags).await.is_clean();
        assert_eq!(shop.levels().await, levels(&[("VASE", right)]), "{header}");
    }
    let file = "sku,qty,Counted 1,Counted 2\nVASE,9,6,7\n";
    let said = Shop::sqlite().import(file, &[]).await;
    said.has_error("stock: ", "both `Counted 1` and `Counted 2`");
}
