//! Scenarios of this tier on MySQL 9. They also need a container engine.

use crate::support::backends::Backend;
use crate::support::failpoints::{BEFORE_CLAIM, BEFORE_COMMIT, NEXT_BATCH, WRITTEN};
use crate::support::own_process::own_process;
use crate::timed::repository::stale_writers::a_stopped_holder_harms_nothing;
use crate::timed::repository::stopped_instances::a_stopped_instance_delays_the_others_once;
use crate::timed::repository::stuck_rows::known_rows_that_get_stuck_delay_themselves_only;

#[tokio::test(flavor = "multi_thread")]
async fn a_stopped_instance_delays_the_others_once_on_mysql9() {
    let backend = Backend::mysql9().await;
    a_stopped_instance_delays_the_others_once(&backend).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn known_rows_that_get_stuck_on_mysql9() {
    own_process!();
    let backend = Backend::mysql9().await;
    known_rows_that_get_stuck_delay_themselves_only(&backend).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stopped_anywhere_on_mysql9() {
    let backend = Backend::mysql9().await;
    for moment in [BEFORE_CLAIM, NEXT_BATCH, WRITTEN, BEFORE_COMMIT] {
        a_stopped_holder_harms_nothing(&backend, moment).await;
    }
}
