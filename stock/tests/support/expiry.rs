//! Holds that expire, and the task that unlocks them.

use std::sync::Arc;
use std::time::Duration;

use stock::internals::expiry::HoldExpiry;
use stock::internals::repository::StockRepository;
use stock::{Change, MAX_PAGE, Operation, OrderId, PageSize, StockKey};
use testkit::eventually;

use crate::support::backends::Backend;
use crate::support::records::{fresh_order, quantity, seconds};

/// Locks two units for an order. The hold expires in a second.
pub(crate) async fn hold(repository: &dyn StockRepository, key: StockKey) -> OrderId {
    let order = fresh_order();
    let change = Change::new(key, Operation::Lock, quantity(2))
        .order(order.clone())
        .expires_in(seconds(1));
    repository.change(change).await.unwrap();
    order
}

/// Waits until this many holds have expired.
pub(crate) async fn expired(backend: &Backend, count: usize) {
    let size = PageSize::clamped(MAX_PAGE);
    eventually(|| async {
        backend
            .store
            .due_holds(None, size)
            .await
            .unwrap()
            .items
            .len()
            == count
    })
    .await;
}

pub(crate) fn fast_expiry(repository: Arc<dyn StockRepository>) -> HoldExpiry {
    HoldExpiry {
        page: PageSize::clamped(3),
        every: Duration::from_millis(20),
        ..HoldExpiry::new(repository)
    }
}

/// Opens this many holds of one unit on each record, each for an order of its own, and waits until
/// they have expired.
#[cfg(feature = "server-tests")]
pub(crate) async fn expired_holds(backend: &Backend, keys: &[StockKey], each: usize) {
    use stock::Request;

    use crate::support::records::lock;

    let hold = |key: &StockKey| lock(*key, 1).order(fresh_order()).expires_in(seconds(1));
    let holds = Vec::from_iter(keys.iter().cycle().take(keys.len() * each).map(hold));
    for basket in holds.chunks(1_000) {
        let request = Request::batch(basket.to_vec());
        backend.row_lock().apply(request).await.unwrap();
    }
    let running = "SELECT id FROM stock_holds WHERE expires_at > UTC_TIMESTAMP(6) LIMIT 1";
    eventually(async || backend.run_sql(running).await.is_empty()).await;
}
