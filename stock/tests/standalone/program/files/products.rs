//! Which rows change the product of a variant.

use crate::support::files::Shop;

/// The product of each record, oldest first.
async fn products(shop: &Shop) -> Vec<u64> {
    let product = |row: &str| row.split(',').nth(3).unwrap().parse().unwrap();
    shop.export().await.lines().skip(1).map(product).collect()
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
