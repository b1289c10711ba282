//! Invalid requests and broken databases: each has its own error, and no request is done in part.

use crate::{backends, suite};

use std::io::{Seek as _, SeekFrom, Write as _};
use std::sync::Arc;

use backends::{Backend, leased, migrated, sim_locks};
use stock::operation::{Id, Operation, Quantity, StockKey};
use stock::repository::{Redlocked, RowLock, StockRepository};
use stock::request::{Change, OrderId, Request, RequestId};
use stock::store::{self, Access, Creation, PageSize, StoreError, Writers};
use stock::unit_of_work::UnitOfWork;
use testkit::SqlServer;

fn lock(key: StockKey, units: u64) -> Change {
    Change::new(key, Operation::Lock, suite::quantity(units))
}

/// Invalid quantities and ids are refused without asking the database. The message quotes only a few characters of
/// them.
#[test]
fn what_cannot_be_asked_for_is_named() {
    assert!(Quantity::new(1 << 53).is_err() && Id::new(1 << 53).is_err());
    let large = "x".repeat(100_000);
    for error in [
        RequestId::new(&large).unwrap_err(),
        OrderId::new(&large).unwrap_err(),
    ] {
        assert_eq!(error.code(), "invalid_request");
        assert!(format!("{error} {error:?}").len() < 300);
    }
}

/// The error says that tables are missing, or belong to another version.
#[tokio::test(flavor = "multi_thread")]
async fn tables_of_another_version_are_named() {
    for backend in [Backend::sqlite().await, Backend::mariadb().await] {
        backend.store.check_schema().await.unwrap();
        let (repositories, key) = (
            both(&backend),
            suite::make(backend.row_lock().as_ref(), 1).await,
        );
        backend
            .by_hand("DELETE FROM _sqlx_migrations WHERE version = 4")
            .await;
        let error = backend.store.check_schema().await.unwrap_err();
        assert!(
            matches!(error, StoreError::OlderSchema { missing: 4 }),
            "{error:?}"
        );
        let newer = "INSERT INTO _sqlx_migrations (version, description, success, checksum, execution_time) \
                     VALUES (9999, 'breaking later', TRUE, '', 0)";
        backend.by_hand(newer).await;
        let error = backend.store.check_schema().await.unwrap_err();
        assert!(matches!(error, StoreError::NewerSchema { .. }), "{error:?}");

        for missing in [
            "ALTER TABLE product_stock_logs RENAME COLUMN position TO place",
            "DROP TABLE product_stock_logs",
        ] {
            backend.by_hand(missing).await;
            for repository in &repositories {
                let error = repository.change(lock(key, 1)).await.unwrap_err();
                assert_eq!(error.code(), "store_schema", "{error:?}");
            }
        }
        assert_eq!(repositories[0].get(key).await.unwrap().version, 0);
    }
}

/// Both repositories that write to the database.
fn both(backend: &Backend) -> [Arc<dyn StockRepository>; 2] {
    [backend.row_lock(), backend.redlocked(&sim_locks())]
}

/// A database is dropped during a sale. Old and new connections get the same error.
#[tokio::test(flavor = "multi_thread")]
async fn a_database_that_was_dropped_is_named() {
    let backend = Backend::mariadb().await;
    let (repositories, key) = (
        both(&backend),
        suite::make(backend.row_lock().as_ref(), 10).await,
    );
    for repository in &repositories {
        repository.change(lock(key, 1)).await.unwrap();
    }
    let name = backend.url.rsplit('/').next().unwrap();
    backend
        .server()
        .query("", &format!("DROP DATABASE {name}"))
        .await
        .unwrap();
    for repository in &repositories {
        let error = repository.change(lock(key, 1)).await.unwrap_err();
        assert_eq!(error.code(), "store_schema", "{error:?}");
    }
    let error = store::open(&backend.url.parse().unwrap())
        .await
        .unwrap_err();
    assert!(matches!(error, StoreError::MissingDatabase(_)), "{error:?}");
    assert!(error.to_string().contains("does not exist"), "{error}");
}

/// A server becomes read-only during a sale.
#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_turns_read_only_is_named() {
    let backend = Backend::mariadb().await;
    for sql in [
        "CREATE USER clerk@'%' IDENTIFIED BY 'hush'",
        "GRANT SELECT, INSERT, UPDATE ON *.* TO clerk@'%'",
    ] {
        backend.server().query("", sql).await.unwrap();
    }
    let url = backend.url.replace("root@", "clerk:hush@");
    let row_lock = RowLock::new(store::open(&url.parse().unwrap()).await.unwrap());
    let redlocked = Redlocked::new(leased(&url).await, sim_locks());
    let repositories: [&dyn StockRepository; 2] = [&row_lock, &redlocked];
    let key = suite::make(&row_lock, 10).await;
    for repository in repositories {
        repository.change(lock(key, 1)).await.unwrap();
    }
    backend
        .server()
        .query("", "SET GLOBAL read_only = 1")
        .await
        .unwrap();
    for repository in repositories {
        let error = repository.change(lock(key, 1)).await.unwrap_err();
        assert_eq!(error.code(), "store_read_only", "{error:?}");
    }
    assert_eq!(
        suite::explained(backend.store.as_ref(), key)
            .await
            .record
            .version,
        2
    );
}

/// A file without write access. Root may write to any file, so this one needs a newer SQLite for writes.
#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_is_read_only_is_named() {
    let backend = Backend::sqlite().await;
    let key = suite::make(backend.row_lock().as_ref(), 10).await;
    backend.store.close().await;
    let mut file = std::fs::OpenOptions::new()
        .write(true)
        .open(backend.url.strip_prefix("sqlite:").unwrap())
        .unwrap();
    file.seek(SeekFrom::Start(18)).unwrap();
    file.write_all(&[3]).unwrap();
    drop(file);
    let store = store::open(&backend.url.parse().unwrap()).await.unwrap();
    let row_lock = RowLock::new(store.clone());
    let redlocked = Redlocked::new(store.clone(), sim_locks());
    let repositories: [&dyn StockRepository; 2] = [&row_lock, &redlocked];
    for repository in repositories {
        let error = repository.change(lock(key, 1)).await.unwrap_err();
        assert_eq!(error.code(), "store_read_only", "{error:?}");
        assert_eq!(repository.get(key).await.unwrap().version, 0);
    }
}

/// A server that is too old is refused at once.
#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_is_too_old_is_named() {
    let server = SqlServer::builder()
        .arg("--version=10.5.29-MariaDB")
        .start()
        .await
        .unwrap();
    for access in [
        Access::default(),
        Access {
            writers: Writers::HoldLeases,
            ..Access::default()
        },
    ] {
        let error = store::open_with(&server.url("test").parse().unwrap(), access)
            .await
            .unwrap_err();
        assert!(
            matches!(&error, StoreError::TooOld { found, .. } if found.contains("10.5.29")),
            "{error:?}"
        );
        assert_eq!(error.code(), "store_too_old");
    }
}

/// Only the resident repository can change a resident record.
#[tokio::test(flavor = "multi_thread")]
async fn levels_in_redis_are_left_alone() {
    for backend in [Backend::sqlite().await, Backend::shared().await] {
        check_residents(&backend).await;
    }
}

async fn check_residents(backend: &Backend) {
    let repository = backend.row_lock();
    let (key, other) = (
        suite::make(repository.as_ref(), 10).await,
        suite::make(repository.as_ref(), 10).await,
    );
    let sql =
        "UPDATE product_stocks SET resident_epoch = 1, resident_sequence = 0 WHERE variant_id = ";
    backend.by_hand(&format!("{sql}{}", key.variant_id)).await;
    for changes in [vec![lock(key, 1)], vec![lock(other, 1), lock(key, 1)]] {
        let error = repository.apply(Request::batch(changes)).await.unwrap_err();
        assert_eq!(error.code(), "resident", "{error:?}");
    }
    for key in [key, other] {
        assert_eq!(
            suite::explained(backend.store.as_ref(), key)
                .await
                .record
                .version,
            0
        );
    }
}

/// Rows that another writer has locked are left out, and the others are returned at once.
#[tokio::test(flavor = "multi_thread")]
async fn a_locked_row_does_not_block_the_others() {
    check_skipping(&Backend::shared().await).await;
}

async fn check_skipping(backend: &Backend) {
    let other = migrated(&backend.url).await;
    let mut keys = Vec::new();
    for _ in 0..3 {
        keys.push(suite::make(backend.row_lock().as_ref(), 10).await);
    }
    keys.sort_unstable();
    let mut holder = backend.store.begin().await.unwrap();
    assert_eq!(holder.lock_rows(&keys[1..2]).await.unwrap().len(), 1);

    let mut skipping = other.begin().await.unwrap();
    let free = skipping.lock_free_rows(&keys).await.unwrap();
    assert_eq!(
        free.iter().map(|row| row.record.key).collect::<Vec<_>>(),
        [keys[0], keys[2]]
    );
    skipping.rollback().await;
    // Rows are found by an index, so only the requested ones are locked.
    let mut waiting = other.begin().await.unwrap();
    let claim = [keys[0], keys[2]];
    let claimed =
        tokio::time::timeout(std::time::Duration::from_secs(3), waiting.lock_rows(&claim));
    let rows = claimed.await.expect("these rows are free").unwrap();
    let change = Change::new(keys[0], Operation::Lock, suite::quantity(1));
    let changed = rows[0]
        .change(&change, None, None, (&RequestId::make(), 0))
        .unwrap();
    let write = [stock::record::RowWrite::new(&rows[0], changed.row)];
    let written = tokio::time::timeout(std::time::Duration::from_secs(3), waiting.write(&write));
    written.await.expect("the row is free").unwrap();
    waiting.rollback().await;
    holder.rollback().await;
}

/// Pruning removes the oldest entries. The rest must still explain the levels.
#[tokio::test(flavor = "multi_thread")]
async fn a_pruned_log_ends_the_memory_of_its_requests_and_nothing_else() {
    for backend in [Backend::sqlite().await, Backend::mariadb().await] {
        check_pruning(&backend).await;
    }
}

async fn check_pruning(backend: &Backend) {
    let repository = backend.row_lock();
    let keys = [
        suite::make(repository.as_ref(), 10).await,
        suite::make(repository.as_ref(), 10).await,
    ];
    let request = Request::batch(keys.map(|key| lock(key, 1)).into()).id(RequestId::make());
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

    // With pages of one entry, a request could be pruned in part. The rest would look like another request.
    let mut last = 0;
    loop {
        match backend
            .store
            .prune_logs(newest.created_at, PageSize::clamped(1))
            .await
            .unwrap()
        {
            0 => break,
            removed => last = removed,
        }
    }
    assert_eq!(last, 2);
    for (key, entries) in keys.into_iter().zip([1, 0]) {
        let audit = suite::explained(backend.store.as_ref(), key).await;
        assert_eq!((audit.pruned_version, audit.log.entries), (1, entries));
    }
    assert!(
        !repository.apply(request).await.unwrap().replayed,
        "its log entries are gone"
    );
    suite::explained(backend.store.as_ref(), keys[0]).await;
}

/// Entries of different requests are mixed in the log. While it is pruned page by page, each request must be remembered
/// or forgotten completely.
#[tokio::test(flavor = "multi_thread")]
async fn no_request_is_pruned_in_parts() {
    for backend in [Backend::sqlite().await, Backend::mariadb().await] {
        let mut keys = Vec::new();
        for _ in 0..4 {
            keys.push(suite::make(backend.row_lock().as_ref(), 1_000).await);
        }
        keys.sort_unstable();
        let mut requests = Vec::new();
        for _ in 0..5 {
            let both = [[keys[0], keys[2]], [keys[1], keys[3]]];
            let both = both.map(|keys| {
                Request::batch(keys.map(|key| lock(key, 1)).into()).id(RequestId::make())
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
                    .prune_logs(newest.created_at, PageSize::clamped(1))
                    .await
                    .unwrap(),
                1
            );
        }
        for pages in 1..=5 {
            let page = backend
                .store
                .prune_logs(newest.created_at, PageSize::clamped(1))
                .await
                .unwrap();
            assert_eq!(page, 4, "the whole of page {pages}");
            for key in &keys {
                suite::explained(backend.store.as_ref(), *key).await;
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
                .prune_logs(newest.created_at, PageSize::clamped(1))
                .await
                .unwrap(),
            0
        );
    }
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
        bench.apply(request).unwrap();
    }
    let writes = bench.into_writes();
    transaction.write(&writes.rows).await.unwrap();
    transaction.append(&writes.entries).await.unwrap();
    transaction.commit().await.unwrap();
}

/// An instance with other lock nodes is refused, until the new list is adopted.
#[tokio::test(flavor = "multi_thread")]
async fn the_first_set_of_lock_nodes_stays_until_another_is_adopted() {
    for backend in [Backend::sqlite().await, Backend::mariadb().await] {
        check_agreeing(&backend).await;
    }
}

async fn check_agreeing(backend: &Backend) {
    let ttl = std::time::Duration::from_secs(10);
    let (mine, other) = (
        store::LockNodes::new(["a", "b"], ttl),
        store::LockNodes::new(["a", "c"], ttl),
    );
    assert_eq!(
        backend.store.agree_on_lock_nodes(&mine).await.unwrap(),
        mine
    );
    assert_eq!(
        backend.store.agree_on_lock_nodes(&other).await.unwrap(),
        mine
    );
    backend.store.adopt_lock_nodes(&other).await.unwrap();
    assert_eq!(
        backend.store.agree_on_lock_nodes(&mine).await.unwrap(),
        other
    );
}

/// Records by variant, by product, and by variants in a warehouse, page by page.
#[tokio::test(flavor = "multi_thread")]
async fn records_are_listed_page_by_page() {
    for backend in [Backend::sqlite().await, Backend::mariadb().await] {
        check_listing(&backend).await;
    }
}

async fn check_listing(backend: &Backend) {
    use stock::store::Filter;

    let (repository, product) = (backend.row_lock(), Id::new(5).unwrap());
    let mut made = Vec::new();
    for (variant, warehouse) in [(1, 0), (1, 1), (2, 0), (3, 0)] {
        let key = StockKey::new(variant, warehouse).unwrap();
        let creation = repository
            .create(product, key, suite::quantity(1))
            .await
            .unwrap();
        let (Creation::Created(record) | Creation::Existing(record)) = creation;
        made.push(record);
    }
    let variants = [3, 2, 9, 2].map(|id| Id::new(id).unwrap()).to_vec();
    for (filter, expected) in [
        (Filter::Variant(Id::new(1).unwrap()), vec![made[0], made[1]]),
        (Filter::Product(product), made.clone()),
        (
            Filter::Variants {
                variant_ids: variants,
                warehouse_id: Id::new(0).unwrap(),
            },
            vec![made[2], made[3]],
        ),
        (Filter::Product(Id::new(6).unwrap()), vec![]),
    ] {
        let (mut found, mut after) = (Vec::new(), None);
        loop {
            let page = repository
                .store()
                .list(&filter, after, PageSize::clamped(1))
                .await
                .unwrap();
            found.extend(page.items);
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        assert_eq!(found, expected, "{filter:?}");
    }
    let keys: Vec<_> = made.iter().map(|record| record.key).collect();
    let rows = backend.store.read_many(&keys).await.unwrap();
    assert_eq!(rows.iter().map(|row| row.record).collect::<Vec<_>>(), made);
}

/// The same on MySQL, which differs from MariaDB in some statements.
#[tokio::test(flavor = "multi_thread")]
async fn container_sets_and_lists_on_mysql9() {
    let backend = Backend::on(SqlServer::container_mysql9().await.unwrap()).await;
    check_skipping(&backend).await;
    check_residents(&backend).await;
    check_listing(&backend).await;
    check_agreeing(&backend).await;
    // This check comes last, because it removes the oldest entries of all.
    check_pruning(&backend).await;
}
