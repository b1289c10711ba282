//! Scenarios of this tier on MySQL 9. They also need a container engine.

use crate::support::backends::Backend;
use crate::support::failpoints::{BEFORE_CLAIM, BEFORE_COMMIT, NEXT_BATCH, WRITTEN};
use crate::support::own_process::own_process;
use crate::timed::repository::stale_writers::a_stopped_holder_harms_nothing;
use crate::timed::repository::stopped_instances::a_stopped_instance_delays_the_others_once;
use crate::timed::repository::stuck_rows::known_rows_that_get_stuck_delay_themselves_only;

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_paused_mid_transaction_delays_the_others_only_once_on_mysql9() {
    let backend = Backend::mysql9().await;
    a_stopped_instance_delays_the_others_once(&backend).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_locked_by_another_writer_delay_other_records_only_briefly_on_mysql9() {
    own_process!();
    let backend = Backend::mysql9().await;
    known_rows_that_get_stuck_delay_themselves_only(&backend).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_holder_paused_at_any_step_loses_or_doubles_no_change_on_mysql9() {
    let backend = Backend::mysql9().await;
    let moments = [BEFORE_CLAIM, NEXT_BATCH, WRITTEN, BEFORE_COMMIT];
    a_stopped_holder_harms_nothing(&backend, &moments).await;
}
