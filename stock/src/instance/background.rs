//! The jobs that an instance runs beside its requests.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinHandle;

use crate::expiry::HoldExpiry;
use crate::repository::StockRepository;
use crate::retention;
use crate::store::Store;
use crate::store::changes::Head;

/// The pause between two moves of the feed's head.
const HEAD_PAUSE: Duration = Duration::from_secs(1);

/// Unlocks expired holds, deletes old log entries, and moves the head of the feed, until the task is aborted.
pub(super) fn start(
    repository: Arc<dyn StockRepository>,
    retention: Option<Duration>,
) -> JoinHandle<()> {
    let store = repository.store().clone();
    let expiry = HoldExpiry::new(repository);
    tokio::spawn(async move {
        tokio::join!(
            expiry.run(),
            retention::run(store.clone(), retention),
            move_head(&store)
        );
    })
}

/// Keeps the stored head up to date. So the first consumer of the feed does not have to read a long log.
async fn move_head(store: &Store) {
    let mut head = Head::default();
    while store.has_log_gaps() {
        tokio::time::sleep(HEAD_PAUSE).await;
        match store.feed_head(&head).await {
            Ok(newer) => head = newer,
            Err(error) => tracing::debug!(%error, "cannot move the head of the change feed"),
        }
    }
}
