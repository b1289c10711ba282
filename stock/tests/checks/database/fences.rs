//! Fencing tokens in rows: a late writer changes nothing, and no writer is locked out for ever.

use std::time::Duration;

use macro_rules_attribute::apply;
use stock::internals::domain::{Changed, Changeset, RowWrite};
use stock::{Change, Operation, RequestId, StockKey};
use testkit::PATIENCE;

use super::on_every_database;
use crate::support::backends::{Backend, locks_on, sim_locks, sim_nodes};
use crate::support::records;

/// A token from about the year 2096. Tokens are microseconds.
const YEARS_AHEAD: u64 = 4_000_000_000_000_000;

/// The tokens of a record's changes, oldest first.
async fn tokens(backend: &Backend, key: StockKey) -> Vec<Option<i64>> {
    let sql = "SELECT fence FROM product_stock_logs WHERE variant_id = {} AND version > 0 ORDER BY version";
    backend
        .run_sql(&sql.replace("{}", &key.variant_id.to_string()))
        .await
}

/// Changes under the same lease have the same token.
fn assert_growing(tokens: &[Option<i64>]) {
    assert!(
        tokens.iter().all(Option::is_some),
        "an entry has no token: {tokens:?}"
    );
    assert!(tokens.is_sorted(), "they do not grow: {tokens:?}");
}

/// A holder gets its lease, and is then delayed before it reaches the row. The nodes lose the
/// lease, and another client gets a new one and writes. Only then the first holder reaches the row.
#[apply(on_every_database)]
async fn a_delayed_lease_holder_writes_nothing_under_its_stale_lease(backend: &Backend) {
    let nodes = sim_nodes();
    let (repository, others) = (backend.redlocked(&locks_on(&nodes)), locks_on(&nodes));
    let key = records::make(repository.as_ref(), 10).await;
    let mut transaction = backend.store.begin().await.unwrap();
    let before = transaction.lock_rows(&[key]).await.unwrap()[0];

    let late = tokio::spawn(async move {
        repository
            .change(Change::new(key, Operation::Lock, records::quantity(3)))
            .await
    });
    testkit::eventually(async || nodes.iter().all(|node| !node.is_empty())).await;
    for node in &nodes {
        node.stop();
        node.start(false);
    }
    let other = others.lock(key.lock_key()).await.unwrap();
    let change = Change::new(key, Operation::Lock, records::quantity(5));
    let fence = Some(other.fence().get());
    let Changed {
        row: after, entry, ..
    } = before
        .change(&change, None, fence, (&RequestId::generate(), 0))
        .unwrap();
    let mut changeset = Changeset::default();
    changeset.rows.push(RowWrite::new(&before, after));
    changeset.entries.push(entry);
    transaction.save(&changeset).await.unwrap();
    transaction.commit().await.unwrap();
    // The late holder must get its new lease after this one.
    tokio::time::sleep(Duration::from_millis(300)).await;
    assert_eq!(
        backend.store.read(key).await.unwrap(),
        Some(after),
        "a client wrote under an old lease"
    );
    other.release().await.unwrap();

    let answered = late.await.unwrap().unwrap();
    assert_eq!((answered.version, answered.levels.locked()), (2, 8));
    let stored = backend.store.read(key).await.unwrap().unwrap();
    assert!(
        stored.fence > after.fence,
        "{stored:?} was not written under a newer lease than {after:?}"
    );
    assert_growing(&tokens(backend, key).await);
    records::reconciled_audit(backend.store.as_ref(), key).await;
}

#[apply(on_every_database)]
async fn new_fencing_tokens_exceed_a_stored_token_from_years_ahead(backend: &Backend) {
    let nodes = sim_nodes();
    let repository = backend.redlocked(&locks_on(&nodes));
    let key = records::make(repository.as_ref(), 10).await;
    backend.set_fence(key, YEARS_AHEAD).await;
    let first = repository
        .change(Change::new(key, Operation::Lock, records::quantity(1)))
        .await
        .unwrap();
    let first = backend
        .store
        .read(key)
        .await
        .unwrap()
        .filter(|row| row.record == first)
        .unwrap();
    assert!(first.fence > YEARS_AHEAD, "{first:?}");
    // Another lock client gets a larger token from the nodes.
    let other = locks_on(&nodes).lock(key.lock_key()).wait(PATIENCE).await;
    let second = other.unwrap().fence().get();
    assert!(second > first.fence, "{second} after {first:?}");
    assert_growing(&tokens(backend, key).await);
}

/// Two separate lock clients, as in two processes. A change that skips the other instance's lease
/// has no token.
#[apply(on_every_database)]
async fn fencing_tokens_of_two_lock_clients_never_decrease_in_a_records_log(backend: &Backend) {
    let nodes = sim_nodes();
    let both = [
        backend.redlocked(&locks_on(&nodes)),
        backend.redlocked(&locks_on(&nodes)),
    ];
    let key = records::make(both[0].as_ref(), 100).await;
    let buyers: Vec<_> = (0..8)
        .map(|number| {
            let repository = both[number % 2].clone();
            tokio::spawn(async move {
                for _ in 0..5 {
                    repository
                        .change(Change::new(key, Operation::Lock, records::quantity(1)))
                        .await
                        .unwrap();
                }
            })
        })
        .collect();
    for buyer in buyers {
        buyer.await.unwrap();
    }
    for repository in &both {
        // Wait until no instance holds the lease, so that each of them writes under one.
        let free = locks_on(&nodes).lock(key.lock_key()).wait(PATIENCE).await;
        free.unwrap().release().await.unwrap();
        repository.change(records::lock(key, 1)).await.unwrap();
    }
    let mut tokens = tokens(backend, key).await;
    assert_eq!(tokens.len(), 42);
    assert_growing(&tokens[40..]);
    assert_ne!(tokens[40], tokens[41], "both have written: {tokens:?}");
    let last = tokens[41];
    tokens.retain(Option::is_some);
    assert_growing(&tokens);
    let record = backend.store.read(key).await.unwrap().unwrap();
    assert_eq!(
        i64::try_from(record.fence).ok(),
        last,
        "the row keeps the last one"
    );
}

/// Row locks need no lease. The row keeps its token for writers with leases.
#[apply(on_every_database)]
async fn a_write_under_a_row_lock_leaves_the_fencing_token_unchanged(backend: &Backend) {
    let repository = backend.row_lock();
    let key = records::make(repository.as_ref(), 10).await;
    backend.set_fence(key, 7).await;
    let after = repository
        .change(Change::new(key, Operation::Lock, records::quantity(1)))
        .await
        .unwrap();
    let row = backend.store.read(key).await.unwrap().unwrap();
    assert_eq!((row.fence, row.record.version, row.record), (7, 1, after));
    assert_eq!(tokens(backend, key).await, [None]);
}

/// The log shows a change under an old lease, even with other entries in between.
#[apply(on_every_database)]
async fn the_audit_detects_a_fencing_token_out_of_order(backend: &Backend) {
    let (fenced, plain) = (backend.redlocked(&sim_locks()), backend.row_lock());
    let key = records::make(plain.as_ref(), 10).await;
    for repository in [&fenced, &plain, &fenced] {
        repository
            .change(Change::new(key, Operation::Lock, records::quantity(1)))
            .await
            .unwrap();
    }
    records::reconciled_audit(backend.store.as_ref(), key).await;
    let sql = format!(
        "UPDATE product_stock_logs SET fence = 1 WHERE variant_id = {} AND version = 3",
        key.variant_id
    );
    backend.run_sql(&sql).await;
    let audit = stock::internals::store::audit(backend.store.as_ref(), key)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(audit.log.breaks, 1);
    assert!(audit.reconcile().is_err());
}
