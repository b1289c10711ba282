//! A writer without a lease has rows locked, for example a paused instance with row locks. Only
//! requests for these rows wait.

use std::time::{Duration, Instant};

use stock::internals::repository::{Engine, StockRepository};
use testkit::eventually;
use tokio::task::JoinSet;

use crate::servers::repository::stuck_rows::{ALONE, COMMITS, Rush, make};
use crate::support::backends::{Backend, sim_locks};
use crate::support::figures::figure;
use crate::support::own_process::own_process;
use crate::support::records::{self, lock};

/// The longest delay of a batch that meets the first locked row. MySQL waits for a row for at least
/// a second, and checks its clock once a second.
const FIRST: Duration = Duration::from_millis(2_500);

/// The longest delay when such a writer is known.
const LATER: Duration = Duration::from_millis(700);

/// The instance knows these rows from earlier changes. One row after the other is locked by another
/// writer.
pub(crate) async fn known_rows_that_get_stuck_delay_themselves_only(backend: &Backend) {
    stock::internals::metrics::install();
    let repository = Engine::group_commit(backend.leased.clone(), Some(sim_locks()));
    let (stuck, free) = (make(&repository, 3).await, make(&repository, 6).await);
    let (waiting, going) = (Rush::on(&repository, &stuck), Rush::on(&repository, &free));
    eventually(async || figure(COMMITS) > 20).await;
    going.slowest();
    let (mut holders, began) = (Vec::new(), Instant::now());
    for (number, key) in (1..).zip(&stuck) {
        let mut holder = backend.store.begin().await.unwrap();
        assert_eq!(holder.lock_rows(&[*key]).await.unwrap().len(), 1);
        holders.push(holder);
        eventually(async || figure(ALONE) >= number).await;
        // Delayed requests are answered by now.
        tokio::time::sleep(Duration::from_millis(300)).await;
        let slowest = going.slowest();
        let bound = if number == 1 { FIRST } else { LATER };
        assert!(
            slowest < bound,
            "stuck row {number} of {} held up others for {slowest:?}",
            stuck.len()
        );
    }
    // A paused process keeps its rows for longer than a few timeouts.
    while began.elapsed() < Duration::from_secs(7) {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let slowest = going.slowest();
    assert!(
        slowest < LATER,
        "rows that stay stuck held up others for {slowest:?}"
    );
    for holder in holders {
        holder.rollback().await;
    }
    waiting.end().await;
    going.end().await;
    for key in stuck.iter().chain(&free) {
        records::reconciled_audit(backend.store.as_ref(), *key).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_locked_by_another_writer_delay_other_records_only_briefly_on_mariadb() {
    own_process!();
    known_rows_that_get_stuck_delay_themselves_only(&Backend::mariadb().await).await;
}

/// There are more locked rows than permits. Requests for other rows must not need one.
#[tokio::test(flavor = "multi_thread")]
async fn requests_waiting_on_many_locked_rows_do_not_starve_other_requests() {
    own_process!();
    let backend = Backend::mariadb().await;
    stock::internals::metrics::install();
    let repository = Engine::group_commit(backend.leased.clone(), Some(sim_locks()));
    let mut stuck = make(&repository, 40).await;
    stuck.sort_unstable();
    let mut holder = backend.store.begin().await.unwrap();
    assert_eq!(holder.lock_rows(&stuck).await.unwrap().len(), stuck.len());
    let mut waiting = JoinSet::new();
    for key in stuck.clone() {
        let repository = repository.clone();
        waiting.spawn(async move { repository.change(lock(key, 1)).await });
    }
    eventually(async || figure(ALONE) >= stuck.len() as u64).await;

    let began = Instant::now();
    let missing = repository
        .change(lock(records::fresh_key(), 1))
        .await
        .unwrap_err();
    assert_eq!(missing.code(), "not_found", "{missing:?}");
    let took = began.elapsed();
    assert!(took < Duration::from_millis(1_500), "it took {took:?}");
    // A row that was locked when a request came, and free right after that. It is retried after the
    // rows that wait already, twelve of them a second.
    let briefly = records::make(&repository, 10).await;
    let mut other = backend.store.begin().await.unwrap();
    other.lock_rows(&[briefly]).await.unwrap();
    let changed = tokio::spawn({
        let repository = repository.clone();
        async move { repository.change(lock(briefly, 1)).await }
    });
    eventually(async || figure(ALONE) > stuck.len() as u64).await;
    other.rollback().await;
    changed.await.unwrap().unwrap();
    let took = began.elapsed();
    assert!(took < Duration::from_secs(5), "it took {took:?}");

    holder.rollback().await;
    while let Some(answer) = waiting.join_next().await {
        answer.unwrap().unwrap();
    }
    for key in stuck {
        assert_eq!(
            records::reconciled_audit(backend.store.as_ref(), key)
                .await
                .log
                .entries,
            1
        );
    }
}
