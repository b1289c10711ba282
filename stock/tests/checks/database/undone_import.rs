//! The manual's query that undoes a wrong import.

use macro_rules_attribute::apply;
use testkit::documents::Document;

use super::on_every_database;
use crate::support::backends::Backend;
use crate::support::files::{Shop, levels};

/// Returns the query's result for the imports since 2020, as the `mysql` client prints it.
async fn undoing_file(backend: &Backend) -> String {
    let manual = Document::read("stock/docs/files.md");
    let query = &manual.in_language("sql").next().unwrap().text;
    let query = query.replace("'2027-", "'2020-");
    let (columns, _) = query.split_once("FROM").unwrap();
    let names = columns
        .split(',')
        .map(|column| column.trim().rsplit([' ', '.']).next().unwrap());
    let mut lines = vec![Vec::from_iter(names).join("\t")];
    for row in backend.query(&query).await {
        let cells = row.iter().map(|cell| cell.as_deref().unwrap_or("NULL"));
        lines.push(Vec::from_iter(cells).join("\t"));
    }
    lines.join("\n")
}

#[apply(on_every_database)]
async fn the_documented_query_undoes_a_wrong_import_and_keeps_later_changes(backend: &Backend) {
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    shop.apply("sku,stock\nA,1\nB,10\nC,10").await.is_clean();
    shop.apply("sku,stock\nA,10").await.is_clean();
    shop.apply("sku,stock\nVASE,3").await.is_clean();
    shop.apply("variant_id,stock\n9,10").await.is_clean();
    for table in ["product_stocks", "product_stock_logs"] {
        let earlier = format!("UPDATE {table} SET created_at = '2019-12-31 00:00:00'");
        backend.run_sql(&earlier).await;
    }

    // The wrong file empties C, VASE and variant 9, and creates D. The right file has already
    // followed for A and D.
    let wrong = "sku,stock\nA,100\nB,100\nD,100";
    shop.apply_with(wrong, &["--absent=zero", "--accept=absent"])
        .await;
    shop.ship("1", &[("A", 3), ("B", 3)]).await;
    shop.apply_with("sku,qty\nB,5\nC,5", &["--add", "note-1"])
        .await;
    shop.apply("sku,stock\nA,10\nD,10").await;
    let damaged = [
        ("A", 10),
        ("B", 102),
        ("C", 5),
        ("D", 10),
        ("VASE", 0),
        ("", 0),
    ];
    assert_eq!(shop.levels().await, levels(&damaged));

    // Parcels overtake each round's file. A shortage has shown that there is no vase, so the
    // operator deletes its row.
    let mut rounds = Vec::new();
    for skus in [["A", "B"], ["B", "C"], ["C", "A"]] {
        let file = undoing_file(backend).await;
        let rows = Vec::from_iter(file.lines().filter(|row| !row.contains("VASE")));
        shop.ship(&skus.concat(), &skus.map(|sku| (sku, 1))).await;
        rounds.push(shop.apply(rows.join("\n")).await);
    }
    assert_eq!([rounds[0].status, rounds[1].status], [Some(3); 2]);
    rounds[2].is_clean();
    // Variant 9 still has no SKU.
    let on_the_shelf = [
        ("A", 5),
        ("B", 10),
        ("C", 13),
        ("D", 10),
        ("VASE", 0),
        ("", 10),
    ];
    assert_eq!(shop.levels().await, levels(&on_the_shelf));
}
