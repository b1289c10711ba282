//! The files of other systems, with the flags that the manual gives for them.

use crate::support::files::{Shop, levels};

const MANUAL: &str = include_str!("../../../../docs/files.md");

macro_rules! fixture {
    ($name:literal) => {
        include_str!(concat!("../../../fixtures/", $name, ".csv"))
    };
}

/// The flags in the second cell of a system's row.
fn flags_of(system: &str) -> Vec<&'static str> {
    let start = format!("| {system} | ");
    let row = MANUAL.lines().find_map(|line| line.strip_prefix(&start));
    let cell = row.expect(system).split(" | ").next().unwrap();
    let flags = cell.split('`').skip(1).step_by(2);
    let words = flags.flat_map(|flag| flag.splitn(2, ' '));
    words.map(|word| word.trim_matches('\'')).collect()
}

#[tokio::test]
async fn exports_of_other_shop_systems_are_imported_with_the_documented_flags() {
    for (system, file, warehouse_of_pen) in [
        ("`stock export`", fixture!("export"), 2),
        ("Shopify", fixture!("shopify"), 2),
        ("Shopify, by location", fixture!("shopify-locations"), 0),
        ("Magento", fixture!("magento"), 2),
        ("WooCommerce", fixture!("woocommerce"), 0),
        ("WooCommerce", fixture!("woocommerce-attributes"), 0),
        ("Medusa", fixture!("medusa"), 0),
        ("Vendure", fixture!("vendure"), 0),
        ("Wix", fixture!("wix"), 0),
        ("Etsy", fixture!("etsy"), 0),
        ("eBay", fixture!("ebay"), 0),
        ("Amazon", fixture!("amazon"), 0),
        ("Loyverse", fixture!("loyverse"), 0),
        ("Square", fixture!("square"), 0),
        ("BigCommerce", fixture!("bigcommerce"), 0),
    ] {
        let shop = Shop::sqlite();
        shop.apply_with(file, &flags_of(system)).await.is_clean();
        let mut right = levels(&[("MÜTZE-M", 1_200), ("CAP, red", 0)]);
        right.insert(("007".into(), warehouse_of_pen), 5);
        assert_eq!(shop.levels().await, right, "{system}");
    }
}

#[tokio::test]
async fn an_import_of_another_systems_export_reports_the_missing_flag() {
    for (file, flag) in [
        (fixture!("shopify"), "--warehouse 'Main Street=0'"),
        (fixture!("ebay"), "--column 'quantity=Available quantity'"),
        (fixture!("loyverse"), "--column 'quantity=In stock [Store]'"),
        (fixture!("square"), "--column 'quantity=New Quantity Main'"),
    ] {
        let said = Shop::sqlite().import(file, &[]).await;
        assert_eq!(said.has_error("", flag).status, Some(1));
    }
}

#[tokio::test]
async fn the_row_of_an_ebay_listing_with_variations_has_no_quantity() {
    let file = "Item number,Variation details,Custom label (SKU),Available quantity\n\
        1,Colour=Red;Blue,HAT,7\n1,Colour=Red,HAT-RED,3\n1,Colour=Blue,HAT-BLUE,4\n\
        2,Colour=Blue|Size=S;M,,5\n2,Colour=Blue|Size=S,TEE-S,5\n2,Colour=Blue|Size=M,TEE-M,0\n\
        3,Size=L,CAP,2\n3,Size=L,CAP-L,2\n\
        4,Size=L,BAG-L,6\n\
        5,,PEN,1\n";
    let shop = Shop::sqlite();
    shop.apply_with(file, &flags_of("eBay")).await.is_clean();
    let right = [
        ("HAT-RED", 3),
        ("HAT-BLUE", 4),
        ("TEE-S", 5),
        ("TEE-M", 0),
        ("CAP-L", 2),
        ("BAG-L", 6),
        ("PEN", 1),
    ];
    assert_eq!(shop.levels().await, levels(&right));
}

#[tokio::test]
async fn a_magento_row_whose_status_keeps_it_off_sale_has_no_units() {
    let file = |location, row| format!("{location},sku,status,quantity\nMain Street,B,{row}\n");
    let (shop, flags) = (Shop::sqlite(), flags_of("Magento"));
    for (location, row, units) in [
        ("source_code", "0,7", 0),
        ("source_code", "1,7", 7),
        ("location", "0,7", 7),
    ] {
        let said = shop.import(file(location, row), &flags).await;
        said.is_clean().is(
            0,
            &format!("line 2: create `B` in warehouse 0 with {units}"),
        );
    }
}
