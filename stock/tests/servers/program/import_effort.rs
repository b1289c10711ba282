//! How many statements an import sends, and how many rows it reads.

use crate::support::backends::Backend;
use crate::support::files::Shop;
use crate::support::traffic::TrafficMeter;

/// Adds the records `SKU-first` to `SKU-last`, with ten units each.
async fn add_records(backend: &Backend, first: u32, last: u32) {
    let numbers = format!("seq_{first}_to_{last}");
    for sql in [
        format!(
            "INSERT INTO stock_skus (sku, variant_id) SELECT CONCAT('SKU-', seq), seq FROM {numbers}"
        ),
        format!(
            "INSERT INTO product_stocks (product_id, variant_id, stock, available_stock)
            SELECT seq, seq, 10, 10 FROM {numbers}"
        ),
    ] {
        backend.run_sql(&sql).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delivery_costs_a_large_shop_no_more_statements_and_rows_than_a_small_one() {
    let backend = Backend::mariadb().await;
    let meter = TrafficMeter::start(&backend).await;
    let shop = Shop::with(&[("DATABASE_URL", &meter.url)]);
    let rows = String::from_iter((1..=10).map(|number| format!("SKU-{number},6\n")));
    let deliver = async |id: &str| {
        let flags = ["--add", id];
        let delivery = shop.apply_with(format!("sku,quantity\n{rows}"), &flags);
        let (said, traffic) = meter.during(delivery).await;
        assert!(said.is_clean().out.contains("adds 60 "), "{said:?}");
        traffic
    };
    add_records(&backend, 1, 10).await;
    let small = deliver("first").await;
    add_records(&backend, 11, 30_000).await;
    let large = deliver("second").await;
    // A slow run may open another connection, and prepare a statement again.
    assert!(
        large.statements <= small.statements + 2 && large.packets < 2 * small.packets,
        "{small:?}, {large:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_count_needs_no_more_statements_than_its_first_run() {
    let backend = Backend::mariadb().await;
    let meter = TrafficMeter::start(&backend).await;
    let shop = Shop::with(&[("DATABASE_URL", &meter.url)]);
    add_records(&backend, 1, 1_500).await;
    let rows = String::from_iter((1..=1_500).map(|number| format!("SKU-{number},9,10\n")));
    let mut statements = Vec::new();
    for summary in ["1500 reset", "1500 unchanged"] {
        let flags = ["--column", "expected=expected"];
        let count = shop.apply_with(format!("sku,quantity,expected\n{rows}"), &flags);
        let (said, traffic) = meter.during(count).await;
        assert!(said.is_clean().out.contains(summary), "{said:?}");
        statements.push(traffic.statements);
    }
    assert!(statements[1] <= statements[0], "{statements:?}");
}
