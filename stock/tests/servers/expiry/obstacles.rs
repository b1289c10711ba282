//! A locked row, or a hold that cannot expire, among other expired holds.

use std::time::Duration;

use sqlx::{AssertSqlSafe, Connection as _, Executor as _, MySqlConnection};
use stock::internals::expiry::{ExpiryReport, HoldExpiry};
use testkit::eventually;

use crate::support::backends::Backend;
use crate::support::expiry::expired_holds;
use crate::support::figures::figure;
use crate::support::own_process::own_process;
use crate::support::records::make_many;

/// Adds ten records with two expired holds each. The earliest hold has the id 1, like its record.
async fn with_expired_holds(backend: Backend) -> Backend {
    let keys = make_many(backend.row_lock().as_ref(), 10, 2).await;
    expired_holds(&backend, &keys, 2).await;
    backend
}

/// Returns how many holds a pass has unlocked, and how many it has failed to.
async fn pass(backend: &Backend) -> (u64, u64) {
    let report = HoldExpiry::new(backend.row_lock()).pass().await;
    let ExpiryReport {
        expired, failed, ..
    } = report.unwrap().unwrap();
    (expired, failed)
}

async fn assert_no_wait_for_a_locked_row(new_backend: impl AsyncFn() -> Backend) {
    stock::internals::metrics::install();
    let of_repository = |name: &str| figure(&format!("{name}{{repository=\"row-lock\"}}"));
    for (table, blocked) in [("product_stocks", 2), ("stock_holds", 1)] {
        let backend = with_expired_holds(new_backend().await).await;
        let mut stranger = MySqlConnection::connect(&backend.url).await.unwrap();
        let lock = format!("BEGIN; SELECT id FROM {table} WHERE id = 1 FOR UPDATE");
        stranger.execute(AssertSqlSafe(lock)).await.unwrap();

        let commits = of_repository("stock_commit_seconds_count");
        assert_eq!(pass(&backend).await, (20 - blocked, blocked), "{table}");
        let commits = of_repository("stock_commit_seconds_count") - commits;
        let conflicts = of_repository("stock_conflicts_total");
        assert_eq!((commits, conflicts), (1, 0), "{table}");

        stranger.execute("ROLLBACK").await.unwrap();
        assert_eq!(pass(&backend).await, (blocked, 0), "{table}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_transaction_of_the_other_holds_never_waits_for_a_locked_record_or_hold() {
    own_process!();
    assert_no_wait_for_a_locked_row(Backend::mariadb).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hold_that_cannot_expire_leaves_all_others_to_the_same_pass() {
    let backend = with_expired_holds(Backend::mariadb().await).await;
    let refusal = "CREATE TRIGGER refusal BEFORE UPDATE ON stock_holds FOR EACH ROW
        IF old.id = 1 THEN SIGNAL SQLSTATE '45000'; END IF";
    backend.run_sql(refusal).await;
    assert_eq!(pass(&backend).await, (19, 1));
    backend.run_sql("DROP TRIGGER refusal").await;
    assert_eq!(pass(&backend).await, (1, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_locked_log_costs_the_page_one_timeout_and_its_own_record_another() {
    own_process!();
    stock::internals::metrics::install();
    let backend = with_expired_holds(Backend::mariadb().await).await;
    let mut stranger = MySqlConnection::connect(&backend.url).await.unwrap();
    let lock =
        "BEGIN; SELECT version FROM product_stock_logs FORCE INDEX (product_stock_logs_version)
        WHERE stock_id = 1 FOR UPDATE";
    stranger.execute(lock).await.unwrap();
    assert_eq!(pass(&backend).await, (18, 2));
    assert_eq!(figure("stock_conflicts_total{repository=\"row-lock\"}"), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_whose_passes_fail_slowly_leaves_the_lock_free_between_them() {
    let backend = Backend::mariadb().await;
    let keys = make_many(backend.row_lock().as_ref(), 1, 1).await;
    expired_holds(&backend, &keys, 1).await;
    let refusal = "CREATE TRIGGER refusal BEFORE UPDATE ON stock_holds FOR EACH ROW
        BEGIN DO SLEEP(0.5); SIGNAL SQLSTATE '45000'; END";
    backend.run_sql(refusal).await;
    let expiry = HoldExpiry {
        every: Duration::from_millis(400),
        ..HoldExpiry::new(backend.row_lock())
    };
    let is_free = "IS_FREE_LOCK(CONCAT('sweep:', SHA2(DATABASE(), 224)))";
    let is_taken = format!("SELECT NOT {is_free}");
    let stays_free = format!("SELECT {is_free} + SLEEP(0.05) + {is_free} = 2");
    let watch = async {
        for sql in [is_taken, stays_free] {
            eventually(async || backend.run_sql(&sql).await == [Some(1)]).await;
        }
    };
    tokio::select! {
        () = watch => {}
        never = expiry.run() => match never {},
    }
}

#[cfg(feature = "long-tests")]
mod containers {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_transaction_of_the_other_holds_never_waits_for_a_locked_row_on_mysql() {
        own_process!();
        assert_no_wait_for_a_locked_row(Backend::mysql9).await;
    }
}
