//! Renaming a SKU, and listing records by their SKUs.

use futures_util::future::join_all;
use macro_rules_attribute::apply;
use stock::{Code, Inventory, NewRecord, PageSize, RecordName, Selection};

use super::on_every_database;
use crate::support::backends::Backend;
use crate::support::inventory::open;

/// The SKU and the warehouse of each record, from all pages.
async fn listed(inventory: &Inventory, selection: Selection, size: u32) -> Vec<String> {
    let mut found = Vec::new();
    let mut cursor = None;
    loop {
        let page = inventory.list(&selection, cursor, PageSize::clamped(size));
        let page = page.await.unwrap();
        assert!(page.next.is_none() || page.items.len() == size as usize);
        for record in page.items {
            let warehouse = record.item.key.warehouse_id;
            found.push(format!("{}/{warehouse}", record.sku.unwrap()));
        }
        cursor = page.next;
        if cursor.is_none() {
            return found;
        }
    }
}

fn in_warehouse(sku: &str, warehouse_id: u64) -> NewRecord {
    NewRecord::new(RecordName::sku(sku).warehouse(warehouse_id), 5)
}

#[apply(on_every_database)]
async fn after_a_rename_the_old_sku_still_resolves_to_its_variant(backend: &Backend) {
    let inventory = open(backend).await;
    let key = inventory.create("OLD", 5).await.unwrap().key;
    inventory.create("OTHER", 1).await.unwrap();
    let shown = async || {
        let skus = inventory.skus_of(&[key.variant_id]).await.unwrap();
        skus[&key.variant_id].to_string()
    };
    assert_eq!(shown().await, "OLD");
    let new = r#"NEW "1/2\ü"#;
    assert_eq!(
        inventory.rename_sku("OLD", new).await.unwrap().as_str(),
        new
    );
    assert_eq!(shown().await, new);

    let other = open(backend).await;
    for sku in ["OLD", new] {
        assert_eq!(other.key(sku).await.unwrap(), key);
        let found = listed(&other, Selection::sku(sku), 9).await;
        assert_eq!(found, [format!("{new}/0")]);
    }
    let created = other.create_all([in_warehouse("OLD", 3)]).await.unwrap();
    assert_eq!(created[0].record.key.variant_id, key.variant_id);
    assert_eq!(created[0].sku.as_ref().unwrap().as_str(), new);
    let taken = other
        .create_all([NewRecord::new("OLD", 1).variant(7)])
        .await;
    assert_eq!(taken.unwrap_err().code(), Code::AlreadyExists);

    for (from, to, outcome) in [
        ("OLD", new, Ok(new)),
        (new, new, Ok(new)),
        ("OLD", "THIRD", Err(Code::InvalidRequest)),
        ("OTHER", "OLD", Err(Code::AlreadyExists)),
        ("OTHER", new, Err(Code::AlreadyExists)),
        ("UNKNOWN", "THIRD", Err(Code::NotFound)),
        (new, " ", Err(Code::InvalidRequest)),
        (new, "THIRD", Ok("THIRD")),
        ("OLD", new, Ok("THIRD")),
        ("THIRD", "OLD", Ok("OLD")),
        ("OLD", "old", Ok("old")),
    ] {
        let renamed = inventory.rename_sku(from, to).await;
        let renamed = renamed.as_ref().map(|sku| sku.as_str());
        assert_eq!(renamed.map_err(|it| it.code()), outcome, "{from} to {to}");
    }
    assert_eq!(shown().await, "old");
}

#[apply(on_every_database)]
async fn only_one_of_several_conflicting_concurrent_sku_renames_succeeds(backend: &Backend) {
    let inventories = [open(backend).await, open(backend).await];
    let skus = ["A", "B", "C", "D"];
    inventories[0]
        .create_all(skus.map(|sku| (sku, 1)))
        .await
        .unwrap();
    inventories[0].create("ONE", 1).await.unwrap();
    let racers = || skus.into_iter().zip(inventories.iter().cycle());

    let to_one_sku = racers().map(|(sku, inventory)| inventory.rename_sku(sku, "WANTED"));
    let errors = join_all(to_one_sku)
        .await
        .into_iter()
        .filter_map(Result::err);
    let codes: Vec<_> = errors.map(|error| error.code()).collect();
    assert_eq!(codes, [Code::AlreadyExists; 3]);

    let of_one_sku = racers().map(|(sku, inventory)| async move {
        inventory.rename_sku("ONE", &format!("ONE-{sku}")).await
    });
    let errors = join_all(of_one_sku)
        .await
        .into_iter()
        .filter_map(Result::err);
    let codes: Vec<_> = errors.map(|error| error.code()).collect();
    assert_eq!(codes, [Code::InvalidRequest; 3]);
    let former = "SELECT COUNT(*) FROM stock_former_skus";
    assert_eq!(backend.run_sql(former).await, [Some(2)]);
}

#[apply(on_every_database)]
async fn records_are_listed_by_several_skus_and_by_a_prefix(backend: &Backend) {
    let inventory = open(backend).await;
    let skus = [
        "TEF", "TEE-M", "tee", "TEE", "TEE 2", "TEE👕", "TE", "T%", "T_", r"T\", r"T\%", "TED",
    ];
    let mut records = Vec::from(skus.map(|sku| in_warehouse(sku, 4)));
    records.extend([in_warehouse("TEE-M", 9), in_warehouse("TEE-M", 0)]);
    inventory.create_all(records).await.unwrap();

    let tees = [
        "TEE/4",
        "TEE 2/4",
        "TEE-M/0",
        "TEE-M/4",
        "TEE-M/9",
        "TEE👕/4",
    ];
    for size in [1, 2, 100] {
        let prefix = |text: &str| listed(&inventory, Selection::sku_prefix(text), size);
        assert_eq!(prefix("TEE").await, tees);
        assert_eq!(prefix("TEE ").await, ["TEE 2/4"]);
        assert_eq!(prefix("T%").await, ["T%/4"]);
        assert_eq!(prefix("T_").await, ["T_/4"]);
        assert_eq!(prefix(r"T\").await, [r"T\/4", r"T\%/4"]);
        assert!(prefix("X").await.is_empty());
        let narrowed = Selection::sku_prefix("TEE").warehouse(4);
        let right = ["TEE/4", "TEE 2/4", "TEE-M/4", "TEE👕/4"];
        assert_eq!(listed(&inventory, narrowed, size).await, right);

        let several = Selection::skus(["TEE-M", "UNKNOWN", "TEF", "TEF"]);
        let right = ["TEF/4", "TEE-M/0", "TEE-M/4", "TEE-M/9"];
        assert_eq!(listed(&inventory, several.clone(), size).await, right);
        let narrowed = several.warehouse(9);
        assert_eq!(listed(&inventory, narrowed, size).await, ["TEE-M/9"]);
    }
}

#[apply(on_every_database)]
async fn a_sku_prefix_search_in_one_warehouse_skips_the_skus_of_other_warehouses(
    backend: &Backend,
) {
    let inventory = open(backend).await;
    let record = |number: u64| {
        let warehouse = u64::from([5, 1_001, 1_002, 1_099].contains(&number));
        in_warehouse(&format!("S{number:04}"), warehouse)
    };
    inventory.create_all((0..1_000).map(record)).await.unwrap();
    inventory
        .create_all((1_000..1_100).map(record))
        .await
        .unwrap();
    let selection = Selection::sku_prefix("S").warehouse(1);
    let right = ["S0005/1", "S1001/1", "S1002/1", "S1099/1"];
    assert_eq!(listed(&inventory, selection, 100).await, right);
}
