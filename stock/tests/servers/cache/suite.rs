//! The checks of repositories do use the cache when they run through it.

use metrics_exporter_prometheus::PrometheusBuilder;

use crate::checks::repository::operations::concurrent_buyers_buy_each_unit_of_a_record_exactly_once;
use crate::checks::repository::setups::servers::cached;
use crate::support::cache::reads;
use crate::support::own_process::own_process;

#[tokio::test(flavor = "multi_thread")]
async fn the_cached_setup_of_the_repository_tests_serves_reads_from_the_cache() {
    own_process!();
    let figures = PrometheusBuilder::new().install_recorder().unwrap();
    cached(|subject| {
        Box::pin(concurrent_buyers_buy_each_unit_of_a_record_exactly_once(
            subject,
        ))
    })
    .await;
    assert!(reads(&figures, "local") > 0);
}
