//! Instances with a cache, and their records in Redis.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use metrics_exporter_prometheus::PrometheusHandle;
use stock::internals::cache::{Cached, Settings};
use stock::internals::repository::RepositoryError;
use stock::internals::repository::{
    BoxFuture, Engine, Job, JobResult, Level, Read, StockRepository,
};
use stock::internals::store::Store;
use stock::{Change, Operation, RedisAddress, StockKey, StockRecord};
use testkit::{Mode, PATIENCE, Proxy, RedisServer, Reply, eventually};
use tokio::sync::Semaphore;

use crate::support::backends::Backend;
use crate::support::records::{make, quantity};

pub(crate) const MARK: &str = "product_stock:mark";

/// A repository that counts reads, and can delay their answers at a gate.
#[derive(Debug)]
pub(crate) struct Watched {
    inner: Arc<dyn StockRepository>,
    reads: AtomicU64,
    gate: Semaphore,
}

impl Watched {
    /// Opens the gate.
    pub(crate) fn new(store: &Arc<Store>) -> Arc<Self> {
        let inner = Arc::new(Engine::row_lock(store.clone()));
        Arc::new(Self {
            inner,
            reads: AtomicU64::new(0),
            gate: Semaphore::new(Semaphore::MAX_PERMITS),
        })
    }

    pub(crate) fn close(&self) {
        self.gate.forget_permits(usize::MAX);
    }

    pub(crate) fn open(&self) {
        self.gate.add_permits(1_000);
    }

    pub(crate) fn reads(&self) -> u64 {
        self.reads.load(Ordering::SeqCst)
    }
}

impl StockRepository for Watched {
    fn store(&self) -> &Arc<Store> {
        self.inner.store()
    }

    fn run(&self, job: Job) -> BoxFuture<'_, JobResult> {
        self.inner.run(job)
    }

    fn get(&self, key: StockKey) -> BoxFuture<'_, Result<StockRecord, RepositoryError>> {
        Box::pin(async move {
            let found = self.inner.get(key).await;
            self.reads.fetch_add(1, Ordering::SeqCst);
            self.gate.acquire().await.unwrap().forget();
            found
        })
    }
}

pub(crate) fn settings(redis: &RedisServer) -> Settings {
    let place = RedisAddress {
        host: redis.addr().ip().to_string(),
        port: redis.port(),
        password: None,
        db: 0,
        tls: false,
    };
    // The timeout is long, because the machine may be busy. Tests of the timeout set their own.
    Settings {
        redis: Some(place),
        read_timeout: Duration::from_secs(2),
        ..Settings::default()
    }
}

/// How many reads this level has answered, for all caches of the process.
pub(crate) fn reads(figures: &PrometheusHandle, level: &str) -> u64 {
    let (text, name) = (
        figures.render(),
        format!("stock_cache_reads_total{{level=\"{level}\"}} "),
    );
    text.lines()
        .find_map(|line| line.strip_prefix(&name))
        .map_or(0, |count| count.parse().unwrap())
}

/// An instance with a cache, on a store that other instances may share.
pub(crate) struct Instance {
    pub(crate) repository: Arc<Watched>,
    pub(crate) cached: Cached,
}

impl Instance {
    pub(crate) fn new(backend: &Backend, settings: &Settings) -> Self {
        let repository = Watched::new(&backend.store);
        let cached = Cached::new(repository.clone(), settings);
        Self { repository, cached }
    }

    /// An instance that already gets messages from the others.
    pub(crate) async fn connected(backend: &Backend, redis: &RedisServer) -> Self {
        let instance = Self::new(backend, &settings(redis));
        assert!(instance.cached.connected(PATIENCE).await);
        instance
    }

    /// An instance that cannot reach Redis until the proxy forwards.
    pub(crate) async fn cut_off(
        backend: &Backend,
        redis: &RedisServer,
        ttl: Duration,
    ) -> (Self, Proxy) {
        let proxy = Proxy::start(redis.addr()).await;
        proxy.set(Mode::BlackHole);
        let address = RedisAddress {
            host: "127.0.0.1".into(),
            port: proxy.addr().port(),
            password: None,
            db: 0,
            tls: false,
        };
        (
            Self::new(
                backend,
                &Settings {
                    redis: Some(address),
                    ttl,
                    ..settings(redis)
                },
            ),
            proxy,
        )
    }

    /// Waits until records are kept for longer than half a second. Without messages from other
    /// instances, they are not.
    pub(crate) async fn until_subscribed(&self) {
        let key = make(&self.cached, 1).await;
        let ttl_without_redis = Settings::default().ttl_without_redis;
        eventually(|| async {
            self.cached.read(key).await.unwrap();
            tokio::time::sleep(ttl_without_redis + Duration::from_millis(50)).await;
            self.read(key).await.level == Level::Local
        })
        .await;
    }

    pub(crate) async fn read(&self, key: StockKey) -> Read {
        self.cached.read(key).await.unwrap()
    }

    pub(crate) async fn lock(&self, key: StockKey) -> StockRecord {
        self.cached
            .change(Change::new(key, Operation::Lock, quantity(1)))
            .await
            .unwrap()
    }
}

/// The hash of a record, as an outside program would read it.
pub(crate) async fn hash(redis: &RedisServer, key: &str) -> Vec<(String, String)> {
    let Reply::List(items) = redis.command(&["HGETALL", key]).await.unwrap() else {
        panic!("no hash")
    };
    let words: Vec<_> = items
        .iter()
        .map(|item| item.text().unwrap().to_owned())
        .collect();
    words
        .chunks(2)
        .map(|pair| (pair[0].clone(), pair[1].clone()))
        .collect()
}

/// The version of a record in the present generation.
pub(crate) async fn version_in(redis: &RedisServer, key: StockKey) -> Option<u64> {
    let fields = hash(redis, &name(redis, key).await).await;
    let found = fields.into_iter().find(|(field, _)| field == "version");
    found.map(|(_, version)| version.parse().unwrap())
}

pub(crate) async fn generation(redis: &RedisServer) -> u64 {
    let generation = redis.command(&["GET", "product_stock:generation"]).await;
    generation
        .unwrap()
        .text()
        .map_or(0, |text| text.parse().unwrap())
}

pub(crate) async fn mark(redis: &RedisServer) -> String {
    let mark = redis.command(&["GET", MARK]).await.unwrap();
    mark.text().unwrap_or_default().to_owned()
}

/// Waits until the mark ends with this log number.
pub(crate) async fn until_mark_has(redis: &RedisServer, newest: u64) {
    let start = format!("{newest},");
    eventually(async || mark(redis).await.starts_with(&start)).await;
}

/// The key of a record in the present generation.
pub(crate) async fn name(redis: &RedisServer, key: StockKey) -> String {
    let (variant, warehouse) = (key.variant_id, key.warehouse_id);
    match generation(redis).await {
        0 => format!("product_stock:{variant}:{warehouse}"),
        generation => format!("product_stock:g{generation}:{variant}:{warehouse}"),
    }
}
