//! A service on a database of any kind, and a consumer of its changes.

#![cfg_attr(
    not(feature = "server-tests"),
    allow(dead_code, reason = "only servers have gaps")
)]

use std::time::{Duration, Instant, SystemTime};

use stock::internals::domain::{Changeset, RowWrite};
use stock::internals::store::{self, StoreOptions, Transaction};
use stock::{Change, Operation, Quantity, RepositoryKind, RequestId, StockKey};

use crate::support::backends::Backend;
use crate::support::changes::{add, after, changes};
use crate::support::service::{Answer, Running};

/// Far less than a minute, after which even a feed that knows nothing of transactions closes its
/// gaps.
pub(crate) const SOON: Duration = Duration::from_secs(30);

pub(crate) struct Followed {
    pub(crate) backend: Backend,
    pub(crate) running: Running,
    /// The path of the consumer's next request.
    pub(crate) path: String,
}

impl Followed {
    /// Starts with the records 1 and 2, and a cursor after their creation.
    pub(crate) async fn open(backend: Backend) -> Self {
        let url = backend.url.clone();
        let mut shop = Self::empty(backend, url).await;
        shop.running.client.make(1, 5).await;
        shop.running.client.make(2, 5).await;
        shop.path = shop.newest().await;
        shop
    }

    /// Starts without records. The service reaches the database at this URL.
    pub(crate) async fn empty(backend: Backend, url: String) -> Self {
        let running = Running::with(|settings| {
            settings.database_url = Some(url.into());
            settings.repository = RepositoryKind::RowLock;
        });
        Self {
            backend,
            running: running.await,
            path: "/v1/changes?after=0".to_owned(),
        }
    }

    /// Where a new consumer begins.
    pub(crate) async fn newest(&self) -> String {
        let list = self.running.client.get("/v1/changes").await.ok();
        assert_eq!(changes(&list), [], "a new consumer gets only a cursor");
        after(&list)
    }

    /// The answer to the consumer's next request. Its cursor stays.
    pub(crate) async fn answer(&self) -> Answer {
        self.running.client.get(&self.path).await
    }

    /// The next changes: variant and version of each.
    pub(crate) async fn next(&mut self) -> Vec<(u64, u64)> {
        let list = self.answer().await.ok();
        self.path = after(&list);
        assert!(self.path.len() < 4_000, "too long for a URL: {}", self.path);
        changes(&list)
    }

    /// Reads until at least this many changes have come.
    pub(crate) async fn next_many(&mut self, count: usize) -> Vec<(u64, u64)> {
        let (began, mut found) = (Instant::now(), Vec::new());
        while found.len() < count {
            assert!(began.elapsed() < SOON, "{} of {count} changes", found.len());
            found.extend(self.next().await);
        }
        found
    }

    /// The numbers in the consumer's cursor, without its time.
    pub(crate) fn numbers(&self) -> &str {
        let cursor = self.path.trim_start_matches("/v1/changes?after=");
        cursor.split(",0-").next().unwrap()
    }

    /// Reads until the cursor has no gap. No change may come meanwhile.
    pub(crate) async fn until_no_gap(&mut self) {
        let began = Instant::now();
        while self.numbers().contains(',') {
            assert!(began.elapsed() < SOON, "{}", self.path);
            assert_eq!(self.next().await, []);
        }
    }

    pub(crate) async fn add(&self, variant: u64) {
        add(&self.running.client, variant).await;
    }

    /// Prunes the whole log. Returns how many entries it had.
    pub(crate) async fn prune_all(&self) -> u64 {
        let later = SystemTime::now() + Duration::from_hours(1);
        self.backend.store.prune(later, |_, _| {}).await.unwrap().0
    }

    /// A transaction that has made this many changes of record 1, and is not committed yet.
    pub(crate) async fn uncommitted_changes(&self, changes: u32) -> Transaction {
        // With so long a lease, the server does not end the silent session.
        let patient = StoreOptions {
            lease: Duration::from_mins(10),
            ..StoreOptions::default()
        };
        let url = self.backend.url.parse().unwrap();
        let store = store::open_with(&url, patient).await.unwrap();
        let mut transaction = store.begin().await.unwrap();
        write_changes(&mut transaction, changes).await;
        transaction
    }
}

/// Makes this many changes of record 1.
pub(crate) async fn write_changes(transaction: &mut Transaction, changes: u32) {
    let key = StockKey::new(1, 0).unwrap();
    let read = transaction.lock_rows(&[key]).await.unwrap().remove(0);
    let change = Change::new(key, Operation::Add, Quantity::new(1).unwrap());
    let (request, mut row, mut changeset) = (RequestId::generate(), read, Changeset::default());
    for position in 0..changes {
        let changed = row.change(&change, None, None, (&request, position));
        let changed = changed.unwrap();
        row = changed.row;
        changeset.entries.push(changed.entry);
    }
    changeset.rows.push(RowWrite::new(&read, row));
    transaction.save(&changeset).await.unwrap();
}

/// The changes of a record with these versions.
pub(crate) fn versions(variant: u64, versions: impl IntoIterator<Item = u64>) -> Vec<(u64, u64)> {
    let versions = versions.into_iter();
    versions.map(|version| (variant, version)).collect()
}

/// An `INSERT` of a log entry, as another program would write it.
pub(crate) fn insert(variant: u64, version: u64) -> String {
    format!(
        "INSERT INTO product_stock_logs (stock_id, variant_id, warehouse_id, request_id, position, action, quantity,
            before_stock, before_available, before_locked, before_reserved,
            after_stock, after_available, after_locked, after_reserved, version)
        VALUES ({variant}, {variant}, 0, 'by-hand-{variant}-{version}', 0, 'reset', 5, 5, 5, 0, 0, 5, 5, 0, 0, {version})"
    )
}
