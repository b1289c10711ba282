//! Records in large requests and in lists, and records that Redis has.

use macro_rules_attribute::apply;
use stock::internals::repository::StockRepository;
use stock::internals::store::Creation;
use stock::{Change, Id, MAX_INTEGER, Operation, PageSize, Request, RequestId, StockKey};

use super::on_every_database;
use crate::support::backends::{Backend, sim_locks};
use crate::support::records::{self, lock};

/// A request with the maximum number of records is carried out once and completely, in any order of
/// records.
async fn a_request_over_a_thousand_records(backend: &Backend, repository: &dyn StockRepository) {
    let first = rand::random_range(0..MAX_INTEGER / 2);
    let many = format!(
        "INSERT INTO product_stocks (product_id, variant_id, stock, available_stock) \
         WITH RECURSIVE n(v) AS (SELECT 0 UNION ALL SELECT v + 1 FROM n WHERE v < 999) \
         SELECT 1, {first} + v, 2, 2 FROM n"
    );
    backend.run_sql(&many).await;
    let keys: Vec<_> = (0..1_000)
        .map(|number| StockKey::new(first + number * 7 % 1_000, 0).unwrap())
        .collect();
    let changes: Vec<_> = keys
        .iter()
        .map(|key| Change::new(*key, Operation::Lock, records::quantity(1)))
        .collect();
    let request = Request::batch(changes.clone()).id(RequestId::generate());
    let answer = repository.apply(request.clone()).await.unwrap();
    assert!(
        answer
            .records
            .iter()
            .map(|record| record.key)
            .eq(keys.iter().copied())
    );
    assert!(repository.apply(request).await.unwrap().replayed);
    let mut too_many = changes;
    too_many[500].quantity = records::quantity(2);
    let refused = repository
        .apply(Request::batch(too_many))
        .await
        .unwrap_err();
    assert_eq!(refused.code(), "insufficient_stock", "{refused:?}");
    let range = format!("variant_id BETWEEN {first} AND {}", first + 999);
    let right = format!(
        "SELECT COUNT(*) FROM product_stocks WHERE {range} AND locked_stock = 1 AND version = 1"
    );
    let logged = format!("SELECT COUNT(DISTINCT variant_id) FROM product_stock_logs WHERE {range}");
    assert_eq!(
        (
            backend.run_sql(&right).await,
            backend.run_sql(&logged).await
        ),
        (vec![Some(1_000)], vec![Some(1_000)])
    );
    for key in keys.iter().step_by(50) {
        assert_eq!(
            records::reconciled_audit(backend.store.as_ref(), *key)
                .await
                .log
                .entries,
            1
        );
    }
}

#[apply(on_every_database)]
async fn a_request_for_a_thousand_records_is_applied_atomically_and_only_once(backend: &Backend) {
    for repository in [backend.row_lock(), backend.redlocked(&sim_locks())] {
        a_request_over_a_thousand_records(backend, repository.as_ref()).await;
    }
}

/// Only the resident repository can change a resident record.
#[apply(on_every_database)]
async fn the_row_lock_repository_rejects_changes_to_records_resident_in_redis(backend: &Backend) {
    let repository = backend.row_lock();
    let (key, other) = (
        records::make(repository.as_ref(), 10).await,
        records::make(repository.as_ref(), 10).await,
    );
    let sql =
        "UPDATE product_stocks SET resident_epoch = 1, resident_sequence = 0 WHERE variant_id = ";
    backend.run_sql(&format!("{sql}{}", key.variant_id)).await;
    for changes in [vec![lock(key, 1)], vec![lock(other, 1), lock(key, 1)]] {
        let error = repository.apply(Request::batch(changes)).await.unwrap_err();
        assert_eq!(error.code(), "resident", "{error:?}");
    }
    for key in [key, other] {
        assert_eq!(
            records::reconciled_audit(backend.store.as_ref(), key)
                .await
                .record
                .version,
            0
        );
    }
}

/// Records by variant, by product, and by variants in a warehouse, page by page.
#[apply(on_every_database)]
async fn records_are_listed_page_by_page(backend: &Backend) {
    use stock::{Inventory, Selection};

    let (repository, product) = (backend.row_lock(), Id::new(5).unwrap());
    let mut made = Vec::new();
    for (variant, warehouse) in [(1, 0), (1, 1), (2, 0), (3, 0)] {
        let key = StockKey::new(variant, warehouse).unwrap();
        let creation = repository
            .create(product, key, records::quantity(1))
            .await
            .unwrap();
        let (Creation::Created(record) | Creation::Existing(record)) = creation;
        made.push(record);
    }
    let inventory = Inventory::builder(&backend.url).open().await.unwrap();
    for (selection, expected) in [
        (Selection::variant(1), vec![made[0], made[1]]),
        (Selection::product(5), made.clone()),
        (Selection::variants([3, 2, 9, 2]), vec![made[2], made[3]]),
        (Selection::product(6), vec![]),
    ] {
        let (mut found, mut after) = (Vec::new(), None);
        loop {
            let page = inventory
                .list(&selection, after, PageSize::clamped(1))
                .await
                .unwrap();
            found.extend(page.items.iter().map(|record| record.item));
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        assert_eq!(found, expected, "{selection:?}");
    }
    let keys: Vec<_> = made.iter().map(|record| record.key).collect();
    let rows = backend.store.read_many(&keys).await.unwrap();
    assert_eq!(rows.iter().map(|row| row.record).collect::<Vec<_>>(), made);
}
