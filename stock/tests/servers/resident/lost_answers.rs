//! Lost answers of Redis: the repository finds the outcome, or reports it as unknown. Requests that
//! were never sent are refused.

use std::sync::Arc;
use std::time::Duration;

use stock::internals::repository::ResidentConfig;
use stock::internals::repository::{Resident, StockRepository};
use stock::{Request, RequestId, StockKey};
use testkit::{Mode, PATIENCE, Proxy, RedisServer, Reply, eventually};

use crate::support::backends::{Backend, sim_locks};
use crate::support::records::{self, lock};

/// A repository that reaches Redis through a proxy, with a short timeout.
struct Scene {
    backend: Backend,
    redis: RedisServer,
    proxy: Proxy,
    resident: Arc<Resident>,
    key: StockKey,
}

impl Scene {
    async fn new(backend: Backend, retry_timeout: Duration) -> Self {
        let redis = RedisServer::start().await.unwrap();
        let proxy = Proxy::start(redis.addr()).await;
        let config = ResidentConfig {
            retry_timeout,
            ..ResidentConfig::new(format!("redis://{}", proxy.addr()))
        };
        let resident = Resident::open(backend.store.clone(), sim_locks(), config)
            .await
            .unwrap();
        let key = records::make(&resident, 10).await;
        // With a short timeout, a stall can fail any request.
        let first = Request::one(lock(key, 1)).id(RequestId::generate());
        eventually(async || resident.apply(first.clone()).await.is_ok()).await;
        Self {
            backend,
            redis,
            proxy,
            resident: Arc::new(resident),
            key,
        }
    }

    /// Sends an order that Redis accepts, but whose answer is lost.
    async fn unanswered(&self, request: &Request) -> tokio::task::JoinHandle<Outcome> {
        self.proxy.set(Mode::BlackHoleReplies);
        let (resident, request) = (self.resident.clone(), request.clone());
        let id = request.request_id.clone();
        let asked = tokio::spawn(async move { resident.apply(request).await });
        let known = ["ZSCORE", "product_stock:resident:requests", id.as_str()];
        eventually(async || matches!(self.redis.command(&known).await, Ok(Reply::Text(_)))).await;
        asked
    }

    fn request(&self) -> Request {
        Request::one(lock(self.key, 2)).id(RequestId::generate())
    }
}

type Outcome = Result<stock::Answer, stock::internals::repository::RepositoryError>;

#[tokio::test(flavor = "multi_thread")]
async fn an_order_whose_redis_reply_is_lost_succeeds_and_is_applied_once() {
    let scene = Scene::new(Backend::sqlite().await, PATIENCE).await;
    let request = scene.request();
    let asked = scene.unanswered(&request).await;
    scene.proxy.reset_connections();
    scene.proxy.set(Mode::Forward);
    let answer = asked.await.unwrap().unwrap();
    assert_eq!(
        (answer.records[0].levels.locked(), answer.replayed),
        (3, false),
        "it is the first answer"
    );
    assert!(scene.resident.apply(request).await.unwrap().replayed);
    scene.resident.wait_for_write_back(PATIENCE).await.unwrap();
    let audit = records::reconciled_audit(scene.backend.store.as_ref(), scene.key).await;
    assert_eq!((audit.record.version, audit.record.levels.locked()), (2, 3));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_fails_with_outcome_unknown_if_redis_never_replies() {
    let scene = Scene::new(Backend::sqlite().await, Duration::from_secs(1)).await;
    let request = scene.request();
    let error = scene.unanswered(&request).await.await.unwrap().unwrap_err();
    assert_eq!(error.code(), "outcome_unknown", "{error:?}");
    assert!(
        error.to_string().contains(request.request_id.as_str()),
        "{error}"
    );
    scene.proxy.set(Mode::Forward);
    scene.proxy.reset_connections();
    eventually(async || {
        let retry = scene.resident.apply(request.clone()).await;
        match retry {
            Ok(answer) => assert!(answer.replayed),
            // The retry waits for the database, and a stall can use up its second.
            Err(error) if error.code() == "overloaded" => return false,
            Err(error) => panic!("{error:?}"),
        }
        true
    })
    .await;
    assert_eq!(
        scene.resident.get(scene.key).await.unwrap().levels.locked(),
        3
    );
}

/// The answer of Redis is lost, and the database does not answer either.
#[tokio::test(flavor = "multi_thread")]
async fn a_lost_redis_reply_with_the_database_down_gives_outcome_unknown() {
    let scene = Scene::new(Backend::own_server().await, Duration::from_secs(1)).await;
    let asked = scene.unanswered(&scene.request()).await;
    scene.backend.server().kill().await.unwrap();
    scene.proxy.reset_connections();
    scene.proxy.set(Mode::Forward);
    let error = asked.await.unwrap().unwrap_err();
    assert_eq!(error.code(), "outcome_unknown", "{error:?}");
}

/// Nothing was sent, so nothing is unknown.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_fails_with_resident_unavailable_while_redis_is_down() {
    let scene = Scene::new(Backend::sqlite().await, Duration::from_millis(300)).await;
    scene.redis.kill().await.unwrap();
    // By then, the client has noticed the end of its connection.
    eventually(async || scene.resident.get(scene.key).await.is_err()).await;
    let error = scene.resident.apply(scene.request()).await.unwrap_err();
    assert_eq!(error.code(), "resident_unavailable", "{error:?}");
}

/// Each request tries for its whole time, but the server gets few logins.
#[tokio::test(flavor = "multi_thread")]
async fn after_a_redis_password_change_orders_fail_without_a_reconnect_storm() {
    let scene = Scene::new(Backend::sqlite().await, Duration::from_secs(1)).await;
    let early = redis::Client::open(scene.redis.url()).unwrap();
    let mut early = early.get_multiplexed_async_connection().await.unwrap();
    let connections = async |early: &mut redis::aio::MultiplexedConnection| {
        let info: String = redis::cmd("INFO")
            .arg("stats")
            .query_async(early)
            .await
            .unwrap();
        let count = info
            .lines()
            .find_map(|line| line.strip_prefix("total_connections_received:"))
            .unwrap();
        count.trim().parse::<u64>().unwrap()
    };
    scene
        .redis
        .command(&["CONFIG", "SET", "requirepass", "new"])
        .await
        .unwrap();
    let before = connections(&mut early).await;
    scene.proxy.reset_connections();
    eventually(async || scene.resident.get(scene.key).await.is_err()).await;
    let error = scene.resident.apply(scene.request()).await.unwrap_err();
    assert_eq!(error.code(), "resident_unavailable", "{error:?}");
    let logins = connections(&mut early).await - before;
    assert!((1..10).contains(&logins), "{logins}");
}
