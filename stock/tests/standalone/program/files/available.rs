//! Files with a column of available units.

use crate::support::files::{Shop, levels};

/// A shop with ten mugs, of which four are paid, and five caps.
async fn shop_with_order() -> Shop {
    let shop = Shop::sqlite();
    shop.apply("sku,qty\nMUG,10\nCAP,5\n").await.is_clean();
    let inventory = shop.inventory().await;
    let order = inventory.order("42");
    order.lock([("MUG", 4)]).await.unwrap();
    order.reserve().await.unwrap();
    inventory.close().await;
    shop
}

#[tokio::test]
async fn available_units_are_doubted_as_the_stock_of_a_record_with_open_orders() {
    for (header, flag) in [
        ("Free", "--column=available=Free"),
        ("Available", "--column=quantity=Available"),
    ] {
        let shop = shop_with_order().await;
        let file = format!("sku,Physical,Reserved,{header}\nMUG,11,4,7\nCAP,3,0,3\n");
        let said = shop.stops_at(&file, &[flag]).await;
        said.has_error("invalid: line 2", "--column quantity=HEADER")
            .has_error("invalid: line 2", "--accept held-back")
            .has_messages(1);
        shop.apply_with(&file, &["--column=quantity=Physical"])
            .await
            .is_clean();
        assert_eq!(shop.levels().await, levels(&[("MUG", 11), ("CAP", 3)]));
        shop.apply_with(&file, &[flag, "--accept=held-back"])
            .await
            .is_clean();
        assert_eq!(shop.levels().await, levels(&[("MUG", 7), ("CAP", 3)]));
    }
}

#[tokio::test]
async fn available_units_are_not_doubted_if_they_do_not_replace_the_stock() {
    for (row, flag, mugs) in [
        ("MUG,6", "--add=7", 16),
        ("MUG,6", "--create-only", 10),
        ("MUG,not stocked", "--absent=keep", 10),
    ] {
        let shop = shop_with_order().await;
        let file = format!("sku,Free\n{row}\nPEN,2\n");
        shop.apply_with(file, &["--column=available=Free", flag])
            .await
            .is_clean();
        let right = [("MUG", mugs), ("CAP", 5), ("PEN", 2)];
        assert_eq!(shop.levels().await, levels(&right), "{flag}");
    }
}

#[tokio::test]
async fn fewer_available_units_than_the_quantity_are_doubted_unless_orders_here_hold_the_rest() {
    let shop = shop_with_order().await;
    for (header, row, shown) in [
        ("On hand,Quarantine,Available", "CAP,10,4,6", "6"),
        ("On hand,Quarantine,Available", "NEW,10,12,-2", "-2"),
        ("On hand,Quarantine,Available", "MUG,12,1,7", "7"),
        ("Stock,Quarantine,Available stock", "CAP,10,4,6", "6"),
        ("Stock,Counted,Sellable", "CAP,5,4,4", "4"),
    ] {
        let said = shop.stops_at(&format!("sku,{header}\n{row}\n"), &[]).await;
        let column = header.rsplit(',').next().unwrap();
        let start = format!("invalid: line 2, column `{column}`, value `{shown}`");
        said.has_error(&start, &format!("quantity={column}"));
    }
    let file = "sku,On hand,Quarantine,Available\nCAP,10,4,6\n";
    shop.apply_with(file, &["--column=quantity=Available"])
        .await
        .is_clean();
    for (file, flags) in [
        (
            "sku,On hand,Available\nMUG,12,8\nPEN,3,3\nINK,2,yes\n",
            &[][..],
        ),
        ("sku,Stock,Available,Counted\nPEN,3,3,4\n", &[]),
        ("sku,qty,Available\nINK,5,1\n", &["--add=7"]),
    ] {
        shop.apply_with(file, flags).await.is_clean();
    }
    let right = [("MUG", 12), ("CAP", 6), ("PEN", 4), ("INK", 7)];
    assert_eq!(shop.levels().await, levels(&right));
}
