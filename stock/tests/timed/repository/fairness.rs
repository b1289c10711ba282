//! Several instances change one record all the time, and each of them gets its turns.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use stock::domain::operation::{Operation, StockKey};
use stock::domain::request::Change;
use stock::internals::repository::{Engine, StockRepository};
use testkit::RedisServer;
use tokio::task::JoinSet;

use crate::support::backends::{Backend, leased, locks};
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
        repositories.push(Engine::redlock(leased(&backend.url).await, locks(&nodes)));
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
