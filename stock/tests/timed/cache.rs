//! How soon pages show a change, the cache with a Redis that hangs, and a cache that is warmed.

use std::assert_matches;
use std::time::{Duration, Instant};

use stock::internals::cache::Settings;
use stock::internals::domain::Rejection;
use stock::internals::repository::RepositoryError;
use stock::internals::repository::StockRepository;
use stock::{Id, StockKey};
use testkit::{PATIENCE, RedisServer, eventually};

use crate::checks::following;
use crate::support::backends::Backend;
use crate::support::cache::{Instance, settings, version_in};
use crate::support::cached_shop::CachedShop;
use crate::support::program::{Service, run};
use crate::support::records::{fresh_key, make, quantity};

#[tokio::test(flavor = "multi_thread")]
async fn pages_show_the_commit_of_any_process_within_three_seconds() {
    let shop = async || {
        let mut shop = CachedShop::on_mariadb().await;
        shop.patience = Duration::from_secs(3);
        shop
    };
    let shops = tokio::join!(shop(), shop(), shop(), shop());
    tokio::join!(
        following::a_library_without_redis(&shops.0),
        following::a_cart_that_expires_while_no_instance_runs(&shops.1),
        following::an_import_with_other_redis_settings(&shops.2),
        following::writers_that_end_before_they_tell_redis(&shops.3),
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hung_cache_redis_delays_reads_and_writes_only_briefly() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let settings = Settings {
        ttl_without_redis: Duration::ZERO,
        read_timeout: Duration::from_millis(50),
        ..settings(&redis)
    };
    let instance = Instance::new(&backend, &settings);
    assert!(instance.cached.connected(PATIENCE).await);
    let key = make(&instance.cached, 1_000_000).await;
    eventually(|| async { version_in(&redis, key).await == Some(0) }).await;
    redis.pause().await.unwrap();

    let mut slowest = Duration::ZERO;
    let started = Instant::now();
    let mut version = 0;
    while started.elapsed() < Duration::from_secs(3) {
        let asked = Instant::now();
        version += 1;
        assert_eq!(instance.lock(key).await.version, version);
        assert_eq!(instance.read(key).await.record.version, version);
        let missing = instance.cached.read(fresh_key()).await;
        assert_matches!(
            missing,
            Err(RepositoryError::Rejected(Rejection::NotFound { .. }))
        );
        slowest = slowest.max(asked.elapsed());
    }
    assert!(slowest < Duration::from_millis(500), "{slowest:?}");
    assert!(version > 20, "{version} changes in three seconds");

    redis.resume().await.unwrap();
    eventually(|| async { version_in(&redis, key).await == Some(version) }).await;
}

/// Records in `STOCK_CACHE_WARM` are in Redis, and in the cache of a new instance, before the first
/// request.
#[tokio::test(flavor = "multi_thread")]
async fn cache_warming_loads_the_listed_records_before_the_first_request() {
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
    let _running = Instance::connected(&backend, &redis).await;
    let warmed = run(&["cache", "warm", "1/0", "2/0", "9/0"], &settings).await;
    assert!(warmed.status.success(), "{warmed:?}");
    let said = String::from_utf8(warmed.stdout).unwrap();
    assert!(
        said.starts_with("2 records loaded into ") && said.contains("1 do not exist"),
        "{said}"
    );
    let mut keys = redis.keys("product_stock:*:0").await;
    keys.sort_unstable();
    assert_eq!(keys, ["product_stock:g1:1:0", "product_stock:g1:2:0"]);

    let mut with_list = settings.to_vec();
    with_list.push(("STOCK_CACHE_WARM", "2/0, 3/0"));
    let service = Service::start(&with_list).await;
    eventually(async || service.log().contains("the cache is warm")).await;
    for (variant, level) in [(1, "redis"), (2, "local"), (3, "local")] {
        let answer = service.get(&format!("/v1/stocks/{variant}/0")).await;
        assert_eq!(answer.headers()["x-cache"], level, "variant {variant}");
    }
    let wrong = run(&["cache", "warm", ""], &settings).await;
    assert_eq!(wrong.status.code(), Some(2), "{wrong:?}");
}
