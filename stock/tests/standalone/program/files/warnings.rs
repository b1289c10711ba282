//! Many warnings of one kind share a message, although each names its own record.

use crate::support::files::Shop;

/// The fewest warnings that share a message.
const ROWS: usize = 21;

/// A file with this row for each article. `#` stands for its number.
fn file(header: &str, row: &str) -> String {
    let rows = (1..=ROWS).map(|number| row.replace('#', &number.to_string()) + "\n");
    format!("{header}\n{}", String::from_iter(rows))
}

#[tokio::test]
async fn each_kind_of_import_warning_is_printed_once_with_its_number_of_rows() {
    let shop = Shop::sqlite();
    let catalog = file("sku,product_id,stock", "Tee-#,#,10");
    shop.apply(catalog).await.is_clean();
    let skus = Vec::from_iter((1..=ROWS).map(|number| format!("Tee-{number}")));
    let lines = Vec::from_iter(skus.iter().map(|sku| (sku.as_str(), 2)));
    shop.ship("shipped", &lines).await;
    let inventory = shop.inventory().await;
    inventory.order("open").lock(lines).await.unwrap();
    inventory.close().await;

    for (header, row, flags, cause) in [
        ("sku,stock", "TEE-#,1", "", "differs from `Tee-1`"),
        ("sku,counted", "Cap-#,1", "", "the count creates"),
        ("sku,stock", "Tee-#,10", "", "units were shipped"),
        (
            "sku,stock",
            "Tee-#,1",
            "--below-committed=zero",
            "orders hold more",
        ),
        (
            "sku,free",
            "Tee-#,6",
            "--column=available=free",
            "only available units",
        ),
        (
            "sku,shelf,stock",
            "Tee-#,a,8\nTee-#,b,8",
            "",
            "counts only once",
        ),
        (
            "sku,warehouse,product_id,stock",
            "Tee-#,1,99,1",
            "",
            "in another warehouse",
        ),
    ] {
        let flags = Vec::from_iter(flags.split_whitespace());
        let said = shop.import(file(header, row), &flags).await;
        said.has_error("warning: line", cause)
            .has_error("warning: line", &format!("({ROWS} rows: lines "))
            .has_messages(1);
    }
}

#[tokio::test]
async fn an_import_warns_about_an_unmapped_column_with_several_warehouses() {
    for header in ["Warehouse Name", "Location Name"] {
        let shop = Shop::sqlite();
        let file = |second| format!("sku,{header},stock\nA,Main,1\nB,{second},2\n");
        shop.import(file("main"), &[]).await.is_clean();
        let ignored = shop
            .import(file("Depot"), &["--column", "warehouse="])
            .await;
        ignored.is_clean();
        let flag = format!("--column 'warehouse={header}'");
        shop.apply(file("Depot"))
            .await
            .is(0, "2 created, 0 reset, 0 unchanged")
            .has_error(&format!("warning: the column `{header}`"), &flag);
    }
}
