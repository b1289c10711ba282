//! Cells that are not the SKU of one article.

use serde_json::json;

use crate::support::files::Shop;

fn list<'a>(skus: impl IntoIterator<Item = &'a str>) -> String {
    let rows = skus.into_iter().map(|sku| format!("{sku}\t30\n"));
    format!("sku\tqty\n{}", rows.collect::<String>())
}

#[tokio::test]
async fn an_import_doubts_a_cell_that_holds_a_list_of_skus() {
    let lists = ["TEE-S,TEE-M,TEE-L", "1001,1002", "RED,BLUE", "TEE-S; TEE-M"];
    let skus = ["6,5Y", "SHOE-10,5", "CAP, red", "1,5x2,25"];
    let long = "TEE-S,".repeat(30);
    let file = list(lists.into_iter().chain(skus).chain([&*long]));
    let said = Shop::sqlite().import(file, &[]).await;
    said.has_error("invalid: line 2", "a list of SKUs")
        .has_error("invalid: line 2", "(4 rows: lines 2, 3 `1001,1002`, 4")
        .has_error("invalid: line 10", "a list of SKUs")
        .has_messages(2);
    let shop = Shop::sqlite();
    shop.apply_with(list(lists), &["--accept=new-skus"])
        .await
        .is_clean();
    shop.apply(list(lists)).await.is_clean();
}

#[tokio::test]
async fn an_import_doubts_a_new_sku_that_resembles_an_existing_one() {
    let pairs = [
        ("90.750", "90.75"),
        ("80.250", "80,25"),
        ("70.125", "70125"),
        ("60.5", "60.50"),
        ("12E3", "12000"),
        ("+49", "49"),
        ("1234567890123456789", "1234567890123450000"),
        ("KÄSE", "KÃ„SE"),
        ("MÜTZE", "MU\u{308}TZE"),
        ("GRÜN", "GR√úN"),
        ("ŁÓDŹ", "??D?"),
        ("TEE-M", "TEE–M"),
        ("AB1", "ＡＢ１"),
        ("MAR1", "1-Mar"),
        ("10-12", "2026-10-12"),
        ("4/5", "04. Mai"),
        ("MUG", "MUG."),
        ("HAT", "hat"),
        ("4006386333931", "4006390000000"),
        ("CAP,", "*cap"),
    ];
    let shop = Shop::sqlite();
    shop.apply(list(pairs.map(|(known, _)| known)))
        .await
        .is_clean();
    let said = shop.import(list(pairs.map(|(_, new)| new)), &[]).await;
    for (line, (known, _)) in (2..).zip(pairs) {
        said.has_error(&format!("invalid: line {line},"), &format!("`{known}`"));
    }
    let others = [
        "90.751",
        "9075",
        "12E4",
        "1234567890123456788",
        "KASE",
        "12-10",
        "MAR2",
        "MUG+",
    ];
    shop.import(list(others), &[]).await.is_clean();
}

#[tokio::test]
async fn a_renamed_article_keeps_its_record_and_its_orders() {
    let shop = Shop::sqlite();
    shop.apply(include_str!("../../../../sample.csv")).await;
    let program = shop.serve().await;
    let client = &program.client;
    let lock = json!({"request_id": "1", "lines": [{"sku": "TEE-L", "quantity": 2}]});
    let locked = client.post("/v1/orders/44/lock", lock.clone()).await.ok();
    let variant = &locked["records"][0]["variant_id"];
    let with_id = format!("sku,variant_id,qty\nTEE-RED-L,{variant},6\n");
    let said = shop.apply(&with_id).await;
    said.has_error("invalid: line 2", "to rename it, send POST /v1/skus/rename");

    let description = client.get("/openapi.json").await.ok();
    let example = &description["components"]["schemas"]["Rename"]["example"];
    for _ in 0..2 {
        let renamed = client.post("/v1/skus/rename", example.clone()).await.ok();
        assert_eq!(renamed, json!({"sku": "TEE-RED-L", "variant_id": variant}));
    }
    let taken = json!({"from": "MUG", "to": "TEE-L"});
    let refused = client.post("/v1/skus/rename", taken).await;
    refused.is_problem(409, "already_exists");
    client.post("/v1/orders/44/lock", lock).await.replayed();
    let holds = client.get("/v1/orders/44/holds").await.ok();
    assert_eq!(holds["items"][0]["sku"], "TEE-RED-L");

    for file in [&with_id, "sku,qty\nTEE-RED-L,6\n", "sku,qty\nTEE-L,6\n"] {
        let said = shop.apply(file).await;
        said.is(0, "0 created, 0 reset, 1 unchanged").is_clean();
    }
    let row = format!("\nTEE-RED-L,{variant},0,101,6,4,2,0,\n");
    assert!(shop.export().await.contains(&row));
}
