//! Many problems of one kind share a message, although each names its own record.

use std::assert_matches;

use crate::support::files::Shop;

/// The fewest problems that share a message.
const ROWS: usize = 21;

/// A file with this row for each article. `#` stands for its number.
fn file(header: &str, row: &str) -> String {
    let rows = (1..=ROWS).map(|number| row.replace('#', &number.to_string()) + "\n");
    format!("{header}\n{}", String::from_iter(rows))
}

#[tokio::test]
async fn each_kind_of_import_problem_is_printed_once_with_its_number_of_rows() {
    let shop = Shop::sqlite();
    let catalog = file("sku,product_id,stock", "Tee-#,#,10");
    shop.apply(catalog).await.is_clean();
    let skus = Vec::from_iter((1..=ROWS).map(|number| format!("Tee-{number}")));
    let lines = Vec::from_iter(skus.iter().map(|sku| (sku.as_str(), 2)));
    let inventory = shop.inventory().await;
    inventory.order("open").lock(lines).await.unwrap();
    inventory.close().await;

    for (header, row, flags, cause) in [
        ("sku,stock", "TEE-#,1", "", "differs from `Tee-1`"),
        ("sku,stock", "Tee-#,8\nTee-#,9", "", "with different values"),
        (
            "sku,product_id,stock",
            "Tee-#,99,8",
            "",
            "belongs to product",
        ),
        (
            "sku,variant_id,stock",
            "Tee-#,#,8",
            "",
            "belongs to variant",
        ),
        ("sku,stock,damaged", "Tee-#,9,1", "", "--accept held-back"),
        (
            "sku,stock",
            "Tee-#,1",
            "--below-committed=zero",
            "orders hold more",
        ),
        (
            "sku,shelf,stock",
            "Tee-#,a,8\nTee-#,b,8",
            "",
            "--repeats agree",
        ),
        (
            "sku,stock",
            "Tee-#,8\nTee-#,x",
            "",
            "may be about the same record",
        ),
    ] {
        let flags = Vec::from_iter(flags.split_whitespace());
        let said = shop.import(file(header, row), &flags).await;
        let messages = Vec::from_iter(said.errors.lines().filter(|line| line.contains(cause)));
        assert_matches!(messages[..], [only] if only.contains(" rows: lines "), "{said:#?}");
    }
}
