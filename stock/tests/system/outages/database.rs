//! A database that dies or hangs during a rush: errors come soon, and no answered change is lost.

use std::assert_matches;
use std::sync::Arc;
use std::time::Duration;

use stock::internals::domain::UnitOfWork;
use stock::internals::repository::RepositoryError;
use stock::internals::repository::StockRepository;
use stock::internals::store::{StoreError, Transaction};
use stock::{Change, Operation, Request, StockKey};

use crate::support::backends::{Backend, migrated, sim_locks};
use crate::support::records;

/// The longest time without an answer: the timeouts for a connection, a statement and a commit,
/// eight seconds each, and a wait for a lease with the same delays.
const LONGEST_SILENCE: Duration = Duration::from_secs(30);

/// The answers that a buyer got before the outage.
struct Told {
    answered: u64,
    last: RepositoryError,
}

/// Locks unit after unit until an error comes.
async fn lock_until_it_breaks(repository: Arc<dyn StockRepository>, key: StockKey) -> Told {
    let mut answered = 0;
    loop {
        match repository
            .change(Change::new(key, Operation::Lock, records::quantity(1)))
            .await
        {
            Ok(_) => answered += 1,
            Err(last) => return Told { answered, last },
        }
    }
}

/// The kind of outage.
#[derive(Clone, Copy, PartialEq)]
enum Outage {
    Killed,
    Hung,
}

impl Outage {
    async fn begin(self, backend: &Backend) {
        match self {
            Self::Killed => backend.server().kill().await.unwrap(),
            Self::Hung => backend.server().pause().await.unwrap(),
        }
    }

    async fn end(self, backend: &Backend) {
        match self {
            Self::Killed => backend.server().restart().await.unwrap(),
            Self::Hung => backend.server().resume().await.unwrap(),
        }
    }
}

async fn survives(
    outage: Outage,
    backend: &Backend,
    repository: Arc<dyn StockRepository>,
    buyers: usize,
) {
    let key = records::make(repository.as_ref(), 1_000_000).await;
    let buyers: Vec<_> = (0..buyers)
        .map(|_| tokio::spawn(lock_until_it_breaks(repository.clone(), key)))
        .collect();
    let sells = async || {
        backend
            .store
            .read(key)
            .await
            .unwrap()
            .unwrap()
            .record
            .version
            > 8
    };
    testkit::eventually(sells).await;
    outage.begin(backend).await;

    let (mut answered, mut unknown) = (0, 0);
    for buyer in buyers {
        let told = tokio::time::timeout(LONGEST_SILENCE, buyer)
            .await
            .unwrap()
            .unwrap();
        answered += told.answered;
        match told.last.code().name() {
            "store_unavailable" => {}
            "outcome_unknown" => unknown += 1,
            code => panic!("{code}: {:?}", told.last),
        }
    }
    assert!(answered > 0, "it was over before anything happened");
    let error = repository.get(key).await.unwrap_err();
    assert_eq!(error.code(), "store_unavailable", "{error:?}");

    outage.end(backend).await;
    let store = migrated(&backend.url).await;
    // A COMMIT from before the server was paused may end only now.
    backend
        .server()
        .transactions_ended(LONGEST_SILENCE)
        .await
        .unwrap();
    let audit = records::reconciled_audit(store.as_ref(), key).await;
    let locked = audit.record.levels.locked();
    assert!(
        (answered..=answered + unknown).contains(&locked),
        "{answered} were answered, {unknown} are unknown, {locked} are there"
    );
    // The same repository works again, on new connections.
    let after = repository
        .change(Change::new(key, Operation::Lock, records::quantity(1)))
        .await
        .unwrap();
    assert_eq!(after.levels.locked(), locked + 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_row_lock_repository_loses_no_confirmed_change_if_the_database_is_killed() {
    let backend = Backend::own_server().await;
    survives(Outage::Killed, &backend, backend.row_lock(), 8).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_redlock_repository_loses_no_confirmed_change_if_the_database_is_killed() {
    let backend = Backend::own_server().await;
    survives(Outage::Killed, &backend, backend.redlocked(&sim_locks()), 8).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_row_lock_repository_loses_no_confirmed_change_if_the_database_hangs() {
    let backend = Backend::own_server().await;
    survives(Outage::Hung, &backend, backend.row_lock(), 8).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_redlock_repository_loses_no_confirmed_change_if_the_database_hangs() {
    let backend = Backend::own_server().await;
    survives(Outage::Hung, &backend, backend.redlocked(&sim_locks()), 8).await;
}

/// If COMMIT was sent and not answered, the server may carry it out later. Errors before COMMIT are
/// definite.
#[tokio::test]
async fn on_a_hung_database_only_a_commit_has_an_unknown_outcome() {
    let backend = Backend::own_server().await;
    let repository = backend.row_lock();
    let (key, other) = (
        records::make(repository.as_ref(), 10).await,
        records::make(repository.as_ref(), 10).await,
    );
    let mut committing = backend.store.begin().await.unwrap();
    change(&mut committing, key).await.unwrap();
    let mut changing = backend.store.begin().await.unwrap();
    Outage::Hung.begin(&backend).await;
    // No answer comes, so only timeouts pass.
    tokio::time::pause();

    let ends = async {
        let (committed, changed) = tokio::join!(committing.commit(), change(&mut changing, other));
        let rolled_back = tokio::time::timeout(Duration::from_secs(3), changing.rollback());
        rolled_back
            .await
            .expect("a rollback takes at most twice as long as an answer");
        (committed.unwrap_err(), changed.unwrap_err())
    };
    let (committed, changed) = tokio::time::timeout(LONGEST_SILENCE, ends).await.unwrap();
    assert_eq!(changed.code(), "store_unavailable", "{changed:?}");
    assert_matches!(committed, StoreError::Unknown(_));

    tokio::time::resume();
    Outage::Hung.end(&backend).await;
    // In both cases, the log must explain the record.
    let audit = records::reconciled_audit(backend.store.as_ref(), key).await;
    assert!(audit.record.version <= 1, "{audit:?}");
    assert_eq!(
        records::reconciled_audit(backend.store.as_ref(), other)
            .await
            .record
            .version,
        0
    );
}

async fn change(transaction: &mut Transaction, key: StockKey) -> Result<(), StoreError> {
    let before = transaction.lock_rows(&[key]).await?[0];
    let mut work = UnitOfWork::default();
    work.put_row(before, None);
    let lock = Change::new(key, Operation::Lock, records::quantity(1));
    work.apply_or_replay(&Request::one(lock)).unwrap();
    transaction.save(&work.into_changeset()).await
}
