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
async fn instances_sell_out_on_mysql9() {
    let backend = Backend::mysql9().await;
    instances_sell_out(&backend, false).await;
    instances_sell_out(&backend, true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn instances_of_both_kinds_come_and_go_on_mysql9() {
    let backend = Backend::mysql9().await;
    instances_of_both_kinds_come_and_go(&backend).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mysql9_killed_at_commit() {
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
async fn a_locked_row_does_not_block_the_others_on_mysql9() {
    check_skipping(&Backend::mysql9().await).await;
}

#[tokio::test]
async fn demo_on_mysql9() {
    let database = SqlDatabase::shared_mysql9().await.unwrap();
    let url = database.url();
    assert_only_the_first_oversold(&demo(&["--seconds", "3"], &[("DATABASE_URL", &url)]).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resident_rush_that_does_not_wait_for_the_log_sells_what_there_is() {
    rush_without_waiting(&Backend::mysql9().await).await;
}
