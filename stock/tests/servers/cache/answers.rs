//! A seller cannot reach Redis, so a reader has an old record. What each of them answers then.

use stock::internals::cache::Settings;
use stock::internals::repository::{Engine, Level, StockRepository};
use stock::{Change, Id, Operation, Request, StockKey};
use testkit::{PATIENCE, Proxy, RedisServer, eventually};

use crate::support::backends::Backend;
use crate::support::cache::Instance;
use crate::support::records::{fresh_order, lock, make, quantity};
use crate::support::service::Running;

struct Scene {
    backend: Backend,
    redis: RedisServer,
    seller: Instance,
    _proxy: Proxy,
    reader: Instance,
}

impl Scene {
    async fn new() -> Self {
        let (redis, backend) = (RedisServer::start().await.unwrap(), Backend::sqlite().await);
        let (seller, proxy) = Instance::cut_off(&backend, &redis, Settings::default().ttl).await;
        let reader = Instance::connected(&backend, &redis).await;
        Self {
            backend,
            redis,
            seller,
            _proxy: proxy,
            reader,
        }
    }

    /// Sells the only unit of a record that the reader and Redis have. Returns the request.
    async fn sell_last_unit(&self) -> (StockKey, Request) {
        let key = make(&self.reader.cached, 1).await;
        assert!(self.reader.cached.flush(PATIENCE).await);
        let sale = Request::one(lock(key, 1));
        self.seller.cached.apply(sale.clone()).await.unwrap();
        (key, sale)
    }
}

async fn available(instance: &Instance, key: StockKey) -> u64 {
    instance.read(key).await.record.levels.available()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_change_refreshes_the_stale_record_in_the_cache() {
    let scene = Scene::new().await;
    let reader = &scene.reader;
    let refused: [fn(StockKey) -> Change; 3] = [
        |key| lock(key, 1),
        |key| {
            let mut change = Change::new(key, Operation::Add, quantity(1));
            change.version = Some(0);
            change
        },
        |key| Change::new(key, Operation::Reserve, quantity(1)).order(fresh_order()),
    ];
    for change in refused {
        let (key, _) = scene.sell_last_unit().await;
        reader.cached.change(change(key)).await.unwrap_err();
        assert_eq!(available(reader, key).await, 0);

        assert!(reader.cached.flush(PATIENCE).await);
        let third = Instance::connected(&scene.backend, &scene.redis).await;
        assert_eq!(available(&third, key).await, 0, "Redis has the new record");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cached_read_is_never_older_than_a_replayed_response() {
    let scene = Scene::new().await;
    let reader = &scene.reader;
    let (key, sale) = scene.sell_last_unit().await;
    assert!(reader.cached.apply(sale).await.unwrap().replayed);
    assert_eq!(available(reader, key).await, 0);

    let (key, _) = scene.sell_last_unit().await;
    reader
        .cached
        .create(Id::new(1).unwrap(), key, quantity(1))
        .await
        .unwrap();
    assert_eq!(available(reader, key).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cached_read_is_never_older_than_an_earlier_list_log_or_feed_response() {
    let redis = RedisServer::start().await.unwrap();
    let running = Running::with(|settings| {
        settings.redis_host = Some("127.0.0.1".to_owned().into());
        settings.redis_port = redis.port();
    });
    let running = running.await;
    let (client, cache) = (&running.client, running.instance.cache().unwrap());
    assert!(cache.connected(PATIENCE).await);
    let silent = Engine::row_lock(running.instance.store().clone());
    for variant in 1..=4 {
        client.make(variant, 1).await;
        assert!(cache.flush(PATIENCE).await);
        let sale = Request::one(lock(StockKey::new(variant, 0).unwrap(), 1));
        let shown = match variant {
            1 => "/v1/stocks?variant_id=1".to_owned(),
            2 => "/v1/stocks/2/0/logs".to_owned(),
            3 => "/v1/changes?after=0".to_owned(),
            _ => format!("/v1/requests/{}", sale.request_id),
        };
        silent.apply(sale).await.unwrap();
        client.get(&shown).await.ok();
        let record = client.get(&format!("/v1/stocks/{variant}/0")).await.ok();
        assert_eq!(record["available_stock"], 0, "after {shown}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sold_out_record_stays_in_the_cache_while_orders_are_rejected() {
    let (redis, backend) = (RedisServer::start().await.unwrap(), Backend::sqlite().await);
    let instance = Instance::connected(&backend, &redis).await;
    let key = make(&instance.cached, 0).await;
    let is_cached = async || {
        instance.read(key).await;
        instance.cached.change(lock(key, 1)).await.unwrap_err();
        instance.read(key).await.level == Level::Local
    };
    eventually(is_cached).await;
}
