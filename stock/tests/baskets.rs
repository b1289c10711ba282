//! Requests over several records, from several instances at once: each is carried out completely or not at all, and in
//! time. An instance that stops in the middle of one delays the others only once.

use crate::{backends, program, suite, worker};

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use backends::{Backend, leased, locks, locks_on, sim_locks, sim_nodes};
use program::Service;
use rand::seq::IndexedRandom as _;
use serde_json::{Value, json};
use stock::error::RepositoryError;
use stock::operation::{Operation, StockKey};
use stock::repository::{Redlocked, RowLock, StockRepository};
use stock::request::{Change, Request, RequestId};
use testkit::{RedisServer, SqlServer, eventually};
use tokio::task::JoinSet;
use worker::{TTL, Worker, urls};

/// The rows are written and locked, and COMMIT has not been sent.
const BEFORE_COMMIT: &str = "redlocked-before-commit";

/// The number of records, and the units of each.
const RECORDS: usize = 12;
const UNITS: u64 = 60;

/// How long a request may wait in these tests.
const WAIT: Duration = Duration::from_secs(5);

fn basket(keys: &[StockKey]) -> Request {
    let changes = keys
        .iter()
        .map(|key| Change::new(*key, Operation::Lock, suite::quantity(1)));
    Request::batch(changes.collect()).id(RequestId::make())
}

async fn make(repository: &dyn StockRepository, records: usize, units: u64) -> Vec<StockKey> {
    let mut keys = Vec::new();
    for _ in 0..records {
        keys.push(suite::make(repository, units).await);
    }
    keys
}

/// Buys baskets of one to five random records until all records are sold out.
async fn buy_out(
    repository: Arc<dyn StockRepository>,
    keys: Vec<StockKey>,
    sold: Arc<Mutex<Vec<(RequestId, usize)>>>,
) {
    let mut left = keys;
    while !left.is_empty() {
        let lines = rand::random_range(1..=5);
        let keys: Vec<_> = left.sample(&mut rand::rng(), lines).copied().collect();
        let (request, asked) = (basket(&keys), Instant::now());
        let id = request.request_id.clone();
        match repository.apply(request).await {
            Ok(answer) => {
                assert_eq!((answer.records.len(), answer.replayed), (keys.len(), false));
                sold.lock().unwrap().push((id, keys.len()));
            }
            // A smaller basket may still succeed.
            Err(error) if error.code() == "insufficient_stock" && keys.len() > 1 => {}
            Err(error) if error.code() == "insufficient_stock" => {
                left.retain(|key| *key != keys[0]);
            }
            Err(error) => panic!("{error:?}"),
        }
        assert!(
            asked.elapsed() < WAIT,
            "a request took {:?}",
            asked.elapsed()
        );
    }
}

/// Several instances sell the same records until nothing is left.
async fn instances_sell_out(backend: &Backend, beside_row_lock: bool) {
    let nodes = sim_nodes();
    let keys = make(backend.row_lock().as_ref(), RECORDS, UNITS).await;
    let mut instances: Vec<Arc<dyn StockRepository>> = Vec::new();
    for _ in 0..2 {
        instances.push(Arc::new(
            Redlocked::new(leased(&backend.url).await, locks_on(&nodes)).wait(WAIT),
        ));
    }
    if beside_row_lock {
        instances.push(Arc::new(RowLock::new(backend.store.clone())));
    }
    let (sold, mut buyers) = (Arc::new(Mutex::new(Vec::new())), JoinSet::new());
    for instance in instances.iter().cycle().take(8 * instances.len()) {
        buyers.spawn(buy_out(instance.clone(), keys.clone(), sold.clone()));
    }
    while let Some(buyer) = buyers.join_next().await {
        buyer.unwrap();
    }
    for key in keys {
        let audit = suite::explained(backend.store.as_ref(), key).await;
        let levels = audit.record.levels;
        assert_eq!(
            (levels.available(), levels.locked(), audit.log.entries),
            (0, UNITS, UNITS),
            "all of it was sold"
        );
    }
    let sold = std::mem::take(&mut *sold.lock().unwrap());
    assert_eq!(
        sold.iter().map(|(_, lines)| *lines as u64).sum::<u64>(),
        RECORDS as u64 * UNITS
    );
    for (id, lines) in sold {
        let entries = backend.store.find_requests(&[id]).await.unwrap();
        assert_eq!(
            entries.len(),
            lines,
            "an answered basket is in the log completely"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn instances_sell_out_on_mariadb() {
    instances_sell_out(&Backend::mariadb().await, false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn instances_sell_out_beside_row_locks_on_mariadb() {
    instances_sell_out(&Backend::mariadb().await, true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn container_instances_sell_out_on_mysql9() {
    let backend = Backend::on(SqlServer::container_mysql9().await.unwrap()).await;
    instances_sell_out(&backend, false).await;
    instances_sell_out(&backend, true).await;
}

/// Clients of some instances that order baskets until they are stopped. Records the time of the slowest basket.
struct Rush {
    slowest: Arc<AtomicU64>,
    is_over: Arc<AtomicBool>,
    clients: JoinSet<u64>,
}

impl Rush {
    /// Each basket has two random records.
    fn over(instances: &[Redlocked], clients: usize, keys: &[StockKey]) -> Self {
        let (slowest, is_over) = (
            Arc::new(AtomicU64::new(0)),
            Arc::new(AtomicBool::new(false)),
        );
        let mut rush = Self {
            slowest,
            is_over,
            clients: JoinSet::new(),
        };
        for instance in instances.iter().cycle().take(clients * instances.len()) {
            let (instance, keys) = (instance.clone(), keys.to_vec());
            let (slowest, is_over) = (rush.slowest.clone(), rush.is_over.clone());
            rush.clients.spawn(async move {
                let mut done = 0;
                while !is_over.load(Ordering::SeqCst) {
                    let (keys, asked) = (
                        keys.sample(&mut rand::rng(), 2)
                            .copied()
                            .collect::<Vec<_>>(),
                        Instant::now(),
                    );
                    instance.apply(basket(&keys)).await.unwrap();
                    slowest.fetch_max(
                        u64::try_from(asked.elapsed().as_millis()).unwrap(),
                        Ordering::SeqCst,
                    );
                    done += 1;
                }
                done
            });
        }
        rush
    }

    /// The time of the slowest basket since the last call.
    fn slowest(&self) -> Duration {
        Duration::from_millis(self.slowest.swap(0, Ordering::SeqCst))
    }

    /// Ends the clients. Returns the number of baskets.
    async fn end(mut self) -> u64 {
        self.is_over.store(true, Ordering::SeqCst);
        let mut done = 0;
        while let Some(client) = self.clients.join_next().await {
            done += client.unwrap();
        }
        done
    }
}

/// Three running instances, and a fourth one in another process that has stopped in the middle of a basket.
struct Stopped {
    process: Worker,
    /// The records of its basket.
    own: Vec<StockKey>,
    others: Vec<StockKey>,
    instances: Vec<Redlocked>,
    _nodes: Vec<RedisServer>,
}

impl Stopped {
    async fn on(backend: &Backend) -> Self {
        let nodes = RedisServer::fleet(3).await.unwrap();
        let mut instances = Vec::new();
        for _ in 0..3 {
            instances.push(worker::repository(&backend.url, &urls(&nodes)).await);
        }
        let own = make(backend.row_lock().as_ref(), 3, 1_000_000).await;
        let others = make(backend.row_lock().as_ref(), 8, 1_000_000).await;
        let mut process = Worker::start(&backend.url, &urls(&nodes), None).await;
        process.lock(&own, BEFORE_COMMIT, 500).await;
        process.stopped().await;
        Self {
            process,
            own,
            others,
            instances,
            _nodes: nodes,
        }
    }
}

async fn a_stopped_instance_delays_the_others_once(backend: &Backend) {
    let Stopped {
        mut process,
        own,
        others,
        instances,
        _nodes,
    } = Stopped::on(backend).await;
    let began = Instant::now();
    let rush = Rush::over(&instances, 4, &others);
    let waiting = Rush::over(&instances, 1, &own);
    tokio::time::sleep(Duration::from_millis(1_500)).await;
    let first = rush.slowest();
    assert!(
        first < Duration::from_secs(2),
        "the others were delayed for {first:?}"
    );
    tokio::time::sleep(Duration::from_secs(1)).await;
    let later = rush.slowest();
    assert!(
        later < Duration::from_millis(700),
        "the others were delayed again for {later:?}"
    );
    // The server ends the session of the stopped process a second after the longest lease.
    eventually(Duration::from_secs(20), async || {
        waiting.slowest() > Duration::ZERO
    })
    .await;
    let took = began.elapsed();
    assert!(
        took < TTL + Duration::from_secs(3),
        "its own records waited for {took:?}"
    );
    let baskets = waiting.end().await;
    rush.end().await;

    process.resume();
    let locked = process.locked().await;
    let (mut entries, mut units) = (0, 0);
    for key in own {
        let audit = suite::explained(backend.store.as_ref(), key).await;
        entries += audit.log.entries;
        units += audit.record.levels.locked();
    }
    assert_eq!(
        (entries, units),
        (3 * locked + 2 * baskets, 3 * locked + 2 * baskets),
        "nothing was done twice"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn alone_a_stopped_instance_delays_the_others_once_on_mariadb() {
    a_stopped_instance_delays_the_others_once(&Backend::mariadb().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn alone_container_a_stopped_instance_delays_the_others_once_on_mysql9() {
    let backend = Backend::on(SqlServer::container_mysql9().await.unwrap()).await;
    a_stopped_instance_delays_the_others_once(&backend).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn alone_a_killed_instance_delays_no_other() {
    let backend = Backend::mariadb().await;
    let Stopped {
        process,
        own,
        others,
        instances,
        _nodes,
    } = Stopped::on(&backend).await;
    drop(process);
    let rush = Rush::over(&instances, 4, &[own, others].concat());
    tokio::time::sleep(Duration::from_secs(2)).await;
    let slowest = rush.slowest();
    assert!(
        slowest < Duration::from_millis(700),
        "a basket took {slowest:?}"
    );
    rush.end().await;
}

/// Another client holds the lock of the record. A request whose caller has given up must not be carried out later.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_was_given_up_is_never_carried_out() {
    let (backend, redlock) = (Backend::sqlite().await, sim_locks());
    let repository =
        Redlocked::new(backend.leased.clone(), redlock.clone()).wait(Duration::from_millis(600));
    let key = suite::make(&repository, 10).await;
    let other = redlock.lock(key.lock_key()).await.unwrap();
    let dropped =
        tokio::time::timeout(Duration::from_millis(200), repository.apply(basket(&[key])));
    assert!(dropped.await.is_err(), "another client has the lock");
    let error = repository.apply(basket(&[key])).await.unwrap_err();
    assert_eq!(error.code(), "lock_contended", "{error:?}");
    other.release().await.unwrap();
    // Requests are carried out in the order of their arrival.
    let answer = repository.apply(basket(&[key])).await.unwrap();
    assert_eq!(answer.records[0].version, 1, "nothing was done before");
}

/// The same over HTTP: the answer comes in time, and nothing changes when the lock is free later.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_timed_out_is_never_carried_out() {
    let (nodes, backend) = tokio::join!(RedisServer::fleet(3), Backend::sqlite());
    let nodes = nodes.unwrap();
    let (key, urls) = (
        suite::make(backend.row_lock().as_ref(), 10).await,
        urls(&nodes),
    );
    let settings = [
        ("DATABASE_URL", &*backend.url),
        ("REDLOCK_NODES", &*urls),
        ("REDLOCK_RESTART_GUARD", "off"),
    ];
    let service =
        Service::start(&[&settings[..], &[("STOCK_REQUEST_TIMEOUT", "2")]].concat()).await;
    let other = locks(&nodes).lock(key.lock_key()).await.unwrap();
    let asked = Instant::now();
    let (path, body) = (
        format!("/v1/stocks/{}/0/lock", key.variant_id),
        json!({"quantity": 1, "request_id": "one"}),
    );
    let answer = service.post(&path, &body).await;
    assert_eq!(answer.status(), 503);
    assert_eq!(
        answer.json::<Value>().await.unwrap()["code"],
        "lock_contended"
    );
    assert!(
        asked.elapsed() < Duration::from_secs(2),
        "it took {:?}",
        asked.elapsed()
    );
    other.release().await.unwrap();
    let answer: Value = service
        .post(&path, &json!({"quantity": 1, "request_id": "two"}))
        .await
        .json()
        .await
        .unwrap();
    assert_eq!(answer["version"], 1, "nothing was done before: {answer}");
}

/// The same for a row that another writer has locked.
#[tokio::test(flavor = "multi_thread")]
async fn a_basket_that_was_given_up_is_never_carried_out() {
    let backend = Backend::mariadb().await;
    let repository =
        Redlocked::new(backend.leased.clone(), sim_locks()).wait(Duration::from_secs(1));
    let keys = make(&repository, 2, 10).await;
    let mut holder = backend.store.begin().await.unwrap();
    holder.lock_rows(&keys[..1]).await.unwrap();
    let asked = Instant::now();
    let error = repository.apply(basket(&keys)).await.unwrap_err();
    assert_eq!(error.code(), "store_conflict", "{error:?}");
    assert!(
        asked.elapsed() < Duration::from_millis(1_900),
        "it took {:?}",
        asked.elapsed()
    );
    holder.rollback().await;
    let answer = repository.apply(basket(&keys)).await.unwrap();
    assert!(
        answer.records.iter().all(|record| record.version == 1),
        "nothing was done before: {answer:?}"
    );
}

/// Single changes and baskets, callers that give up, lock nodes that fail and come back, and transactions that panic.
/// Each request is answered in time, and carried out once or not at all, as its answer says.
#[tokio::test(flavor = "multi_thread")]
async fn each_request_is_answered_under_every_failure() {
    let (backend, nodes) = (Backend::sqlite().await, sim_nodes());
    let repository = Redlocked::new(backend.leased.clone(), locks_on(&nodes)).wait(WAIT);
    let keys = make(&repository, 3, 1_000_000).await;
    for moment in ["redlocked-claimed", "redlocked-written"] {
        fail::cfg(moment, "2%panic").unwrap();
    }
    let mut clients = JoinSet::new();
    for _ in 0..16 {
        clients.spawn(ask_at_random(repository.clone(), keys.clone()));
    }
    let outages = tokio::spawn(async move {
        loop {
            nodes[..3].iter().for_each(|node| node.stop());
            tokio::time::sleep(Duration::from_millis(rand::random_range(1..100))).await;
            nodes[..3].iter().for_each(|node| node.start(true));
            tokio::time::sleep(Duration::from_millis(rand::random_range(1..300))).await;
        }
    });
    let asked = clients.join_all().await.concat();
    outages.abort();
    tokio::time::timeout(WAIT, repository.close())
        .await
        .expect("everything is answered and released");
    for (id, lines, was_done) in asked {
        let entries = backend.store.find_requests(&[id]).await.unwrap().len();
        let expected = if entries == 0 {
            [None, Some(false)]
        } else {
            [None, Some(true)]
        };
        assert!(
            [0, lines].contains(&entries) && expected.contains(&was_done),
            "{entries} of {lines}: {was_done:?}"
        );
    }
    for key in keys {
        suite::explained(backend.store.as_ref(), key).await;
    }
}

/// Requests, the number of their records, and whether they were carried out, if that is known.
async fn ask_at_random(
    repository: Redlocked,
    keys: Vec<StockKey>,
) -> Vec<(RequestId, usize, Option<bool>)> {
    let mut asked = Vec::new();
    for _ in 0..40 {
        let lines = rand::random_range(1..=keys.len());
        let request = basket(
            &keys
                .sample(&mut rand::rng(), lines)
                .copied()
                .collect::<Vec<_>>(),
        );
        let id = request.request_id.clone();
        let gives_up = rand::random_ratio(1, 8);
        let patience = if gives_up {
            Duration::from_millis(rand::random_range(0..20))
        } else {
            2 * WAIT
        };
        let was_done = match tokio::time::timeout(patience, repository.apply(request)).await {
            Ok(Ok(_)) => Some(true),
            Ok(Err(RepositoryError::OutcomeUnknown { .. })) => None,
            Ok(Err(error)) => {
                let codes = [
                    "lock_contended",
                    "locks_unavailable",
                    "lease_lost",
                    "store_conflict",
                ];
                assert!(codes.iter().any(|code| error.code() == *code), "{error:?}");
                Some(false)
            }
            Err(_) => {
                assert!(gives_up, "a request was not answered");
                None
            }
        };
        asked.push((id, lines, was_done));
    }
    asked
}

/// A lock for an unknown record would leave a token counter on each lock node.
#[tokio::test(flavor = "multi_thread")]
async fn an_unknown_record_gets_no_lease() {
    let (backend, nodes) = (Backend::sqlite().await, sim_nodes());
    let repository = backend.redlocked(&locks_on(&nodes));
    let error = repository
        .apply(basket(&[suite::fresh_key()]))
        .await
        .unwrap_err();
    assert_eq!(error.code(), "not_found", "{error:?}");
    assert!(
        nodes.iter().all(|node| node.counts().grants == 0),
        "its name was sent to the lock nodes"
    );
}
