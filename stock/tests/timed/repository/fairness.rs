//! Several instances change one record all the time, and each of them gets its share. Another
//! program gets its turns with the record's lock.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use stock::internals::repository::{Engine, StockRepository};
use stock::{Change, Operation, StockKey};
use testkit::{PATIENCE, RedisServer, eventually};
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;

use crate::support::backends::{Backend, leased, locks, locks_on, sim_nodes};
use crate::support::records;

const RUSH: Duration = Duration::from_secs(4);

const INSTANCES: u64 = 4;

const CLIENTS: usize = 16;

/// The number of changes by each instance.
async fn rush(repositories: &[Engine], key: StockKey) -> Vec<u64> {
    let until = Instant::now() + RUSH;
    let mut clients = JoinSet::new();
    let mut counts = Vec::new();
    for repository in repositories {
        let count = Arc::new(AtomicU64::new(0));
        counts.push(count.clone());
        for _ in 0..CLIENTS {
            let (repository, count) = (repository.clone(), count.clone());
            clients.spawn(async move {
                while Instant::now() < until {
                    let change = Change::new(key, Operation::Lock, records::quantity(1));
                    repository.change(change).await.unwrap();
                    count.fetch_add(1, Ordering::Relaxed);
                }
            });
        }
    }
    clients.join_all().await;
    counts
        .iter()
        .map(|count| count.load(Ordering::Relaxed))
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_instance_starves_when_several_contend_for_one_record() {
    let backend = Backend::mariadb().await;
    let nodes = RedisServer::fleet(5).await.unwrap();
    let mut repositories = Vec::new();
    for _ in 0..INSTANCES {
        // Each has its own connections and lock manager, like a process.
        repositories.push(Engine::group_commit(
            leased(&backend.url).await,
            Some(locks(&nodes)),
        ));
    }
    let key = records::make(&repositories[0], 10_000_000).await;
    let counts = rush(&repositories, key).await;
    let all: u64 = counts.iter().sum();
    assert_eq!(
        records::reconciled_audit(backend.store.as_ref(), key)
            .await
            .log
            .entries,
        all
    );
    let least = counts.iter().min().unwrap();
    assert!(
        least * INSTANCES * 2 >= all,
        "less than half of an even share: {counts:?}"
    );
}

/// An instance's first turn lasts a second. Once it knows that another program waits, its turns are
/// short.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_busy_instance_and_another_program_take_short_turns_with_a_records_lock() {
    let (backend, nodes) = (Backend::sqlite().await, sim_nodes());
    let repository = backend.redlocked(&locks_on(&nodes));
    let key = records::make(repository.as_ref(), 10_000_000).await;
    let _buyer = AbortOnDropHandle::new(tokio::spawn(async move {
        loop {
            repository.change(records::lock(key, 1)).await.unwrap();
        }
    }));
    let version = async || {
        backend
            .store
            .read(key)
            .await
            .unwrap()
            .unwrap()
            .record
            .version
    };
    let program = locks_on(&nodes);
    let began = Instant::now();
    for _ in 0..10 {
        let guard = program.lock(key.lock_key()).wait(PATIENCE).await.unwrap();
        let before = version().await;
        // Give the instance time to ask for the lock, or to write without it by mistake.
        tokio::time::sleep(Duration::from_millis(30)).await;
        assert_eq!(version().await, before, "the instance wrote past the lock");
        guard.release().await.unwrap();
        eventually(async || version().await > before).await;
    }
    assert!(began.elapsed() < RUSH, "it took {:?}", began.elapsed());
}
