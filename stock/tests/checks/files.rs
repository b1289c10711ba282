//! Checks of `stock import` and `stock export` that hold on every database.

use std::collections::BTreeSet;
use std::time::Duration;

use proptest::strategy::{Strategy as _, Union, ValueTree as _};
use proptest::string::string_regex;
use proptest::test_runner::TestRunner;
use serde_json::json;
use stock::Sku;

use crate::support::files::{Shop, counted, levels};

/// Exports, sells and ships, and imports counts. `lag` is how long a message to the cache may take.
pub(crate) async fn a_stock_take_during_a_sale(shop: &Shop, lag: Duration) {
    let skus = ["SHIPPED", "ALIKE", "ORDERED", "SHORT", "IDLE", "SKIPPED"];
    let rows = skus
        .iter()
        .zip(1..)
        .map(|(sku, variant)| format!("{sku},{variant},10\n"));
    let file = format!("sku,variant_id,stock\n{}", rows.collect::<String>());
    shop.apply(file)
        .await
        .is(0, "6 created, 0 reset, 0 unchanged");
    let program = shop.serve().await;
    let client = &program.client;
    let export = shop.export().await;

    let shipment = ["lock", "reserve", "deduct"];
    for (variant, steps) in [(1, 3), (2, 3), (3, 1), (4, 2), (6, 3)] {
        for operation in &shipment[..steps] {
            let body = json!({"quantity": 2, "order_id": "42"});
            client.change(variant, operation, body).await.ok();
        }
    }
    let shown = async || {
        let mut shown = Vec::new();
        for variant in 1..=6 {
            let record = client.get(&format!("/v1/stocks/{variant}/0")).await.ok();
            shown.push(["stock", "available_stock"].map(|level| record[level].as_u64().unwrap()));
        }
        shown
    };
    assert_eq!(shown().await[4], [10, 10], "the cache has the old level");

    let counts = [
        ("SHIPPED", 10),
        ("ALIKE", 8),
        ("ORDERED", 7),
        ("SHORT", 1),
        ("IDLE", 12),
    ];
    let said = shop.apply(counted(&export, &counts)).await;
    said.is(
        3,
        "0 created, 2 reset, 0 unchanged, 1 without a quantity, 3 refused",
    )
    .has_error(
        "refused: line 2, column `stock`, value `10`: `SHIPPED`",
        "a stock of 8",
    )
    .has_error(
        "refused: line 3, column `stock`, value `10`: `ALIKE`",
        "a stock of 8",
    )
    .has_error(
        "refused: line 5, column `counted`, value `1`: `SHORT`",
        "2 reserved",
    );
    let right = [[8, 8], [8, 8], [7, 5], [10, 8], [12, 12], [8, 8]];
    if !lag.is_zero() {
        testkit::eventually_within(lag, async || shown().await == right).await;
    }
    assert_eq!(shown().await, right);
}

/// Imports the same list and new ones, while units are shipped and written off.
pub(crate) async fn only_a_repeated_list_is_doubted(shop: &Shop) {
    let list = "sku,stock\nMUG,5\nPEN,5\n";
    shop.apply(list).await.is_clean();
    shop.apply(list).await.is_clean();
    let inventory = shop.inventory().await;
    inventory.remove("MUG", 1).await.unwrap();
    inventory.close().await;

    // No list of other items or another warehouse, count or delivery makes the list a new one.
    shop.apply("sku,stock\nCAP,5\n").await.is_clean();
    shop.apply_with(list, &["--warehouse=1"]).await.is_clean();
    shop.apply("sku,stock,counted\nPEN,5,4\n").await.is_clean();
    shop.apply_with("sku,qty\nPEN,1\n", &["--add=7"])
        .await
        .is_clean();
    let saved_again = "date;stock;sku\nMonday;5;PEN\nMonday;5.0;MUG\n";
    let said = shop.stops_at(saved_again, &[]).await;
    said.has_error(
        "invalid: line 3, column `sku`, value `MUG`",
        "--accept again",
    )
    .has_messages(1);
    shop.apply_with(list, &["--create-only"]).await.is_clean();

    shop.ship("1", &[("MUG", 1), ("PEN", 1)]).await;
    shop.apply("sku,stock\nMUG,5\nPEN,4\n").await.is_clean();
    assert_eq!(shop.levels().await[&("MUG".to_owned(), 0)], 5);
}

/// Exports SKUs of all kinds from one empty shop, and imports them into another.
pub(crate) async fn any_skus_survive(from: &Shop, to: &Shop) {
    let patterns = [
        r"\PC{1,30}",
        r#"[=+@'",;| aE019.\-\\\u{FEFF}\u{200B}\u{FFFD}\u{2028}＝]{1,6}"#,
        r#"'{0,2}(Total|#N/A|1\.2E\+5|007|="7"|sku|not stocked|sep=;)"#,
    ];
    let sku = Union::new(patterns.map(|pattern| string_regex(pattern).unwrap()));
    let mut seeded = TestRunner::deterministic();
    let mut skus = BTreeSet::new();
    while skus.len() < 1_200 {
        let text = sku.new_tree(&mut seeded).unwrap().current();
        skus.extend(Some(text).filter(|text| Sku::new(text).is_ok()));
    }
    let records: Vec<_> = skus.iter().map(String::as_str).zip(0..).collect();
    let inventory = from.inventory().await;
    for records in records.chunks(1_000) {
        inventory.create_all(records.iter().copied()).await.unwrap();
    }
    inventory.close().await;

    let export = from.export().await;
    for line in export.lines() {
        let cell = line.trim_prefix('"');
        assert!(!cell.starts_with(['=', '+', '-', '@']), "{line}");
    }
    to.apply(&export)
        .await
        .is(0, "1200 created, 0 reset, 0 unchanged");
    assert_eq!(to.levels().await, levels(&records));
    let sorted = |text: &str| text.lines().map(str::to_owned).collect::<BTreeSet<_>>();
    assert_eq!(sorted(&to.export().await), sorted(&export));
}
