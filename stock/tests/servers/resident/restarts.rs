//! Redis restarts empty, with its data, or with old data.

use std::path::{Path, PathBuf};

use stock::internals::repository::StockRepository;
use stock::{Request, RequestId};
use tempfile::TempDir;
use testkit::{PATIENCE, RedisServer, Reply, Restart};

use crate::support::backends::{Backend, sim_locks};
use crate::support::own_process::own_process;
use crate::support::records::{self, lock};
use crate::support::resident::{hash, open, open_lagging, pause_sync};

/// Written orders stay. The others are lost, and their units are sold again. Redis sells only units
/// that the database has.
#[tokio::test(flavor = "multi_thread")]
async fn a_redis_restart_without_data_loses_only_the_unwritten_resident_orders() {
    own_process!();
    let (backend, redis) = (
        Backend::mariadb().await,
        RedisServer::start().await.unwrap(),
    );
    let resident = open(&backend, &redis, &sim_locks()).await;
    let key = records::make(resident.as_ref(), 10).await;
    resident.change(lock(key, 4)).await.unwrap();
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    let kept_out = pause_sync(&redis).await;
    let unwritten = Request::one(lock(key, 3)).id(RequestId::generate());
    resident.apply(unwritten.clone()).await.unwrap();
    redis.restart(Restart::Empty).await.unwrap();
    drop(kept_out);
    let after = resident.change(lock(key, 6)).await.unwrap();
    assert_eq!(
        after.levels.available(),
        0,
        "the three are lost, the four are not"
    );
    let error = resident.apply(unwritten).await.unwrap_err();
    assert_eq!(
        error.code(),
        "insufficient_stock",
        "it was lost, so it is decided anew: {error:?}"
    );
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    let record = records::reconciled_audit(backend.store.as_ref(), key)
        .await
        .record;
    assert_eq!((record.version, record.levels), (2, after.levels));
}

/// No order is lost, although the record is loaded again.
#[tokio::test(flavor = "multi_thread")]
async fn a_redis_restart_with_its_data_loses_no_resident_order() {
    own_process!();
    let backend = Backend::mariadb().await;
    let redis = RedisServer::builder()
        .persistent(true)
        .start()
        .await
        .unwrap();
    let resident = open(&backend, &redis, &sim_locks()).await;
    let key = records::make(resident.as_ref(), 10).await;
    resident.change(lock(key, 4)).await.unwrap();
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    let epoch = async || {
        backend
            .store
            .read(key)
            .await
            .unwrap()
            .unwrap()
            .resident_epoch
            .unwrap()
    };
    let before = epoch().await;
    let kept_out = pause_sync(&redis).await;
    let unwritten = Request::one(lock(key, 3)).id(RequestId::generate());
    let first = resident.apply(unwritten.clone()).await.unwrap();
    redis.restart(Restart::WithData).await.unwrap();
    drop(kept_out);
    let again = resident.apply(unwritten).await.unwrap();
    assert_eq!(
        (again.replayed, again.records[0].levels),
        (true, first.records[0].levels)
    );
    let after = resident.change(lock(key, 3)).await.unwrap();
    assert_eq!(after.levels.available(), 0);
    assert_ne!(epoch().await, before);
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    let record = records::reconciled_audit(backend.store.as_ref(), key)
        .await
        .record;
    assert_eq!((record.version, record.levels), (3, after.levels));
}

/// The server comes back with old files. It lacks some written orders, and has others that were
/// written meanwhile. Sales continue with the levels of the database, and each request is carried
/// out once.
#[tokio::test(flavor = "multi_thread")]
async fn a_redis_restored_from_old_files_sells_nothing_twice() {
    own_process!();
    let backend = Backend::mariadb().await;
    let redis = RedisServer::builder()
        .persistent(true)
        .start()
        .await
        .unwrap();
    let resident = open(&backend, &redis, &sim_locks()).await;
    let key = records::make(resident.as_ref(), 10).await;
    resident.change(lock(key, 1)).await.unwrap();
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    let kept_out = pause_sync(&redis).await;
    let pending = Request::one(lock(key, 2)).id(RequestId::generate());
    let first = resident.apply(pending.clone()).await.unwrap();
    let backup = Backup::of(&redis).await;
    drop(kept_out);
    let written = Request::one(lock(key, 3)).id(RequestId::generate());
    let second = resident.apply(written.clone()).await.unwrap();
    resident.wait_for_write_back(PATIENCE).await.unwrap();

    backup.restore(&redis).await;
    let version = redis
        .command(&["HGET", &hash(key), "version"])
        .await
        .unwrap();
    assert_eq!(version, Reply::Text(b"1".to_vec()), "it is behind");

    // Only four units are left, so neither order could be placed again.
    let error = resident.change(lock(key, 5)).await.unwrap_err();
    assert_eq!(error.code(), "insufficient_stock", "{error:?}");
    let after = resident.change(lock(key, 4)).await.unwrap();
    for (request, answer) in [(written, second), (pending, first)] {
        let again = resident.apply(request).await.unwrap();
        assert_eq!(
            (again.replayed, again.records[0].levels),
            (true, answer.records[0].levels)
        );
    }
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    let audit = records::reconciled_audit(backend.store.as_ref(), key).await;
    assert_eq!((audit.record.levels, audit.log.entries), (after.levels, 4));
    assert!(resident.rejected_orders().await.unwrap().is_empty());
    assert!(resident.reconcile(&[key]).await.unwrap()[0].agrees());
}

/// The server runs empty for a while, and then gets its files back.
#[tokio::test(flavor = "multi_thread")]
async fn orders_lost_by_redis_are_written_first_when_its_old_files_are_restored() {
    for is_released in [false, true] {
        let backend = Backend::sqlite().await;
        let redis = RedisServer::builder()
            .persistent(true)
            .start()
            .await
            .unwrap();
        let resident = open_lagging(&backend, &redis).await;
        let key = records::make(&resident, 10).await;
        resident.change(lock(key, 2)).await.unwrap();
        let backup = Backup::of(&redis).await;
        redis.restart(Restart::Empty).await.unwrap();
        resident.change(lock(key, 3)).await.unwrap();
        resident.wait_for_write_back(PATIENCE).await.unwrap();
        if is_released {
            resident.release(&[key]).await.unwrap();
        }

        backup.restore(&redis).await;
        assert_eq!(
            resident.change(lock(key, 1)).await.unwrap().levels.locked(),
            6,
            "released: {is_released}"
        );
        assert_eq!(resident.rejected_orders().await.unwrap(), []);
    }
}

/// A copy of the files of a server.
struct Backup {
    folder: PathBuf,
    copy: TempDir,
}

impl Backup {
    async fn of(redis: &RedisServer) -> Self {
        let setting = redis.command(&["CONFIG", "GET", "dir"]).await.unwrap();
        let Reply::List(setting) = setting else {
            panic!("{setting:?}")
        };
        let (folder, copy) = (
            Path::new(setting[1].text().unwrap()).join("appendonlydir"),
            TempDir::new().unwrap(),
        );
        copy_all(&folder, copy.path());
        Self { folder, copy }
    }

    /// Restarts the server with these files.
    async fn restore(self, redis: &RedisServer) {
        redis.kill().await.unwrap();
        std::fs::remove_dir_all(&self.folder).unwrap();
        copy_all(self.copy.path(), &self.folder);
        redis.restart(Restart::WithData).await.unwrap();
    }
}

fn copy_all(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for file in std::fs::read_dir(from).unwrap() {
        let file = file.unwrap();
        std::fs::copy(file.path(), to.join(file.file_name())).unwrap();
    }
}
