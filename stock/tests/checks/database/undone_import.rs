//! The manual's query that undoes a wrong import.

use macro_rules_attribute::apply;
use testkit::documents::Document;

use super::on_every_database;
use crate::support::backends::Backend;
use crate::support::files::{Shop, levels};

const COLUMNS: [&str; 4] = ["variant_id", "warehouse_id", "expected", "counted"];

/// Returns the query's result as CSV, for the imports since 2020.
async fn undoing_file(backend: &Backend) -> String {
    let manual = Document::read("stock/docs/files.md");
    let query = &manual.in_language("sql").next().unwrap().text;
    let query = query.replace("'2027-", "'2020-").replace(';', "");
    let mut columns = Vec::new();
    for name in COLUMNS {
        let column = format!("SELECT {name} FROM ({query}) AS file ORDER BY variant_id");
        columns.push(backend.run_sql(&column).await);
    }
    let mut lines = vec![COLUMNS.join(",")];
    for row in 0..columns[0].len() {
        let cells = columns.iter().map(|cells| cells[row].unwrap().to_string());
        lines.push(Vec::from_iter(cells).join(","));
    }
    lines.join("\n")
}

#[apply(on_every_database)]
async fn the_documented_query_undoes_a_wrong_import_and_keeps_later_changes(backend: &Backend) {
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    shop.apply("sku,stock\nA,1\nB,10\nC,10").await.is_clean();
    shop.apply("sku,stock\nA,10").await.is_clean();
    for table in ["product_stocks", "product_stock_logs"] {
        let earlier = format!("UPDATE {table} SET created_at = '2019-12-31 00:00:00'");
        backend.run_sql(&earlier).await;
    }

    // The wrong file empties C and creates D. The right file has already followed for A and D.
    let wrong = "sku,stock\nA,100\nB,100\nD,100";
    shop.apply_with(wrong, &["--absent", "zero"]).await;
    shop.ship("1", &[("A", 3), ("B", 3)]).await;
    shop.apply_with("sku,qty\nB,5", &["--add", "note-1"]).await;
    shop.apply("sku,stock\nA,10\nD,10").await;
    let damaged = [("A", 10), ("B", 102), ("C", 0), ("D", 10)];
    assert_eq!(shop.levels().await, levels(&damaged));

    // A shipment overtakes the first file, so its row is refused, and the operator starts again.
    let outdated = undoing_file(backend).await;
    shop.ship("2", &[("B", 1)]).await;
    assert_eq!(shop.apply(outdated).await.status, Some(1));
    shop.apply(undoing_file(backend).await).await.is_clean();
    let on_the_shelf = [("A", 7), ("B", 11), ("C", 10), ("D", 10)];
    assert_eq!(shop.levels().await, levels(&on_the_shelf));
}
