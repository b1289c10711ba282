//! Records by SKU through the front door: creating, finding and listing them.

use std::collections::HashSet;

use futures_util::future::join_all;
use macro_rules_attribute::apply;
use stock::{
    Change, Error, Inventory, NewRecord, Operation, OrderId, PageSize, RecordName, Request,
    Selection,
};

use super::on_every_database;
use crate::checks::inventory::{a_refusal_names_its_line, the_largest_ids_stay_exact};
use crate::support::backends::{Backend, sim_locks};
use crate::support::inventory::open;
use crate::support::records::{lock, quantity, reconciled_audit};

#[apply(on_every_database)]
async fn with_row_locks_large_ids_stay_exact_and_errors_name_the_rejected_line(backend: &Backend) {
    let inventory = open(backend).await;
    the_largest_ids_stay_exact(&inventory).await;
    a_refusal_names_its_line(&inventory).await;
}

#[apply(on_every_database)]
async fn with_leases_large_ids_stay_exact_and_errors_name_the_rejected_line(backend: &Backend) {
    let builder = Inventory::builder(&backend.url).locks(sim_locks());
    let inventory = builder.open().await.unwrap();
    the_largest_ids_stay_exact(&inventory).await;
    a_refusal_names_its_line(&inventory).await;
}

#[apply(on_every_database)]
async fn skus_are_compared_byte_by_byte(backend: &Backend) {
    let (longest, widest) = ("x".repeat(128), "👕".repeat(32));
    let skus = [
        "tee",
        "TEE",
        "tée",
        "te\u{301}e",
        "7",
        "007",
        "7.0",
        "null",
        "a b",
        "a  b",
        "ß",
        "ss",
        "👕",
        "👖",
        "%",
        "_",
        r#"'"\"#,
        r"\u0041",
        "A",
        "?",
        "[1]",
        &longest,
        &widest,
    ];
    let records = skus.into_iter().zip(1_u64..);
    open(backend)
        .await
        .create_all(records.clone())
        .await
        .unwrap();

    let other = open(backend).await;
    for (sku, stock) in records {
        assert_eq!(other.get(sku).await.unwrap().available(), stock, "{sku}");
    }
    let all = Selection::all();
    let listed = other.list(&all, None, PageSize::default());
    let listed = listed.await.unwrap().items.into_iter();
    let listed: Vec<_> = listed.map(|found| found.sku.unwrap().to_string()).collect();
    assert_eq!(listed, skus);
    assert_eq!(other.get("Tee").await.unwrap_err().code(), "not_found");
}

#[apply(on_every_database)]
async fn bulk_creation_of_up_to_a_thousand_records_is_idempotent(backend: &Backend) {
    let inventory = open(backend).await;
    let records = |count: u64| (0..count).map(|number| (format!("SKU-{number}"), number));
    let first = inventory.create_all(records(1_000)).await.unwrap();
    for (created, stock) in first.iter().zip(0..) {
        let record = created.record;
        assert!(created.is_new && record.available() == stock, "{created:?}");
        assert_eq!(record.key.variant_id.to_string().len(), 11);
        assert_eq!(record.product_id, record.key.variant_id);
    }
    let key = first[999].record.key;
    assert_eq!(
        reconciled_audit(&backend.store, key).await.log.next_version,
        1
    );

    let delivery = Change::new(key, Operation::Add, quantity(1));
    inventory.apply(Request::one(delivery)).await.unwrap();
    let again = inventory.create_all(records(1_000)).await.unwrap();
    assert!(again.iter().all(|created| !created.is_new));
    assert_eq!(
        (again[999].record.key, again[999].record.available()),
        (key, 1_000)
    );
    for count in [0, 1_001] {
        let error = inventory.create_all(records(count)).await.unwrap_err();
        assert_eq!(error.code(), "invalid_request");
    }
}

#[apply(on_every_database)]
async fn bulk_creation_with_one_rejected_line_creates_no_record(backend: &Backend) {
    let inventory = open(backend).await;
    let known = NewRecord::new("KNOWN", 5).variant(1).product(7);
    inventory.create_all([known.clone()]).await.unwrap();
    for (refused, code) in [
        (NewRecord::new("KNOWN", 6), "already_exists"),
        (known.clone().product(8), "already_exists"),
        (known.variant(2), "already_exists"),
        (
            NewRecord::new("SECOND-NAME", 5).variant(1),
            "already_exists",
        ),
        (NewRecord::new("NEW", 2), "invalid_request"),
        (NewRecord::new("PADDED ", 1), "invalid_request"),
        (
            NewRecord::new("HUGE", 1).variant(1 << 63),
            "invalid_request",
        ),
        (NewRecord::new("MANY", 1 << 53), "invalid_quantity"),
    ] {
        let created = inventory.create_all([NewRecord::new("NEW", 1), refused]);
        let error = created.await.unwrap_err();
        assert_eq!(
            (error.code().name(), error.line()),
            (code, Some(2)),
            "{error}"
        );
    }
    for table in ["stock_skus", "product_stocks", "product_stock_logs"] {
        let count = format!("SELECT COUNT(*) FROM {table}");
        assert_eq!(backend.run_sql(&count).await, [Some(1)], "{table}");
    }
}

#[apply(on_every_database)]
async fn an_existing_variant_without_a_sku_can_be_given_one_later(backend: &Backend) {
    let (inventory, other) = (open(backend).await, open(backend).await);
    let plain = NewRecord::new(RecordName::variant(1), 5).product(7);
    let record = inventory.create_all([plain]).await.unwrap()[0].record;
    let sku_in_log = async || {
        let log = other.log(record.key, None, PageSize::default());
        log.await.unwrap().items.remove(0).sku
    };
    assert_eq!(sku_in_log().await, None);
    assert_eq!(other.get("LATE").await.unwrap_err().code(), "not_found");

    let elsewhere = NewRecord::new(RecordName::sku("LATE").warehouse(3), 2);
    let lines = [
        elsewhere.clone(),
        NewRecord::new("LATE", 5).variant(1),
        elsewhere,
    ];
    let created = inventory.create_all(lines).await.unwrap();
    assert_eq!((created[1].record, created[1].is_new), (record, false));
    assert_eq!(created[0].record.key.variant_id.get(), 1);
    assert_eq!(created[0], created[2]);
    assert_eq!(other.get("LATE").await.unwrap(), record);
    assert_eq!(sku_in_log().await.unwrap().as_str(), "LATE");
}

#[apply(on_every_database)]
async fn concurrent_creations_of_the_same_sku_create_only_one_variant(backend: &Backend) {
    let inventories = [open(backend).await, open(backend).await];
    let create = async |creator: usize| {
        let mut skus: Vec<_> = (creator..creator + 20)
            .map(|n| format!("SKU-{n}"))
            .collect();
        skus.rotate_left(3 * creator);
        let records = skus.into_iter().map(|sku| (sku, 5));
        inventories[creator % 2].create_all(records).await
    };
    let answers: Result<Vec<_>, Error> = join_all((0..6).map(create)).await.into_iter().collect();
    let created = answers.unwrap().concat();
    let bindings = created
        .iter()
        .map(|created| (&created.sku, created.record.key));
    assert_eq!(bindings.collect::<HashSet<_>>().len(), 25);
    assert_eq!(created.iter().filter(|created| created.is_new).count(), 25);
    let count = backend.run_sql("SELECT COUNT(*) FROM product_stocks");
    assert_eq!(count.await, [Some(25)]);
}

#[apply(on_every_database)]
async fn the_warehouse_filter_applies_to_every_kind_of_record_list(backend: &Backend) {
    let inventory = open(backend).await;
    let record = |sku: &str, variant, warehouse, stock| {
        let name = RecordName::sku(sku).warehouse(warehouse);
        NewRecord::new(name, stock).variant(variant).product(7)
    };
    let records = [
        record("A", 1, 0, 1),
        record("A", 1, 3, 2),
        record("B", 2, 0, 3),
        record("B", 2, 3, 4),
    ];
    inventory.create_all(records).await.unwrap();
    for (selection, everywhere, narrowed) in [
        (Selection::all(), vec![1, 2, 3, 4], vec![2, 4]),
        (Selection::available_below(4), vec![1, 2, 3], vec![2]),
        (Selection::sku("B"), vec![3, 4], vec![4]),
        (Selection::sku("C"), vec![], vec![]),
        (Selection::variant(1), vec![1, 2], vec![2]),
        (Selection::variants([2, 1, 2]), vec![1, 3], vec![2, 4]),
        (Selection::product(7), vec![1, 2, 3, 4], vec![2, 4]),
    ] {
        assert_eq!(
            stocks(&inventory, &selection).await,
            everywhere,
            "{selection:?}"
        );
        assert_eq!(stocks(&inventory, &selection.warehouse(3)).await, narrowed);
    }
}

/// The stock of each listed record, read in pages of one.
async fn stocks(inventory: &Inventory, selection: &Selection) -> Vec<u64> {
    let (mut stocks, mut cursor) = (Vec::new(), None);
    loop {
        let page = inventory.list(selection, cursor, PageSize::clamped(1));
        let page = page.await.unwrap();
        stocks.extend(page.items.iter().map(|found| found.item.available()));
        cursor = page.next;
        if cursor.is_none() {
            return stocks;
        }
    }
}

#[apply(on_every_database)]
async fn listing_the_open_holds_of_a_record_leaves_out_closed_ones(backend: &Backend) {
    let inventory = open(backend).await;
    let key = inventory.create("TEE", 10).await.unwrap().key;
    let order = |id| OrderId::new(id).unwrap();
    let mut changes = ["a", "b", "c"]
        .map(|id| lock(key, 1).order(order(id)))
        .to_vec();
    changes.push(Change::new(key, Operation::Unlock, quantity(1)).order(order("b")));
    for change in changes {
        inventory.apply(Request::one(change)).await.unwrap();
    }
    let size = PageSize::clamped(1);
    let first = inventory.open_holds("TEE", None, size).await.unwrap();
    let last = inventory.open_holds("TEE", first.next, size).await.unwrap();
    let orders = [&first, &last].map(|page| page.items[0].item.order_id.as_str());
    assert_eq!((orders, last.next), (["c", "a"], None));
    for (warehouse, count) in [(None, 1), (Some(0), 1), (Some(1), 0)] {
        let holds = inventory.order_holds("b", warehouse, None, size);
        assert_eq!(holds.await.unwrap().items.len(), count);
    }
}
