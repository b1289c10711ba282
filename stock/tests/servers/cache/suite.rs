//! The checks of repositories do use the cache when they run through it.

use metrics_exporter_prometheus::PrometheusBuilder;

use crate::checks::repository::operations::each_stock_operation_updates_the_levels_the_version_and_the_log;
use crate::checks::repository::setups::servers::cached;
use crate::support::cache::reads;
use crate::support::own_process::own_process;

#[tokio::test(flavor = "multi_thread")]
async fn the_cached_setup_of_the_repository_tests_serves_reads_from_the_cache() {
    own_process!();
    let figures = PrometheusBuilder::new().install_recorder().unwrap();
    cached(|subject| {
        Box::pin(each_stock_operation_updates_the_levels_the_version_and_the_log(subject))
    })
    .await;
    assert!(reads(&figures, "local") > 0);
}
