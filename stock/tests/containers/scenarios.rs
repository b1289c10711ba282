//! Scenarios of the other tiers, on MySQL 9.

use testkit::{SqlDatabase, SqlServer};

use crate::checks::repository::setups::residents::rush_without_waiting;
use crate::servers::repository::baskets::instances_sell_out;
use crate::servers::repository::combining::instances_of_both_kinds_come_and_go;
use crate::servers::repository::lost_commits::{Apart, REDLOCK, ROW_LOCK};
use crate::servers::store::row_locks::check_skipping;
use crate::support::backends::Backend;
use crate::support::demo::{assert_only_the_first_oversold, demo};
use crate::support::own_process::own_process;
use crate::system::outages::killed_at_commit::{CASES, killed_between_commit_and_its_answer};

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_instances_sell_each_unit_exactly_once_on_mysql9() {
    let backend = Backend::mysql9().await;
    instances_sell_out(&backend, false).await;
    instances_sell_out(&backend, true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restarting_redlock_and_row_lock_instances_never_oversell_on_mysql9() {
    let backend = Backend::mysql9().await;
    instances_of_both_kinds_come_and_go(&backend).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retried_request_is_applied_once_if_mysql9_is_killed_at_commit() {
    own_process!();
    for moment in [ROW_LOCK, REDLOCK] {
        let apart = Apart::new(
            Backend::on(SqlServer::container_mysql9().await.unwrap()).await,
            moment,
        )
        .await;
        for case in &CASES[..2] {
            killed_between_commit_and_its_answer(&apart, *case).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_locked_row_does_not_block_other_rows_on_mysql9() {
    check_skipping(&Backend::mysql9().await).await;
}

#[tokio::test]
async fn the_demo_oversells_only_in_its_unprotected_sale_on_mysql9() {
    let database = SqlDatabase::shared_mysql9().await.unwrap();
    let url = database.url();
    assert_only_the_first_oversold(&demo(&["--seconds", "3"], &[("DATABASE_URL", &url)]).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_buyers_buy_each_unit_of_a_resident_record_once_on_mysql9() {
    rush_without_waiting(&Backend::mysql9().await).await;
}
