//! The operator's view: warnings at the start, and warm caches.

mod secrets;

use crate::{backends, program, suite};

use std::time::Duration;

use backends::Backend;
use program::Service;
use stock::operation::{Id, StockKey};
use suite::quantity;
use testkit::{RedisServer, SilentHost, SqlServer, eventually};

const SOON: Duration = Duration::from_secs(20);

/// The service warns loudly of a database that answers commits before they are on disk, and not of a durable one.
#[tokio::test(flavor = "multi_thread")]
async fn a_database_that_forgets_is_told_at_the_start() {
    for (setting, is_forgetful) in [(1, false), (2, true)] {
        let arg = format!("--innodb-flush-log-at-trx-commit={setting}");
        let backend = Backend::on(SqlServer::builder().arg(arg).start().await.unwrap()).await;
        let service = Service::start(&[
            ("DATABASE_URL", &backend.url),
            ("STOCK_REPOSITORY", "row-lock"),
        ])
        .await;
        let warns = async || {
            let said = service.said();
            said.contains("COMMITS ARE NOT DURABLE")
                && said.contains("innodb_flush_log_at_trx_commit is 2")
        };
        // The log and the line `listening on` come through different pipes.
        if is_forgetful {
            eventually(SOON, warns).await;
        }
        assert_eq!(warns().await, is_forgetful);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_whose_first_address_is_silent_is_reached_at_the_next() {
    let addresses = format!("--bind-address=127.0.0.1,{}", SilentHost::ADDRESSES[1]);
    let backend = Backend::on(SqlServer::builder().arg(addresses).start().await.unwrap()).await;
    let key = suite::make(backend.row_lock().as_ref(), 1).await;
    let host = SilentHost::new(backend.server().port()).await.unwrap();
    let url = backend.url.replace("127.0.0.1", SilentHost::NAME);
    let service = Service::start_with_host(
        &host,
        &[("DATABASE_URL", &url), ("STOCK_REPOSITORY", "row-lock")],
    )
    .await;
    assert_eq!(
        service
            .get(&format!("/v1/stocks/{}/0", key.variant_id))
            .await
            .status(),
        200
    );
}

/// The same for the binary log, which replicas and restores need.
#[tokio::test(flavor = "multi_thread")]
async fn a_binary_log_that_is_written_later_is_told() {
    let builder = SqlServer::builder().arg("--log-bin").arg("--sync-binlog=0");
    let backend = Backend::on(builder.start().await.unwrap()).await;
    let settings = backend.store.durability_warnings().await.unwrap();
    assert_eq!(settings, ["sync_binlog is 0, but durable commits need 1"]);
}

/// Records in `STOCK_CACHE_WARM` are in Redis, and in the cache of a new instance, before the first request.
#[tokio::test(flavor = "multi_thread")]
async fn alone_hot_records_are_at_hand_from_the_beginning() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    for variant in 1..=3 {
        let key = StockKey::new(variant, 0).unwrap();
        backend
            .row_lock()
            .create(Id::new(7).unwrap(), key, quantity(10))
            .await
            .unwrap();
    }
    let port = redis.port().to_string();
    let settings = [
        ("DATABASE_URL", &*backend.url),
        ("REDIS_HOST", "127.0.0.1"),
        ("REDIS_PORT", &*port),
    ];
    let warmed = program::run(&["cache", "warm", "1/0", "2/0", "9/0"], &settings).await;
    assert!(warmed.status.success(), "{warmed:?}");
    let said = String::from_utf8(warmed.stdout).unwrap();
    assert!(
        said.starts_with("2 records loaded into ") && said.contains("1 do not exist"),
        "{said}"
    );
    let mut keys = redis.keys("product_stock:*:0").await;
    keys.sort_unstable();
    assert_eq!(keys, ["product_stock:1:0", "product_stock:2:0"]);

    let mut with_list = settings.to_vec();
    with_list.push(("STOCK_CACHE_WARM", "2/0, 3/0"));
    let service = Service::start(&with_list).await;
    eventually(SOON, async || service.said().contains("the cache is warm")).await;
    for (variant, level) in [(1, "redis"), (2, "local"), (3, "local")] {
        let answer = service.get(&format!("/v1/stocks/{variant}/0")).await;
        assert_eq!(answer.headers()["x-cache"], level, "variant {variant}");
    }
    let wrong = program::run(&["cache", "warm", "1"], &settings).await;
    assert_eq!(wrong.status.code(), Some(2), "{wrong:?}");
}

/// An outage of the database is logged at its beginning and its end, not every second.
#[tokio::test(flavor = "multi_thread")]
async fn an_outage_is_told_once_and_so_is_its_end() {
    let backend = Backend::mariadb().await;
    let settings = [
        ("DATABASE_URL", &*backend.url),
        ("STOCK_REPOSITORY", "row-lock"),
        ("RUST_LOG", "stock::expiry=info"),
    ];
    let service = Service::start(&settings).await;
    let (failed, done) = (
        "stock_sweeps_total{outcome=\"failed\"}",
        "stock_sweeps_total{outcome=\"done\"}",
    );
    let times = |text: &str| service.said().matches(text).count();
    let told = || {
        (
            times("expired holds cannot be unlocked"),
            times("unlocking expired holds works again"),
        )
    };
    eventually(SOON, async || service.figure(done).await > 0.0).await;
    let (outages, ends) = told();
    backend.server().kill().await.unwrap();
    let before = service.figure(failed).await;
    eventually(SOON, async || service.figure(failed).await >= before + 3.0).await;
    assert_eq!(told(), (outages + 1, ends), "{}", service.said());
    backend.server().restart().await.unwrap();
    eventually(SOON, async || told().1 == ends + 1).await;
}
