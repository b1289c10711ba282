//! The cache, with real Redis servers that are slow, down, paused or restarted.

mod deployments;

use crate::{backends, suite};

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use backends::Backend;
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use stock::cache::{self, Cached, Settings, Warmed};
use stock::error::RepositoryError;
use stock::operation::{Id, Operation, StockKey};
use stock::record::StockRecord;
use stock::redis_address::RedisAddress;
use stock::repository::{BoxFuture, Level, Read, RowLock, StockRepository};
use stock::request::{Change, Request, RequestId};
use stock::store::Store;
use stock::unit_of_work::{Answer, Rejection};
use suite::{fresh_key, make, quantity};
use testkit::{Mode, Proxy, RedisServer, Reply, Restart, eventually};
use tokio::sync::Semaphore;

/// Time limit for messages on a busy machine.
const SOON: Duration = Duration::from_secs(20);

/// A repository that counts reads, and can delay their answers at a gate.
#[derive(Debug)]
struct Watched {
    inner: Arc<dyn StockRepository>,
    reads: AtomicU64,
    gate: Semaphore,
}

impl Watched {
    /// Opens the gate.
    fn new(store: &Arc<Store>) -> Arc<Self> {
        let inner = Arc::new(RowLock::new(store.clone()));
        Arc::new(Self {
            inner,
            reads: AtomicU64::new(0),
            gate: Semaphore::new(Semaphore::MAX_PERMITS),
        })
    }

    fn close(&self) {
        self.gate.forget_permits(usize::MAX);
    }

    fn open(&self) {
        self.gate.add_permits(1_000);
    }

    fn reads(&self) -> u64 {
        self.reads.load(Ordering::SeqCst)
    }
}

impl StockRepository for Watched {
    fn store(&self) -> &Arc<Store> {
        self.inner.store()
    }

    fn apply(&self, request: Request) -> BoxFuture<'_, Result<Answer, RepositoryError>> {
        self.inner.apply(request)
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

fn settings(redis: &RedisServer) -> Settings {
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
        patience: Duration::from_secs(2),
        ..Settings::default()
    }
}

/// How many reads this level has answered, for all caches of the process.
fn reads(figures: &PrometheusHandle, level: &str) -> u64 {
    let (text, name) = (
        figures.render(),
        format!("stock_cache_reads_total{{level=\"{level}\"}} "),
    );
    text.lines()
        .find_map(|line| line.strip_prefix(&name))
        .map_or(0, |count| count.parse().unwrap())
}

/// An instance with a cache, on a store that other instances may share.
struct Instance {
    repository: Arc<Watched>,
    cached: Cached,
}

impl Instance {
    fn new(backend: &Backend, settings: &Settings) -> Self {
        let repository = Watched::new(&backend.store);
        let cached = Cached::new(repository.clone(), settings);
        Self { repository, cached }
    }

    /// An instance that already gets messages from the others.
    async fn connected(backend: &Backend, redis: &RedisServer) -> Self {
        let instance = Self::new(backend, &settings(redis));
        instance.hears().await;
        instance
    }

    /// An instance that cannot reach Redis until the proxy forwards.
    async fn cut_off(backend: &Backend, redis: &RedisServer, ttl: Duration) -> (Self, Proxy) {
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

    /// Waits until records are kept for longer than half a second. Without messages from other instances, they are not.
    async fn hears(&self) {
        let key = make(&self.cached, 1).await;
        let blind = Settings::default().blind;
        eventually(SOON, || async {
            self.cached.read(key).await.unwrap();
            tokio::time::sleep(blind + Duration::from_millis(50)).await;
            self.read(key).await.level == Level::Local
        })
        .await;
    }

    async fn read(&self, key: StockKey) -> Read {
        self.cached.read(key).await.unwrap()
    }

    async fn lock(&self, key: StockKey) -> StockRecord {
        self.cached
            .change(Change::new(key, Operation::Lock, quantity(1)))
            .await
            .unwrap()
    }
}

/// The hash of a record, as an outside program would read it.
async fn hash(redis: &RedisServer, key: &str) -> Vec<(String, String)> {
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

async fn version_in(redis: &RedisServer, key: &str) -> Option<u64> {
    let found = hash(redis, key)
        .await
        .into_iter()
        .find(|(field, _)| field == "version");
    found.map(|(_, version)| version.parse().unwrap())
}

fn name(key: StockKey) -> String {
    format!("product_stock:{}:{}", key.variant_id, key.warehouse_id)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cached_repository_is_a_repository() {
    let figures = PrometheusBuilder::new().install_recorder().unwrap();
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let cached = Cached::new(backend.row_lock(), &settings(&redis));
    suite::check(Arc::new(cached.clone()), backend.store.clone()).await;
    assert!(reads(&figures, "local") > 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn cached_instances_side_by_side_lose_nothing() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::shared());
    let redis = redis.unwrap();
    let instance =
        || Arc::new(Cached::new(backend.row_lock(), &settings(&redis))) as Arc<dyn StockRepository>;
    suite::together(&[instance(), instance()], backend.store.clone()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_level_answers_and_says_so() {
    let figures = PrometheusBuilder::new().install_recorder().unwrap();
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let (first, second) = tokio::join!(
        Instance::connected(&backend, &redis),
        Instance::connected(&backend, &redis)
    );
    let key = make(backend.row_lock().as_ref(), 10).await;
    let before = ["local", "redis", "database"].map(|level| reads(&figures, level));
    assert_eq!(first.read(key).await.level, Level::Database);
    assert_eq!(first.read(key).await.level, Level::Local);
    eventually(SOON, || async {
        version_in(&redis, &name(key)).await == Some(0)
    })
    .await;
    assert_eq!(second.read(key).await.level, Level::Redis);
    assert_eq!(second.read(key).await.level, Level::Local);
    let after = ["local", "redis", "database"].map(|level| reads(&figures, level));
    assert_eq!(
        std::array::from_fn(|level| after[level] - before[level]),
        [2, 1, 1]
    );

    let record = first.lock(key).await;
    eventually(SOON, || async {
        version_in(&redis, &name(key)).await == Some(1)
    })
    .await;
    let expected = [
        ("id", record.id.to_string()),
        ("product_id", "1".into()),
        ("stock", "10".into()),
        ("available_stock", "9".into()),
        ("locked_stock", "1".into()),
        ("reserved_stock", "0".into()),
        ("version", "1".into()),
    ];
    assert_eq!(
        hash(&redis, &name(key)).await,
        expected.map(|(field, value)| (field.to_owned(), value))
    );
    let Reply::Int(ttl) = redis.command(&["PTTL", &name(key)]).await.unwrap() else {
        panic!("no time to live")
    };
    assert!((200_000..=300_000).contains(&ttl), "{ttl} ms");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_reader_does_not_bring_back_what_it_read() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let (slow, quick) = tokio::join!(
        Instance::connected(&backend, &redis),
        Instance::connected(&backend, &redis)
    );
    let key = make(backend.row_lock().as_ref(), 10).await;
    slow.repository.close();
    let (reads, cached) = (slow.repository.reads(), slow.cached.clone());
    let reading = tokio::spawn(async move { cached.read(key).await.unwrap() });
    eventually(SOON, || async { slow.repository.reads() > reads }).await;

    // The slow instance has read version 0, and has not received it yet.
    quick.lock(key).await;
    eventually(SOON, || async {
        version_in(&redis, &name(key)).await == Some(1)
    })
    .await;
    slow.repository.open();
    assert_eq!(
        reading.await.unwrap().record.version,
        0,
        "it began before the change"
    );

    // This message comes after all others of the instance.
    let other = slow.lock(make(&slow.cached, 1).await).await;
    eventually(SOON, || async {
        version_in(&redis, &name(other.key)).await == Some(1)
    })
    .await;
    assert_eq!(version_in(&redis, &name(key)).await, Some(1));
    eventually(SOON, || async { slow.read(key).await.record.version == 1 }).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_reader_goes_to_the_database_for_all() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let instance = Instance::connected(&backend, &redis).await;
    let key = make(backend.row_lock().as_ref(), 10).await;
    let before = instance.repository.reads();
    instance.repository.close();
    let mut readers = tokio::task::JoinSet::new();
    let started = Arc::new(AtomicU64::new(0));
    for _ in 0..50 {
        let (cached, started) = (instance.cached.clone(), started.clone());
        readers.spawn(async move {
            started.fetch_add(1, Ordering::SeqCst);
            cached.read(key).await.unwrap()
        });
    }
    eventually(SOON, || async {
        started.load(Ordering::SeqCst) == 50 && instance.repository.reads() > before
    })
    .await;
    // When the reading caller is cancelled, another one reads instead.
    instance.repository.open();
    for read in readers.join_all().await {
        assert_eq!(read.record.version, 0);
    }
    assert_eq!(instance.repository.reads() - before, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_elsewhere_are_heard_of() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let (first, second) = tokio::join!(
        Instance::connected(&backend, &redis),
        Instance::connected(&backend, &redis)
    );
    let key = make(&first.cached, 10).await;
    for version in 1..=5 {
        first.read(key).await;
        assert_eq!(first.read(key).await.level, Level::Local);
        let reads = first.repository.reads();
        second.lock(key).await;
        eventually(SOON, || async {
            first.read(key).await.record.version == version
        })
        .await;
        assert_eq!(first.repository.reads(), reads, "Redis had it");
    }
}

/// Messages go to all clients of a Redis, no matter which database they use.
#[tokio::test(flavor = "multi_thread")]
async fn another_environment_on_the_same_redis_does_not_empty_the_cache() {
    let redis = RedisServer::start().await.unwrap();
    let (production, staging) = tokio::join!(Backend::sqlite(), Backend::sqlite());
    let mut other = settings(&redis);
    other.redis.as_mut().unwrap().db = 1;
    let (first, writer, reader) = (
        Instance::new(&production, &settings(&redis)),
        Instance::new(&staging, &other),
        Instance::new(&staging, &other),
    );
    tokio::join!(first.hears(), writer.hears(), reader.hears());
    let key = make(&first.cached, 10).await;
    staging
        .store
        .create(Id::new(1).unwrap(), key, quantity(10))
        .await
        .unwrap();
    first.read(key).await;
    reader.read(key).await;
    writer.lock(key).await;
    eventually(SOON, || async {
        reader.read(key).await.record.version == 1
    })
    .await;
    assert_eq!(first.read(key).await.level, Level::Local);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_reads_its_own_writes_in_any_state_of_redis() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let instance = Instance::connected(&backend, &redis).await;
    let key = make(&instance.cached, 10).await;
    instance.read(key).await;
    eventually(SOON, || async {
        version_in(&redis, &name(key)).await == Some(0)
    })
    .await;
    let old = hash(&redis, &name(key)).await;
    instance.lock(key).await;
    eventually(SOON, || async {
        version_in(&redis, &name(key)).await == Some(1)
    })
    .await;

    // Redis comes back with slightly older data, as after a failover to a replica.
    redis.restart(Restart::Empty).await.unwrap();
    let mut command = vec!["HSET".to_owned(), name(key)];
    command.extend(old.into_iter().flat_map(|(field, value)| [field, value]));
    let command: Vec<_> = command.iter().map(String::as_str).collect();
    redis.command(&command).await.unwrap();
    instance.hears().await;
    assert_eq!(instance.read(key).await.record.version, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_given_again_is_not_news() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let key = make(backend.row_lock().as_ref(), 10).await;
    let request =
        Request::one(Change::new(key, Operation::Lock, quantity(1))).id(RequestId::make());
    backend.row_lock().apply(request.clone()).await.unwrap();
    backend
        .row_lock()
        .change(Change::new(key, Operation::Lock, quantity(1)))
        .await
        .unwrap();
    let instance = Instance::connected(&backend, &redis).await;
    let answer = instance.cached.apply(request).await.unwrap();
    assert!(
        answer.replayed && answer.records[0].version == 1,
        "{answer:?}"
    );
    assert_eq!(instance.read(key).await.record.version, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_redis_that_is_killed_and_comes_back_is_used_again() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let (first, second) = tokio::join!(
        Instance::connected(&backend, &redis),
        Instance::connected(&backend, &redis)
    );
    let key = make(&first.cached, 10).await;
    first.read(key).await;
    redis.kill().await.unwrap();
    second.lock(key).await;
    assert_eq!(second.read(key).await.record.version, 1, "its own change");
    // No messages arrive. So local records are dropped, and new ones kept only for a moment.
    eventually(SOON, || async { first.read(key).await.record.version == 1 }).await;

    redis.restart(Restart::Empty).await.unwrap();
    tokio::join!(first.hears(), second.hears());
    // Records that were committed meanwhile are written to Redis.
    eventually(SOON, || async {
        version_in(&redis, &name(key)).await == Some(1)
    })
    .await;
    first.read(key).await;
    second.lock(key).await;
    let reads = first.repository.reads();
    eventually(SOON, || async { first.read(key).await.record.version == 2 }).await;
    assert_eq!(first.repository.reads(), reads, "Redis had it");
}

#[tokio::test(flavor = "multi_thread")]
async fn alone_a_redis_that_hangs_delays_no_reader_for_long() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let settings = Settings {
        blind: Duration::ZERO,
        patience: Duration::from_millis(50),
        ..settings(&redis)
    };
    let instance = Instance::new(&backend, &settings);
    let key = make(&instance.cached, 1_000_000).await;
    eventually(SOON, || async {
        version_in(&redis, &name(key)).await == Some(0)
    })
    .await;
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
        assert!(
            matches!(
                missing,
                Err(RepositoryError::Rejected(Rejection::NotFound { .. }))
            ),
            "{missing:?}"
        );
        slowest = slowest.max(asked.elapsed());
    }
    assert!(slowest < Duration::from_millis(500), "{slowest:?}");
    assert!(version > 20, "{version} changes in three seconds");

    redis.resume().await.unwrap();
    eventually(SOON, || async {
        version_in(&redis, &name(key)).await == Some(version)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn warm_records_are_at_hand() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let (first, second) = tokio::join!(
        Instance::connected(&backend, &redis),
        Instance::connected(&backend, &redis)
    );
    let mut keys = Vec::new();
    for _ in 0..20 {
        keys.push(make(backend.row_lock().as_ref(), 10).await);
    }
    let mut wanted = keys.clone();
    wanted.push(fresh_key());
    let reads = (first.repository.reads(), second.repository.reads());
    assert_eq!(
        first.cached.warm(&wanted).await.unwrap(),
        Warmed {
            redis: 0,
            database: 20,
            missing: 1
        }
    );
    for key in &keys {
        eventually(SOON, async || {
            version_in(&redis, &name(*key)).await == Some(0)
        })
        .await;
    }
    assert_eq!(
        second.cached.warm(&wanted).await.unwrap(),
        Warmed {
            redis: 20,
            database: 0,
            missing: 1
        }
    );
    for key in keys {
        assert_eq!(first.read(key).await.level, Level::Local);
        assert_eq!(second.read(key).await.level, Level::Local);
    }
    assert_eq!((first.repository.reads(), second.repository.reads()), reads);
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_restore_clearing_forgets_newer_versions() {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    let (first, second) = tokio::join!(
        Instance::connected(&backend, &redis),
        Instance::connected(&backend, &redis)
    );
    let key = make(&first.cached, 10).await;
    first.lock(key).await;
    first.lock(key).await;
    eventually(SOON, || async {
        second.read(key).await.record.version == 2
    })
    .await;

    // Restores the earlier state of the database.
    let variant = key.variant_id;
    backend
        .by_hand(&format!(
            "DELETE FROM product_stock_logs WHERE variant_id = {variant}"
        ))
        .await;
    let before = "available_stock = 10, locked_stock = 0, version = 0";
    backend
        .by_hand(&format!(
            "UPDATE product_stocks SET {before} WHERE variant_id = {variant}"
        ))
        .await;
    assert_eq!(
        first.read(key).await.record.version,
        2,
        "no message has come"
    );

    let place = settings(&redis).redis.unwrap();
    let (generation, removed) = cache::clear(&place).await.unwrap();
    assert!(generation == 1 && removed >= 1, "{generation}, {removed}");
    for instance in [&first, &second] {
        eventually(SOON, || async {
            instance.read(key).await.record.version == 0
        })
        .await;
    }
    let later = Instance::connected(&backend, &redis).await;
    assert_eq!(later.lock(key).await.version, 1);
    for instance in [&first, &second] {
        eventually(SOON, || async {
            instance.read(key).await.record.version == 1
        })
        .await;
    }
    let name = format!("product_stock:g1:{}:0", key.variant_id);
    eventually(SOON, || async {
        version_in(&redis, &name).await == Some(1)
    })
    .await;
    assert_eq!(
        redis.keys("product_stock:[0-9]*:0").await,
        Vec::<String>::new()
    );
}

/// The instance learns of the new generation only after its commit.
#[tokio::test(flavor = "multi_thread")]
async fn a_change_just_after_a_clearing_reaches_other_instances() {
    let (redis, backend) = (RedisServer::start().await.unwrap(), Backend::sqlite().await);
    cache::clear(&settings(&redis).redis.unwrap())
        .await
        .unwrap();
    let reader = Instance::connected(&backend, &redis).await;
    let key = make(&reader.cached, 10).await;
    assert!(reader.cached.flush(SOON).await);
    let (writer, proxy) = Instance::cut_off(&backend, &redis, Settings::default().ttl).await;
    writer.lock(key).await;
    proxy.set(Mode::Forward);
    eventually(SOON, || async {
        reader.read(key).await.record.version == 1
    })
    .await;
}

/// An instance is cut off until the newer version of another instance has expired in Redis.
#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_waited_too_long_does_not_bring_back_an_old_version() {
    let (redis, backend) = (RedisServer::start().await.unwrap(), Backend::sqlite().await);
    let ttl = Duration::from_secs(2);
    let (late, proxy) = Instance::cut_off(&backend, &redis, ttl).await;
    let key = make(&late.cached, 10).await;
    let other = Instance::new(
        &backend,
        &Settings {
            ttl,
            ..settings(&redis)
        },
    );
    other.lock(key).await;
    assert!(other.cached.flush(SOON).await);
    eventually(SOON, || async {
        version_in(&redis, &name(key)).await.is_none()
    })
    .await;
    proxy.set(Mode::Forward);
    assert!(late.cached.flush(SOON).await);
    assert_eq!(other.read(key).await.record.version, 1);
}

/// The newer version keeps older writes of other instances out, so it must stay.
#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_waited_too_long_leaves_a_newer_version_alone() {
    let (redis, backend) = (RedisServer::start().await.unwrap(), Backend::sqlite().await);
    let (late, proxy) = Instance::cut_off(&backend, &redis, Duration::from_millis(1)).await;
    let key = make(&late.cached, 10).await;
    let other = Instance::new(&backend, &settings(&redis));
    other.lock(key).await;
    assert!(other.cached.flush(SOON).await);
    proxy.set(Mode::Forward);
    assert!(late.cached.flush(SOON).await);
    assert_eq!(version_in(&redis, &name(key)).await, Some(1));
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_redis_there_is_this_process_for_a_moment() {
    let backend = Backend::sqlite().await;
    let first = Instance::new(
        &backend,
        &Settings {
            blind: SOON,
            ..Settings::default()
        },
    );
    let second = Instance::new(&backend, &Settings::default());
    let key = make(&first.cached, 10).await;
    second.read(key).await;
    first.lock(key).await;
    assert_eq!(
        first.read(key).await,
        Read {
            record: first.cached.get(key).await.unwrap(),
            level: Level::Local
        }
    );
    eventually(SOON, || async {
        second.read(key).await.record.version == 1
    })
    .await;
}
