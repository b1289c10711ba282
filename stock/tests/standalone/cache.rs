//! The cache without a Redis.

use stock::cache::Settings;
use stock::repository::{Level, Read, StockRepository};
use testkit::eventually;

use crate::support::backends::Backend;
use crate::support::cache::{Instance, SOON};
use crate::support::records::make;

#[tokio::test(flavor = "multi_thread")]
async fn without_a_redis_there_is_this_process_for_a_moment() {
    let backend = Backend::sqlite().await;
    let first = Instance::new(
        &backend,
        &Settings {
            blind: SOON,
            ..Settings::default()
        },
    );
    let second = Instance::new(&backend, &Settings::default());
    let key = make(&first.cached, 10).await;
    second.read(key).await;
    first.lock(key).await;
    assert_eq!(
        first.read(key).await,
        Read {
            record: first.cached.get(key).await.unwrap(),
            level: Level::Local
        }
    );
    eventually(SOON, || async {
        second.read(key).await.record.version == 1
    })
    .await;
}
