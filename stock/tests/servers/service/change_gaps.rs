//! The change feed while transactions commit in another order than their log numbers.

use serde_json::json;
use stock::operation::{Operation, Quantity, StockKey};
use stock::record::RowWrite;
use stock::request::{Change, RequestId};
use stock::settings::RepositoryKind;
use stock::store::Transaction;

use crate::support::backends::Backend;
use crate::support::changes::{add, after, changes};
use crate::support::service::Running;

/// A service with the records 1 and 2, and a consumer of their changes.
struct Shop {
    backend: Backend,
    running: Running,
    /// The path of the next changes.
    path: String,
}

impl Shop {
    async fn open() -> Self {
        let backend = Backend::mariadb().await;
        let url = backend.url.clone();
        let running = Running::with(|settings| {
            settings.database_url = Some(url.into());
            settings.repository = RepositoryKind::RowLock;
        });
        let running = running.await;
        running.client.make(1, 5).await;
        running.client.make(2, 5).await;
        let mut shop = Self {
            backend,
            running,
            path: String::new(),
        };
        shop.path = shop.newest().await;
        assert_eq!(shop.path, "/v1/changes?after=2");
        shop
    }

    /// Where a new consumer begins.
    async fn newest(&self) -> String {
        let list = self.running.client.get("/v1/changes").await.ok();
        assert_eq!(changes(&list), [], "a new consumer gets only a cursor");
        after(&list)
    }

    /// The next changes: variant and version of each.
    async fn next(&mut self) -> Vec<(u64, u64)> {
        let list = self.running.client.get(&self.path).await.ok();
        self.path = after(&list);
        changes(&list)
    }

    /// A transaction that has made this many changes of record 1, and is not committed yet.
    async fn under_way(&self, changes: u32) -> Transaction {
        let key = StockKey::new(1, 0).unwrap();
        let mut transaction = self.backend.store.begin().await.unwrap();
        let read = transaction.lock_rows(&[key]).await.unwrap().remove(0);
        let change = Change::new(key, Operation::Add, Quantity::new(1).unwrap());
        let (request, mut row, mut entries) = (RequestId::make(), read, Vec::new());
        for position in 0..changes {
            let changed = row
                .change(&change, None, None, (&request, position))
                .unwrap();
            row = changed.row;
            entries.push(changed.entry);
        }
        transaction
            .write(&[RowWrite::new(&read, row)])
            .await
            .unwrap();
        transaction.append(&entries).await.unwrap();
        transaction
    }

    async fn two_minutes_later(&self) {
        let older = "UPDATE product_stock_logs SET created_at = created_at - INTERVAL 2 MINUTE";
        self.backend.by_hand(older).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_is_committed_late_is_delivered_late_and_once() {
    let mut shop = Shop::open().await;
    let late = shop.under_way(1).await;
    for version in 1..=2 {
        add(&shop.running.client, 2).await;
        assert_eq!(shop.next().await, [(2, version)]);
    }
    assert_eq!(
        shop.newest().await,
        shop.path,
        "a new consumer does not miss it either"
    );
    assert_eq!(shop.next().await, []);
    late.commit().await.unwrap();
    add(&shop.running.client, 1).await;
    assert_eq!(shop.next().await, [(1, 1), (1, 2)]);
    assert_eq!(shop.next().await, []);
}

#[tokio::test(flavor = "multi_thread")]
async fn more_changes_than_fit_into_one_answer_may_be_committed_late() {
    let mut shop = Shop::open().await;
    let late = shop.under_way(1_500).await;
    add(&shop.running.client, 2).await;
    assert_eq!(shop.next().await, [(2, 1)]);
    late.commit().await.unwrap();
    let found = [shop.next().await, shop.next().await].concat();
    assert!(
        found
            .into_iter()
            .eq((1..=1_500).map(|version| (1, version))),
        "some are missing or come twice"
    );
    assert_eq!(shop.newest().await, shop.path);
}

/// Other sessions can see a commit a moment before it is on the disk. A consumer must not know more than the database after a
/// crash.
#[tokio::test(flavor = "multi_thread")]
async fn changes_are_handed_out_after_a_later_commit() {
    let mut shop = Shop::open().await;
    add(&shop.running.client, 1).await;
    let updated = "SELECT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', updated_at) FROM product_stocks WHERE variant_id = 1";
    let before = shop.backend.by_hand(updated).await;
    assert_eq!(shop.next().await, [(1, 1)]);
    assert!(
        shop.backend.by_hand(updated).await > before,
        "nothing was committed after the change was read"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn numbers_of_transactions_that_were_rolled_back_are_forgotten_after_a_minute() {
    let mut shop = Shop::open().await;
    shop.under_way(1).await.rollback().await;
    add(&shop.running.client, 2).await;
    assert_eq!(shop.next().await, [(2, 1)]);
    assert_eq!(shop.next().await, []);
    assert_eq!(shop.path, "/v1/changes?after=4,3-3");
    shop.two_minutes_later().await;
    assert_eq!(shop.next().await, []);
    assert_eq!(shop.path, "/v1/changes?after=4");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cursor_fits_into_a_url_however_many_transactions_are_rolled_back() {
    let mut shop = Shop::open().await;
    let change = json!({"variant_id": 1, "warehouse_id": 0, "operation": "add", "quantity": 1});
    shop.running
        .client
        .post("/v1/operations", json!({"operations": vec![change; 800]}))
        .await
        .ok();
    // Removes every other number, as if its transaction had been rolled back.
    shop.backend
        .by_hand("DELETE FROM product_stock_logs WHERE id > 2 AND id % 2 = 1")
        .await;
    let mut found = Vec::new();
    loop {
        match shop.next().await {
            new if new.is_empty() => break,
            new => found.extend(new),
        }
    }
    assert!(
        (100..300).contains(&found.len()),
        "the others wait: {}",
        found.len()
    );
    assert!(shop.path.len() < 4_000, "{}", shop.path);
    shop.two_minutes_later().await;
    found.extend(shop.next().await);
    assert!(
        found
            .into_iter()
            .eq((1..=400).map(|number| (1, 2 * number))),
        "some are missing or come twice"
    );
}
