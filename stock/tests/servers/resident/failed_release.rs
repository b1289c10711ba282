//! `stock residents release` with another Redis than that of the instances, or a failing record.

use stock::internals::repository::StockRepository;
use testkit::RedisServer;

use crate::support::backends::Backend;
use crate::support::program::run;
use crate::support::records::{self, lock};
use crate::support::resident::open_lagging;

#[tokio::test(flavor = "multi_thread")]
async fn residents_release_with_the_wrong_redis_db_fails_unless_forced() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open_lagging(&backend, &redis).await;
    let (kept, lost) = (
        records::make(&resident, 1).await,
        records::make(&resident, 1).await,
    );
    for key in [kept, lost] {
        resident.change(lock(key, 1)).await.unwrap();
    }
    drop(resident);
    let port = redis.port().to_string();
    let release = async |db: &str, more: &[&str]| {
        let settings = [
            ("DATABASE_URL", &*backend.url),
            ("REDIS_HOST", "127.0.0.1"),
            ("REDIS_PORT", &*port),
            ("REDIS_DB", db),
        ];
        run(&[&["residents", "release"], more].concat(), &settings).await
    };
    let row = async |key| backend.store.read(key).await.unwrap().unwrap();
    let named = format!("{}/0", lost.variant_id);

    for records in [&[][..], &[&*named]] {
        let refused = release("1", records).await;
        let said = String::from_utf8_lossy(&refused.stderr);
        assert_eq!(refused.status.code(), Some(1), "{refused:?}");
        assert!(
            said.contains("REDIS_DB") && said.contains("--force"),
            "{said}"
        );
        assert!(row(lost).await.resident_epoch.is_some());
    }

    let forced = release("1", &["--force", &named]).await;
    assert!(forced.status.success(), "{forced:?}");
    assert_eq!(row(lost).await.resident_epoch, None);

    let released = release("0", &[]).await;
    assert!(released.status.success(), "{released:?}");
    let kept = row(kept).await;
    assert_eq!(
        (kept.resident_epoch, kept.record.levels.locked()),
        (None, 1)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn residents_release_stops_at_a_failing_record_and_names_it() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open_lagging(&backend, &redis).await;
    let keys = records::make_many(&resident, 2, 1).await;
    for key in &keys {
        resident.change(lock(*key, 1)).await.unwrap();
    }
    drop(resident);
    let refusal = "CREATE TRIGGER refusal BEFORE UPDATE ON product_stocks
        WHEN old.id = 2 AND new.resident_epoch IS NULL BEGIN SELECT RAISE(ABORT, 'refused'); END";
    backend.run_sql(refusal).await;
    let port = redis.port().to_string();
    let settings = [
        ("DATABASE_URL", &*backend.url),
        ("REDIS_HOST", "127.0.0.1"),
        ("REDIS_PORT", &*port),
    ];
    let failed = run(&["residents", "release"], &settings).await;
    let said = String::from_utf8_lossy(&failed.stderr);
    assert!(said.contains(&keys[1].to_string()), "{failed:?}");
    let left = backend.run_sql("SELECT id FROM product_stocks WHERE resident_epoch IS NOT NULL");
    assert_eq!(left.await, [Some(2)]);
}
