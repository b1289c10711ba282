//! Pruning of the log and of closed holds.

use std::time::Duration;

use macro_rules_attribute::apply;
use stock::internals::domain::UnitOfWork;
use stock::internals::store::PruningPage;
use stock::internals::store::{self};
use stock::{Change, Operation, OrderId, PageSize, Request, RequestId, StockKey};

use super::on_every_database;
use crate::support::backends::Backend;
use crate::support::files::Shop;
use crate::support::records::{self, fresh_order, lock, make, quantity, reconciled_audit};

/// Closed holds are removed page by page. Open ones stay, also if an order has opened its hold
/// again.
#[apply(on_every_database)]
async fn pruning_removes_closed_holds_and_keeps_open_ones(backend: &Backend) {
    let repository = backend.row_lock();
    let key = make(repository.as_ref(), 100).await;
    let change =
        |operation, order: &OrderId| Change::new(key, operation, quantity(2)).order(order.clone());
    let orders: Vec<_> = (0..5).map(|_| fresh_order()).collect();
    for order in &orders {
        repository
            .change(change(Operation::Lock, order))
            .await
            .unwrap();
    }
    for order in &orders[..4] {
        repository
            .change(change(Operation::Unlock, order))
            .await
            .unwrap();
    }
    repository
        .change(change(Operation::Lock, &orders[0]))
        .await
        .unwrap();
    let newest = repository
        .store()
        .logs(key, None, PageSize::clamped(1))
        .await
        .unwrap()
        .items
        .remove(0)
        .created_at;
    let prune = async |before| {
        backend
            .store
            .prune_holds(before, PruningPage::fixed(2), |_| {})
            .await
            .unwrap()
    };
    assert_eq!(
        prune(newest - Duration::from_hours(1)).await,
        0,
        "an hour ago none was closed"
    );
    assert_eq!(prune(newest + Duration::from_secs(1)).await, 3);
    let left = async |order| {
        repository
            .store()
            .order_holds(order, None, None, PageSize::default())
            .await
            .unwrap()
            .items
            .len()
    };
    assert_eq!(
        [
            left(&orders[0]).await,
            left(&orders[1]).await,
            left(&orders[4]).await
        ],
        [1, 0, 1]
    );
    // After its hold was removed, an order can open a new one.
    repository
        .change(change(Operation::Lock, &orders[1]))
        .await
        .unwrap();
    assert_eq!(
        reconciled_audit(backend.store.as_ref(), key)
            .await
            .record
            .levels
            .locked(),
        6
    );
}

/// The database's clock was years ahead for the second entry.
#[apply(on_every_database)]
async fn logs_prune_rejects_a_future_date_and_names_an_entry_from_the_future(backend: &Backend) {
    let repository = backend.row_lock();
    let key = make(repository.as_ref(), 10).await;
    for _ in 0..2 {
        repository.change(lock(key, 1)).await.unwrap();
    }
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    let prune = async |before| shop.run(&["logs", "prune", "--before", before]).await;
    let said = prune("2999-01-01").await;
    assert_eq!(said.status, Some(2), "{said:?}");
    said.has_error("stock: --before", "in the future");
    prune("90d").await.is_clean();

    let dates = "UPDATE product_stock_logs SET created_at =
        CASE version WHEN 1 THEN '2999-01-02 03:04:05.000' ELSE '2020-01-01 00:00:00.000' END";
    backend.run_sql(dates).await;
    let stuck = "SELECT id FROM product_stock_logs WHERE version = 1";
    let stuck = backend.run_sql(stuck).await[0].unwrap();
    let said = prune("90d").await;
    assert!(said.out.starts_with("1 log entries"), "{said:?}");
    said.has_error("", &format!("entry={stuck} "))
        .has_error("", "2999-01-02T03:04:05Z")
        .has_messages(1);
    assert_eq!(said.status, Some(0));
}

/// Pruning removes the oldest entries. The rest must still explain the levels.
#[apply(on_every_database)]
async fn pruning_the_log_forgets_request_ids_and_keeps_the_audit_consistent(backend: &Backend) {
    let repository = backend.row_lock();
    let keys = [
        records::make(repository.as_ref(), 10).await,
        records::make(repository.as_ref(), 10).await,
    ];
    let request = Request::batch(keys.map(|key| lock(key, 1)).into()).id(RequestId::generate());
    repository.apply(request.clone()).await.unwrap();
    tokio::time::sleep(std::time::Duration::from_millis(5)).await;
    repository.change(lock(keys[0], 1)).await.unwrap();
    let newest = repository
        .store()
        .logs(keys[0], None, PageSize::clamped(1))
        .await
        .unwrap()
        .items
        .remove(0);

    // With pages of one entry, a request could be pruned in part. The rest would look like another
    // request.
    let mut last = 0;
    loop {
        match backend
            .store
            .prune_logs(newest.created_at, &mut PruningPage::fixed(1))
            .await
            .unwrap()
        {
            0 => break,
            removed => last = removed,
        }
    }
    assert_eq!(last, 2);
    for (key, entries) in keys.into_iter().zip([1, 0]) {
        let audit = records::reconciled_audit(backend.store.as_ref(), key).await;
        assert_eq!((audit.pruned_version, audit.log.entries), (1, entries));
    }
    assert!(
        !repository.apply(request).await.unwrap().replayed,
        "its log entries are gone"
    );
    records::reconciled_audit(backend.store.as_ref(), keys[0]).await;
}

/// Entries of different requests are mixed in the log. While it is pruned page by page, each
/// request must be remembered or forgotten completely.
#[apply(on_every_database)]
async fn the_log_entries_of_a_request_are_pruned_all_or_none(backend: &Backend) {
    let mut keys = Vec::new();
    for _ in 0..4 {
        keys.push(records::make(backend.row_lock().as_ref(), 1_000).await);
    }
    keys.sort_unstable();
    let mut requests = Vec::new();
    for _ in 0..5 {
        let both = [[keys[0], keys[2]], [keys[1], keys[3]]];
        let both = both.map(|keys| {
            Request::batch(keys.map(|key| lock(key, 1)).into()).id(RequestId::generate())
        });
        together(backend.store.as_ref(), &keys, &both).await;
        requests.extend(both);
    }
    tokio::time::sleep(std::time::Duration::from_millis(5)).await;
    backend.row_lock().change(lock(keys[0], 1)).await.unwrap();
    let newest = backend
        .row_lock()
        .store()
        .logs(keys[0], None, PageSize::clamped(1))
        .await
        .unwrap()
        .items
        .remove(0);

    for _creation in &keys {
        assert_eq!(
            backend
                .store
                .prune_logs(newest.created_at, &mut PruningPage::fixed(1))
                .await
                .unwrap(),
            1
        );
    }
    for pages in 1..=5 {
        let page = backend
            .store
            .prune_logs(newest.created_at, &mut PruningPage::fixed(1))
            .await
            .unwrap();
        assert_eq!(page, 4, "the whole of page {pages}");
        for key in &keys {
            records::reconciled_audit(backend.store.as_ref(), *key).await;
        }
        for (number, request) in requests.iter().enumerate() {
            let id = request.request_id.clone();
            let left = backend.store.find_requests(&[id]).await.unwrap().len();
            assert_eq!(left, if number < pages * 2 { 0 } else { 2 });
        }
    }
    assert_eq!(
        backend
            .store
            .prune_logs(newest.created_at, &mut PruningPage::fixed(1))
            .await
            .unwrap(),
        0
    );
}

/// Carries requests out in one transaction.
async fn together(store: &store::Store, keys: &[StockKey], requests: &[Request]) {
    let (mut transaction, mut bench) = (store.begin().await.unwrap(), UnitOfWork::default());
    transaction
        .lock_rows(keys)
        .await
        .unwrap()
        .into_iter()
        .for_each(|row| bench.put_row(row, None));
    for request in requests {
        bench.apply_or_replay(request).unwrap();
    }
    transaction.save(&bench.into_changeset()).await.unwrap();
    transaction.commit().await.unwrap();
}

#[apply(on_every_database)]
async fn the_documented_query_finds_the_stock_of_a_past_date_even_after_pruning(backend: &Backend) {
    let repository = backend.row_lock();
    let add = async |key, units| {
        let change = Change::new(key, Operation::Add, quantity(units));
        repository.change(change).await.unwrap();
    };
    let busy = make(repository.as_ref(), 10).await;
    make(repository.as_ref(), 7).await;
    add(busy, 5).await;
    let earlier = "UPDATE product_stock_logs SET created_at = '2019-12-31 23:59:59'";
    backend.run_sql(earlier).await;
    add(busy, 1).await;
    add(busy, 2).await;
    make(repository.as_ref(), 3).await;

    let manual = testkit::documents::Document::read("stock/docs/maintenance.md");
    let query = &manual.in_language("sql").last().unwrap().text;
    // Keep only the column of the stock, because `run_sql` returns the first one.
    let query = query.replace("skus.sku, stocks.variant_id, stocks.warehouse_id,", "");
    let query = query.replace("2027-01-01", "2020-01-01");
    assert_eq!(backend.run_sql(&query).await, [15, 7, 0].map(Some));
    let prune = "DELETE FROM product_stock_logs WHERE created_at < '2020-01-01'";
    backend.run_sql(prune).await;
    assert_eq!(backend.run_sql(&query).await, [15, 7, 0].map(Some));
}
