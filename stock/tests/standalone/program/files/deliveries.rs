//! `stock import --add`, and the errors for a count that looks like a delivery.

use crate::checks::deliveries;
use crate::support::files::{Said, Shop, levels};

async fn shop() -> Shop {
    let shop = Shop::sqlite();
    shop.apply("sku,variant_id,stock\nMUG,1,40\nTEE,2,10\n")
        .await
        .is_clean();
    shop
}

async fn book(shop: &Shop, id: &str, file: &str, flags: &[&str]) -> Said {
    shop.apply_with(file, &[&["--add", id], flags].concat())
        .await
}

#[tokio::test]
async fn a_delivery_import_skips_all_rows_of_a_record_that_has_an_invalid_row() {
    for (row, cause) in [
        ("MUG,,0,-3", "take these units out with a `remove`"),
        ("MUG,,0,", "no quantity"),
        (",1,0,many", "not a number"),
        ("MUG,,O,3", "the warehouse has no number"),
        ("large,MUG,,0,3", "expected 4 cells"),
    ] {
        let shop = shop().await;
        let file = |row| format!("sku,variant_id,warehouse,qty\nMUG,,0,12\n{row}\nTEE,,0,5\n");
        let said = book(&shop, "7", &file(row), &[]).await;
        said.has_error("invalid: line 3", cause);
        assert_eq!(shop.levels().await, levels(&[("MUG", 40), ("TEE", 10)]));
        let said = book(&shop, "7", &file(row), &["--skip-invalid"]).await;
        said.is(3, "0 created, 1 added to, 0 already booked, 2 invalid")
            .has_error("invalid: line 2", "the invalid line 3");
        assert_eq!(shop.levels().await, levels(&[("MUG", 40), ("TEE", 15)]));
        book(&shop, "7", &file("MUG,,0,3"), &[]).await.is_clean();
        assert_eq!(shop.levels().await, levels(&[("MUG", 55), ("TEE", 15)]));
    }
}

#[tokio::test]
async fn a_delivery_with_a_column_of_received_units_offers_that_column_first() {
    for (headers, cells, other, received) in [
        ("Stock,Received", "40,12", "Stock", "Received"),
        ("Qty,Received", "400,12", "Qty", "Received"),
        ("Available,Received", "40,12", "Available", "Received"),
        ("Stock,Qty,Rcvd", "40,400,12", "Qty", "Rcvd"),
        ("On hand,QtyShipped", "40,12", "On hand", "QtyShipped"),
        ("Ship_Qty,quantity", "12,400", "quantity", "Ship_Qty"),
        ("Received,Qty,Accepted", "14,400,12", "Qty", "Accepted"),
        ("Qty,Shipped,Delivered", "400,13,12", "Qty", "Delivered"),
        (
            "Qty,Received on,Received",
            "400,46000,12",
            "Qty",
            "Received",
        ),
        (
            "stock,available_stock,reserved_stock,new",
            "40,40,0,12",
            "stock",
            "new",
        ),
    ] {
        let shop = shop().await;
        let file = format!("SKU,{headers}\nMUG,{cells}\n");
        let said = book(&shop, "7", &file, &[]).await;
        let choice = format!("quantity={received}");
        said.has_error("stock: ", &format!("`{other}`"));
        let offers = Vec::from_iter(said.errors.split("--column ").skip(1));
        assert!(offers[0].starts_with(&choice), "{said:?}");
        // The second offer is the column that would have been used, if there is only one.
        let is_guess = |offer: &&str| offer.contains(&format!("quantity={other}"));
        assert!(offers[1..].iter().all(is_guess), "{said:?}");
        assert_eq!(shop.levels().await, levels(&[("MUG", 40), ("TEE", 10)]));
        book(&shop, "7", &file, &["--column", &choice])
            .await
            .is_clean();
        assert_eq!(shop.levels().await, levels(&[("MUG", 52), ("TEE", 10)]));
    }
    let shop = shop().await;
    let said = book(&shop, "7", "SKU,Available\nMUG,40\n", &[]).await;
    said.has_error("stock: ", "--column quantity=HEADER");
    let said = book(&shop, "7", "sku,quantity,Shipped\nMUG,5,20261230\n", &[]).await;
    said.has_error("stock: ", "--column quantity=Shipped")
        .has_error("stock: ", "--column quantity=quantity");
    for cell in ["", "12pcs", "12 of 400"] {
        let file = format!("SKU,Qty,Received on delivery\nMUG,400,{cell}\n");
        let said = book(&shop, "7", &file, &[]).await;
        said.has_error("stock: ", "--column 'quantity=Received on delivery'");
    }
}

#[tokio::test]
async fn a_delivery_import_advises_to_ignore_the_ids_of_a_supplier() {
    for (header, rows, ignore) in [
        ("Product ID", "MUG,900,12", "product_id="),
        ("Product ID", "MUG,P-900,12", "product_id="),
        ("Product ID", "MUG,1,12\nCAP,8,0\nCAP,9,0", "product_id="),
        ("Variant ID", "MUG,900,12", "variant_id="),
        ("Variant ID", "MUG,1,12\nCAP,2,0", "variant_id="),
    ] {
        let shop = shop().await;
        let file = format!("SKU,{header},Qty\n{rows}\n");
        let said = book(&shop, "7", &file, &[]).await;
        let advice = said.errors.lines().map(|line| line.matches("--").count());
        assert!(advice.max() == Some(1), "{said:?}");
        said.has_error("invalid: ", &format!("--column {ignore}"));
        book(&shop, "7", &file, &["--column", ignore])
            .await
            .is_clean();
        assert_eq!(shop.levels().await[&("MUG".to_owned(), 0)], 52);
    }
    let file = "SKU,Product ID,Warehouse,Qty\nMUG,900,1,12\n";
    let said = shop().await.import(file, &["--add", "7"]).await;
    said.has_error("invalid: line 2", "--column product_id=");
    let said = book(&shop().await, "7", "ID,SKU,Qty\n1,,12\n", &[]).await;
    assert!(!said.errors.contains("--column"), "{said:?}");
}

#[tokio::test]
async fn a_delivery_may_book_a_further_warehouse_if_the_file_also_names_the_booked_one() {
    let shop = shop().await;
    let file = |rows| format!("sku,warehouse,qty\n{rows}\n");
    // More bookings than one query of the log returns.
    let others = String::from_iter((0..5_000).map(|item| format!("\nS{item},0,1")));
    for (id, rows) in [
        ("7", format!("MUG,0,1{others}")),
        ("7", "TEE,2,1".into()),
        ("7", "MUG,0,1\nMUG,2,1".into()),
        ("8", "MUG,3,1".into()),
    ] {
        book(&shop, id, &file(rows), &[]).await.is_clean();
    }
    let total = file("TEE,3,1\nTotal,2,1".into());
    let said = shop.stops_at(&total, &["--add=7"]).await;
    said.has_error("invalid: line 2", "--accept again");
    let said = shop
        .import(file(others), &["--add=7", "--warehouse=0=4"])
        .await;
    said.is(
        1,
        "0 to create, 0 to add to, 0 already booked, 5000 invalid",
    );
}

#[tokio::test]
async fn a_file_without_a_header_does_not_lose_its_first_row_in_silence() {
    for flags in [&[][..], &["--add", "7"]] {
        let shop = shop().await;
        for (file, header) in [
            ("MUG,12\nCAP,6\n", "`sku,quantity`"),
            ("4006381333931\n4006381333931\n", "`sku,quantity`"),
            ("Note 7\nMUG;12,00\nCAP;6,00\n", "`sku;quantity`"),
        ] {
            let said = shop.apply_with(file, flags).await;
            said.has_error("stock: ", "the header line seems to be missing")
                .has_error("stock: ", header);
        }
        assert_eq!(shop.levels().await, levels(&[("MUG", 40), ("TEE", 10)]));
        let said = shop.import("Artikel;Menge\nMUG;12,00;x\n", flags).await;
        said.has_error("stock: ", "--column sku=HEADER");
        let named = [flags, &["--column=sku=MUG", "--column=quantity=12"]].concat();
        let said = shop.import("MUG,12\nCAP,6\n", &named).await;
        said.has_error("stock: file.csv: line 1", "is a number");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delivery_during_a_sale_adds_each_unit_once_despite_kills_and_a_second_import() {
    deliveries::killed_and_repeated_during_a_sale(&Shop::sqlite()).await;
}
