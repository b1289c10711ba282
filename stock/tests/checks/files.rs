//! Checks of `stock import` and `stock export` that hold on every database.

use std::collections::BTreeSet;
use std::time::Duration;

use proptest::strategy::{Strategy as _, Union, ValueTree as _};
use proptest::string::string_regex;
use proptest::test_runner::TestRunner;
use serde_json::json;
use stock::domain::sku::Sku;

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
        1,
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

/// Imports a sheet, ships and writes off some of its units, and imports it again with another row.
pub(crate) async fn an_old_sheet_does_not_raise_shipped_records_silently(shop: &Shop) {
    let sheet = "sku,stock\nPOSTER,1\nMUG,5\nPEN,5\nCAP,5\n";
    shop.apply(sheet).await.is_clean();
    shop.ship("1", &[("POSTER", 1), ("MUG", 1), ("PEN", 1)])
        .await;
    let inventory = shop.inventory().await;
    inventory.remove("MUG", 1).await.unwrap();
    inventory.close().await;
    shop.apply("sku,stock\nPEN,3\nCAP,2\n").await.is_clean();

    let sheet = format!("{sheet}NEW,7\n");
    let said = shop.import(&sheet, &[]).await;
    said.is(0, "1 to create, 4 to reset, 0 unchanged")
        .has_error(
            "warning: line 2",
            "`POSTER` in warehouse 0 from 0, and units were shipped",
        )
        .has_error("warning: line 3", "--create-only")
        .has_messages(2);
    let said = shop.apply_with(&sheet, &["--create-only"]).await;
    said.is(0, "1 created, 0 reset, 0 unchanged, 4 left alone")
        .is_clean();
    let right = [
        ("POSTER", 0),
        ("MUG", 3),
        ("PEN", 3),
        ("CAP", 2),
        ("NEW", 7),
    ];
    assert_eq!(shop.levels().await, levels(&right));
    shop.apply("sku,stock,counted\nPOSTER,0,4\n")
        .await
        .is_clean();
    shop.apply(&sheet)
        .await
        .has_error("warning: line 3", "`MUG`")
        .has_messages(1);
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
        let cell = line.strip_prefix('"').unwrap_or(line);
        assert!(!cell.starts_with(['=', '+', '-', '@']), "{line}");
    }
    to.apply(&export)
        .await
        .is(0, "1200 created, 0 reset, 0 unchanged");
    assert_eq!(to.levels().await, levels(&records));
    let sorted = |text: &str| text.lines().map(str::to_owned).collect::<BTreeSet<_>>();
    assert_eq!(sorted(&to.export().await), sorted(&export));
}
