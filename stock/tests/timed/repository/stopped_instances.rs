//! An instance that stops in the middle of a basket delays the others only once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use stock::StockKey;
use stock::internals::repository::{Engine, StockRepository};
use testkit::{RedisServer, eventually};
use tokio::task::{JoinHandle, JoinSet};

use crate::support::backends::{Backend, leased, locks};
use crate::support::failpoints::BEFORE_COMMIT;
use crate::support::pausable::{Pausable, SHORT_SESSIONS, TTL};
use crate::support::records::{self, basket, make_many};

/// Clients of some instances that order baskets until they are stopped. Records the time of the
/// slowest basket.
struct Rush {
    slowest: Arc<AtomicU64>,
    is_over: Arc<AtomicBool>,
    clients: JoinSet<u64>,
}

impl Rush {
    /// Each basket has two random records.
    fn over(instances: &[Engine], clients: usize, keys: &[StockKey]) -> Self {
        let (slowest, is_over) = (
            Arc::new(AtomicU64::new(0)),
            Arc::new(AtomicBool::new(false)),
        );
        let mut rush = Self {
            slowest,
            is_over,
            clients: JoinSet::new(),
        };
        let mut seeds = testkit::seeded_rng();
        for instance in instances.iter().cycle().take(clients * instances.len()) {
            let (instance, keys) = (instance.clone(), keys.to_vec());
            let (slowest, is_over) = (rush.slowest.clone(), rush.is_over.clone());
            let mut random = StdRng::from_rng(&mut seeds);
            rush.clients.spawn(async move {
                let mut done = 0;
                while !is_over.load(Ordering::SeqCst) {
                    let (keys, asked) = (
                        keys.sample(&mut random, 2).copied().collect::<Vec<_>>(),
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

/// Three running instances, and a fourth one in another process that has stopped in the middle of a
/// basket.
struct Stopped {
    process: Pausable,
    /// Returns the number of its baskets.
    buyer: JoinHandle<u64>,
    /// The records of its basket.
    own: Vec<StockKey>,
    others: Vec<StockKey>,
    instances: Vec<Engine>,
    _nodes: Vec<RedisServer>,
}

impl Stopped {
    async fn on(backend: &Backend) -> Self {
        let nodes = RedisServer::fleet(3).await.unwrap();
        let mut instances = Vec::new();
        for _ in 0..3 {
            let store = leased(&backend.url).await;
            instances.push(Engine::group_commit(store, Some(locks(&nodes))));
        }
        let own = make_many(backend.row_lock().as_ref(), 3, 1_000_000).await;
        let others = make_many(backend.row_lock().as_ref(), 8, 1_000_000).await;
        let process = Pausable::start(backend, &nodes, &[SHORT_SESSIONS]).await;
        let buyer = process.lock_until_paused(&own, BEFORE_COMMIT).await;
        Self {
            process,
            buyer,
            own,
            others,
            instances,
            _nodes: nodes,
        }
    }
}

pub(crate) async fn a_stopped_instance_delays_the_others_once(backend: &Backend) {
    let Stopped {
        process,
        buyer,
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
    eventually(async || waiting.slowest() > Duration::ZERO).await;
    let took = began.elapsed();
    assert!(
        took < TTL + Duration::from_secs(3),
        "its own records waited for {took:?}"
    );
    let baskets = waiting.end().await;
    rush.end().await;

    process.resume();
    let locked = buyer.await.unwrap();
    let (mut entries, mut units) = (0, 0);
    for key in own {
        let audit = records::reconciled_audit(backend.store.as_ref(), key).await;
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
async fn an_instance_paused_mid_transaction_delays_the_others_only_once_on_mariadb() {
    a_stopped_instance_delays_the_others_once(&Backend::mariadb().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_killed_mid_transaction_does_not_delay_the_others() {
    let backend = Backend::mariadb().await;
    let Stopped {
        process,
        buyer,
        own,
        others,
        instances,
        _nodes,
    } = Stopped::on(&backend).await;
    buyer.abort();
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
