//! The repository suite through the cache.

use std::sync::Arc;

use metrics_exporter_prometheus::PrometheusBuilder;
use stock::cache::Cached;
use stock::repository::StockRepository;
use testkit::RedisServer;

use crate::support::backends::Backend;
use crate::support::cache::{reads, settings};
use crate::support::own_process::own_process;
use crate::support::suite::operations::orders_live_through_their_operations;
use crate::support::suite::{self, Check, Subject};

suite::tests!(all: one_instance);
suite::tests!(concurrent: side_by_side);

async fn one_instance(check: Check) {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::sqlite());
    let redis = redis.unwrap();
    check(&Subject::new(&backend, [cached(&backend, &redis)])).await;
}

async fn side_by_side(check: Check) {
    let (redis, backend) = tokio::join!(RedisServer::start(), Backend::mariadb());
    let redis = redis.unwrap();
    let instances = [cached(&backend, &redis), cached(&backend, &redis)];
    check(&Subject::new(&backend, instances)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cache_answers_reads_of_the_suite() {
    own_process!();
    let figures = PrometheusBuilder::new().install_recorder().unwrap();
    one_instance(|subject| Box::pin(orders_live_through_their_operations(subject))).await;
    assert!(reads(&figures, "local") > 0);
}

fn cached(backend: &Backend, redis: &RedisServer) -> Arc<dyn StockRepository> {
    Arc::new(Cached::new(backend.row_lock(), &settings(redis)))
}
