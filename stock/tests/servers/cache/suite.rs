//! The checks of repositories do use the cache when they run through it.

use metrics_exporter_prometheus::PrometheusBuilder;

use crate::checks::repository::operations::orders_live_through_their_operations;
use crate::checks::repository::setups::servers::cached;
use crate::support::cache::reads;
use crate::support::own_process::own_process;

#[tokio::test(flavor = "multi_thread")]
async fn the_cache_answers_reads_of_the_suite() {
    own_process!();
    let figures = PrometheusBuilder::new().install_recorder().unwrap();
    cached(|subject| Box::pin(orders_live_through_their_operations(subject))).await;
    assert!(reads(&figures, "local") > 0);
}
