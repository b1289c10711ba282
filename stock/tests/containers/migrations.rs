//! Signals during the migrations of MySQL.

use testkit::SqlDatabase;

use crate::checks::migrations::{Empty, cut_off_each};

async fn empty() -> Empty {
    Empty::Server(Box::new(SqlDatabase::shared_mysql9().await.unwrap()))
}

#[tokio::test]
async fn a_migration_that_is_cut_off_before_its_statement_is_finished_by_the_next_start() {
    cut_off_each("before", empty).await;
}

#[tokio::test]
async fn a_migration_that_is_cut_off_during_its_statement_is_finished_by_the_next_start() {
    cut_off_each("during", empty).await;
}

#[tokio::test]
async fn a_migration_that_is_cut_off_after_its_statement_is_finished_by_the_next_start() {
    cut_off_each("after", empty).await;
}
