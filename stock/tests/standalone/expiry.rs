//! Expired holds are unlocked, and old entries are removed.

use std::sync::Arc;
use std::time::Duration;

use stock::internals::expiry::ExpiryReport;
use stock::internals::instance::{Instance, Mode};
use stock::internals::repository::StockRepository;
use stock::internals::settings::Settings;
use stock::{Change, Operation, PageSize, Request, RequestId};
use testkit::{PATIENCE, eventually};

use crate::support::backends::{Backend, sim_locks};
use crate::support::expiry::{expired, fast_expiry, hold};
use crate::support::records::{self, fresh_order, lock, make, quantity, reconciled_audit, seconds};

#[tokio::test(flavor = "multi_thread")]
async fn an_expiry_pass_unlocks_all_pages_of_expired_holds_and_keeps_the_others() {
    let backend = Backend::sqlite().await;
    let repositories = [backend.row_lock(), backend.redlocked(&sim_locks())];
    let sweeps = repositories.map(|repository| page_by_page(&backend, repository));
    for swept in sweeps {
        swept.await;
    }
}

async fn page_by_page(backend: &Backend, repository: Arc<dyn StockRepository>) {
    let key = make(repository.as_ref(), 100).await;
    for _ in 0..8 {
        hold(repository.as_ref(), key).await;
    }
    let stays = Change::new(key, Operation::Lock, quantity(5))
        .order(fresh_order())
        .expires_in(seconds(600));
    repository.change(stays).await.unwrap();
    expired(backend, 8).await;
    let expiry = fast_expiry(repository);
    assert_eq!(
        expiry.pass().await.unwrap(),
        Some(ExpiryReport {
            expired: 8,
            changed: 0,
            failed: 0
        })
    );
    assert_eq!(expiry.pass().await.unwrap(), Some(ExpiryReport::default()));
    let audit = reconciled_audit(backend.store.as_ref(), key).await;
    assert_eq!(
        (
            audit.record.levels.available(),
            audit.record.levels.locked()
        ),
        (95, 5)
    );
}

/// An instance was paused in the middle of a pass, and continues with an old list.
#[tokio::test(flavor = "multi_thread")]
async fn a_stale_list_of_expired_holds_unlocks_no_hold_that_has_changed_since() {
    let backend = Backend::sqlite().await;
    let repository = backend.row_lock();
    let key = make(repository.as_ref(), 100).await;
    let (swept, prolonged) = (
        hold(repository.as_ref(), key).await,
        hold(repository.as_ref(), key).await,
    );
    expired(&backend, 2).await;
    let list = backend
        .store
        .due_holds(None, PageSize::default())
        .await
        .unwrap()
        .items;
    let more = Change::new(key, Operation::Lock, quantity(1))
        .order(prolonged)
        .expires_in(seconds(600));
    repository.change(more).await.unwrap();
    fast_expiry(repository.clone()).pass().await.unwrap();

    let before = repository.get(key).await.unwrap();
    for hold in &list {
        let late = repository.apply(hold.expire().unwrap()).await;
        if hold.order_id == swept {
            assert!(late.unwrap().replayed);
        } else {
            assert_eq!(late.unwrap_err().code(), "hold_changed");
        }
    }
    assert_eq!(repository.get(key).await.unwrap(), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_prunes_old_log_entries_in_the_background() {
    let backend = Backend::sqlite().await;
    let key = records::make(backend.row_lock().as_ref(), 10).await;
    let id = RequestId::generate();
    backend
        .row_lock()
        .apply(Request::one(lock(key, 1)).id(id.clone()))
        .await
        .unwrap();
    let variables = [
        ("DATABASE_URL", backend.url.as_str()),
        ("STOCK_REPOSITORY", "row-lock"),
    ];
    let mut settings = Settings::from_variables(&variables).unwrap();
    settings.retention = Some(Duration::ZERO);
    let instance = Instance::open(&settings, Mode::Service).await.unwrap();
    let ids = [id];
    eventually(async || backend.store.find_requests(&ids).await.unwrap().is_empty()).await;
    assert_eq!(
        records::reconciled_audit(backend.store.as_ref(), key)
            .await
            .pruned_version,
        1
    );
    instance.close(PATIENCE).await;
}
