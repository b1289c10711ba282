//! Connections that go silent without being closed.

use stock::internals::store::{self, StoreError, StoreOptions};
use testkit::{Mode, Proxy, eventually};

use crate::support::backends::Backend;
use crate::support::records;

/// The runtime has one thread, so the connection goes silent after the commit and before the pool's
/// ping.
#[tokio::test]
async fn writes_work_again_after_the_only_connection_went_silent_on_its_way_to_the_pool() {
    let backend = Backend::mariadb().await;
    let key = records::make(backend.row_lock().as_ref(), 1).await;
    let (link, _) = backend.proxy().await;
    let front = Proxy::start(link.addr()).await;
    let url = backend.database().url_through(&front).parse().unwrap();
    let store_options = StoreOptions {
        connections: 2,
        ..StoreOptions::default()
    };
    let store = store::open_with(&url, store_options).await.unwrap();
    let write = async || -> Result<(), StoreError> {
        let mut transaction = store.begin().await?;
        transaction.lock_rows(&[key]).await?;
        transaction.commit().await
    };
    write().await.unwrap();
    link.set(Mode::BlackHole);
    front.lead_to(backend.database().server().addr());
    eventually(async || write().await.is_ok()).await;
}
