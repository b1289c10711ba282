//! Many requests in one transaction, beside writers of other kinds.

use std::sync::Arc;
use std::time::{Duration, Instant};

use stock::internals::domain::Rejection;
use stock::internals::repository::RepositoryError;
use stock::internals::repository::{Engine, StockRepository};
use stock::{Change, Operation, Request, StockKey};

use crate::support::backends::{Backend, leased, locks_on, migrated, sim_locks, sim_nodes};
use crate::support::figures::figure;
use crate::support::own_process::own_process;
use crate::support::records::{self, lock};

const CLIENTS: usize = 32;

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_requests_are_combined_into_few_transactions() {
    own_process!();
    stock::internals::metrics::install();
    let backend = Backend::mariadb().await;
    let repository = Engine::group_commit(backend.leased.clone(), Some(sim_locks()));
    let key = records::make(&repository, 1_000_000).await;
    let mut clients = tokio::task::JoinSet::new();
    for _ in 0..CLIENTS {
        let repository = repository.clone();
        clients.spawn(async move {
            for _ in 0..20 {
                repository.change(lock(key, 1)).await.unwrap();
            }
        });
    }
    clients.join_all().await;
    let figure = |name| {
        figure(&format!(
            "stock_batch_requests_{name}{{repository=\"redlock\"}}"
        ))
    };
    let (requests, transactions) = (figure("sum"), figure("count"));
    assert_eq!(requests, 20 * CLIENTS as u64);
    assert!(
        transactions * 4 < requests,
        "{transactions} transactions for {requests} requests"
    );
    assert_eq!(
        records::reconciled_audit(backend.store.as_ref(), key)
            .await
            .log
            .entries,
        requests
    );
}

/// Instances of both kinds start and end while others change the same records. The records have few
/// units, so a mistake would oversell them.
pub(crate) async fn instances_of_both_kinds_come_and_go(backend: &Backend) {
    let nodes = sim_nodes();
    let keys = [
        records::make(backend.row_lock().as_ref(), FEW).await,
        records::make(backend.row_lock().as_ref(), FEW).await,
    ];
    let mut places = tokio::task::JoinSet::new();
    for place in 0..3_usize {
        let (url, nodes) = (backend.url.clone(), nodes.clone());
        places.spawn(async move {
            let mut told = Told::default();
            for life in 0..4 {
                let is_row_lock = (place + life) % 3 == 0;
                let store = if is_row_lock {
                    migrated(&url).await
                } else {
                    leased(&url).await
                };
                let redlocked = Engine::group_commit(store.clone(), Some(locks_on(&nodes)));
                let repository: Arc<dyn StockRepository> = if is_row_lock {
                    Arc::new(Engine::row_lock(store.clone()))
                } else {
                    Arc::new(redlocked.clone())
                };
                told.add(&work_for_a_while(&repository, keys).await);
                redlocked.close().await;
                store.close().await;
            }
            told
        });
    }
    let mut told = Told::default();
    while let Some(place) = places.join_next().await {
        told.add(&place.unwrap());
    }
    assert!(
        told.sold > FEW && told.refused > FEW,
        "the test had too few buyers: {told:?}"
    );
    let (mut left, mut deducted) = (0, 0);
    for key in keys {
        let audit = records::reconciled_audit(backend.store.as_ref(), key).await;
        assert_eq!(
            (audit.record.levels.locked(), audit.record.levels.reserved()),
            (0, 0),
            "all of it was settled"
        );
        left += audit.record.levels.available();
        deducted += audit.log.deducted;
    }
    assert_eq!(deducted, told.sold, "what was answered is what happened");
    assert_eq!(
        left,
        2 * FEW + told.received - told.sold,
        "nothing was sold twice, nothing was lost"
    );
}

/// The units of each record.
const FEW: u64 = 6;

/// The answers that the clients got.
#[derive(Debug, Default)]
struct Told {
    sold: u64,
    received: u64,
    refused: u64,
}

impl Told {
    fn add(&mut self, other: &Self) {
        self.sold += other.sold;
        self.received += other.received;
        self.refused += other.refused;
    }
}

/// Eight clients buy a unit of one record, of the other, or of both.
async fn work_for_a_while(repository: &Arc<dyn StockRepository>, keys: [StockKey; 2]) -> Told {
    let until = Instant::now() + Duration::from_millis(500);
    let mut clients = tokio::task::JoinSet::new();
    for client in 0..8_usize {
        let (repository, mut turn) = (repository.clone(), client);
        let keys = if client == 0 {
            keys.to_vec()
        } else {
            vec![keys[client % 2]]
        };
        clients.spawn(async move {
            let mut told = Told::default();
            while Instant::now() < until {
                turn += 1;
                told.add(&buy(repository.as_ref(), &keys, turn % 3 == 0).await);
            }
            told
        });
    }
    let mut told = Told::default();
    while let Some(client) = clients.join_next().await {
        told.add(&client.unwrap());
    }
    told
}

/// Buys units, and then puts them back, or sells them and receives new ones.
async fn buy(repository: &dyn StockRepository, keys: &[StockKey], puts_back: bool) -> Told {
    let all = async |operation| {
        let changes = keys
            .iter()
            .map(|key| Change::new(*key, operation, records::quantity(1)));
        repository.apply(Request::batch(changes.collect())).await
    };
    match all(Operation::Lock).await {
        Ok(_) => {}
        Err(RepositoryError::Rejected(Rejection::NotAllowed { .. })) => {
            return Told {
                refused: 1,
                ..Told::default()
            };
        }
        Err(error) => panic!("{error:?}"),
    }
    if puts_back {
        all(Operation::Unlock).await.unwrap();
        return Told::default();
    }
    for operation in [Operation::Reserve, Operation::Deduct, Operation::Add] {
        all(operation).await.unwrap();
    }
    let units = keys.len() as u64;
    Told {
        sold: units,
        received: units,
        refused: 0,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn restarting_redlock_and_row_lock_instances_never_oversell_on_mariadb() {
    instances_of_both_kinds_come_and_go(&Backend::mariadb().await).await;
}

/// Buyers of a sold-out article lock its row one after another, and change nothing. So the row
/// looks like that of a stopped writer: it is never free, and its version stays the same. Their
/// queue is longer than the first wait of 300 ms.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_is_not_starved_by_transactions_that_lock_its_row_and_roll_back() {
    own_process!();
    stock::internals::metrics::install();
    let backend = Backend::mariadb().await;
    let repository = Engine::group_commit(backend.leased.clone(), Some(sim_locks()))
        .with_queue_timeout(Duration::from_secs(10));
    let key = records::make(&repository, 10).await;
    let mut slow = backend.store.begin().await.unwrap();
    slow.lock_rows(&[key]).await.unwrap();
    let mut writers = tokio::task::JoinSet::new();
    for _ in 0..4 {
        let store = backend.store.clone();
        writers.spawn(async move {
            while let Ok(mut transaction) = store.begin().await {
                let _ = transaction.lock_rows(&[key]).await;
                tokio::time::sleep(Duration::from_millis(120)).await;
                transaction.rollback().await;
            }
        });
    }
    let finish = async {
        let has_stopped_waiting =
            async || figure("stock_conflicts_total{repository=\"redlock\"}") > 0;
        testkit::eventually(has_stopped_waiting).await;
        slow.rollback().await;
    };
    let (answer, ()) = tokio::join!(repository.change(lock(key, 1)), finish);
    assert_eq!(answer.unwrap().version, 1);
}
