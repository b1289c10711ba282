//! Every metric of a repository, read as Prometheus reads it.

use std::collections::HashMap;
use std::time::Duration;

use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use stock::StockKey;
use stock::internals::repository::{Engine, StockRepository};
use testkit::eventually;
use tokio::task::JoinSet;

use crate::support::backends::{Backend, locks_on, sim_nodes};
use crate::support::own_process::own_process;
use crate::support::records::{self, lock};

/// How long another writer holds a row.
const HELD: Duration = Duration::from_millis(900);

/// The metrics of one kind of repository.
struct Figures {
    handle: PrometheusHandle,
    repository: &'static str,
    before: HashMap<String, f64>,
}

impl Figures {
    fn of(handle: &PrometheusHandle, repository: &'static str) -> Self {
        let figures = Self {
            handle: handle.clone(),
            repository,
            before: HashMap::new(),
        };
        Self {
            before: figures.all(),
            ..figures
        }
    }

    fn all(&self) -> HashMap<String, f64> {
        let label = format!("repository=\"{}\"", self.repository);
        let text = self.handle.render();
        let lines = text
            .lines()
            .filter(|line| line.contains(&label) && !line.contains("quantile="));
        let figure = |line: &str| {
            let (name, value) = line.rsplit_once(' ').unwrap();
            (
                name.replace(&label, "")
                    .replace("{,", "{")
                    .replace(",}", "}")
                    .replace("{}", ""),
                value.parse().unwrap(),
            )
        };
        lines.map(figure).collect()
    }

    /// The increase of a metric.
    fn grown(&self, name: &str) -> f64 {
        let all = self.all();
        let now = all
            .get(name)
            .unwrap_or_else(|| panic!("there is no {name} in {all:?}"));
        now - self.before.get(name).copied().unwrap_or_default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn row_lock_metrics_report_waits_commits_and_conflicts() {
    own_process!();
    let handle = PrometheusBuilder::new().install_recorder().unwrap();
    let backend = Backend::mariadb().await;
    let repository = backend.row_lock();
    let key = records::make(repository.as_ref(), 100).await;
    let figures = Figures::of(&handle, "row-lock");
    let mut holder = backend.store.begin().await.unwrap();
    holder.lock_rows(&[key]).await.unwrap();
    let waiting = tokio::spawn({
        let repository = repository.clone();
        async move { repository.change(lock(key, 1)).await }
    });
    tokio::time::sleep(HELD).await;
    holder.rollback().await;
    waiting.await.unwrap().unwrap();
    assert!(figures.grown("stock_wait_seconds_sum") > HELD.as_secs_f64() / 2.0);
    assert_eq!(figures.grown("stock_wait_seconds_count"), 1.0);
    assert_eq!(figures.grown("stock_commit_seconds_count"), 1.0);
    assert!(
        figures.grown("stock_commit_seconds_sum") < HELD.as_secs_f64() / 2.0,
        "a wait is no commit"
    );
    repository.change(lock(key, 1_000)).await.unwrap_err();
    assert_eq!(
        figures.grown("stock_commit_seconds_count"),
        1.0,
        "what is refused is not committed"
    );
    assert_eq!(figures.grown("stock_conflicts_total"), 0.0);

    let mut holder = backend.store.begin().await.unwrap();
    holder.lock_rows(&[key]).await.unwrap();
    let waiting = tokio::spawn(async move { repository.change(lock(key, 1)).await });
    eventually(async || figures.grown("stock_conflicts_total") >= 1.0).await;
    holder.rollback().await;
    waiting.await.unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn redlock_repository_metrics_report_waits_batches_commits_and_stale_leases() {
    own_process!();
    let handle = PrometheusBuilder::new().install_recorder().unwrap();
    let backend = Backend::mariadb().await;
    let repository = Engine::group_commit(backend.leased.clone(), Some(locks_on(&sim_nodes())));
    let key = records::make(&repository, 1_000_000).await;
    let figures = Figures::of(&handle, "redlock");
    rush(&repository, key).await;
    let requests = figures.grown("stock_batch_requests_sum");
    assert_eq!(requests, 1_600.0);
    assert_eq!(
        figures.grown("stock_wait_seconds_count"),
        requests,
        "each of them has waited once"
    );
    let commits = figures.grown("stock_commit_seconds_count");
    assert_eq!(figures.grown("stock_batch_requests_count"), commits);
    assert!(
        commits * 4.0 < requests,
        "{commits} transactions for {requests} requests"
    );
    let hand_overs = figures.grown("stock_handovers_total");
    assert!(
        hand_overs > 0.0 && hand_overs < commits,
        "{hand_overs} of {commits}: a new lease has handed nothing over"
    );

    repository.change(lock(key, 1 << 50)).await.unwrap_err();
    assert_eq!(
        figures.grown("stock_commit_seconds_count"),
        commits,
        "what is refused is not committed"
    );
    assert_eq!(figures.grown("stock_batch_requests_sum"), requests);
    held_row(&backend, &repository, key, &figures).await;
    stale_lease(&backend, &repository, key, &figures).await;
    assert_eq!(figures.grown("stock_leases_total{end=\"lost\"}"), 0.0);
    assert_eq!(figures.grown("stock_settled_total"), 0.0);
    assert_eq!(figures.grown("stock_overloaded_total"), 0.0);
}

/// 32 clients ask for 50 units each.
async fn rush(repository: &Engine, key: StockKey) {
    let mut clients = JoinSet::new();
    for _ in 0..32 {
        let repository = repository.clone();
        clients.spawn(async move {
            for _ in 0..50 {
                repository.change(lock(key, 1)).await.unwrap();
            }
        });
    }
    clients.join_all().await;
}

/// Waiting for a locked row counts as waiting, not as a part of the commit.
async fn held_row(backend: &Backend, repository: &Engine, key: StockKey, figures: &Figures) {
    let figures = Figures::of(&figures.handle, figures.repository);
    let mut holder = backend.store.begin().await.unwrap();
    holder.lock_rows(&[key]).await.unwrap();
    let waiting = tokio::spawn({
        let repository = repository.clone();
        async move { repository.change(lock(key, 1)).await }
    });
    eventually(async || figures.grown("stock_alone_total") >= 1.0).await;
    tokio::time::sleep(HELD).await;
    holder.rollback().await;
    waiting.await.unwrap().unwrap();
    assert!(figures.grown("stock_conflicts_total") >= 1.0);
    assert_eq!(figures.grown("stock_commit_seconds_count"), 1.0);
    assert!(
        figures.grown("stock_commit_seconds_sum") < HELD.as_secs_f64() / 2.0,
        "a wait is no commit"
    );
    assert_eq!(figures.grown("stock_wait_seconds_count"), 1.0);
}

/// The row has a larger token than the lease.
async fn stale_lease(backend: &Backend, repository: &Engine, key: StockKey, figures: &Figures) {
    // An old lease and a known row must be gone first.
    eventually(async || {
        let ahead = format!(
            "UPDATE product_stocks SET fence = fence + 100000000 WHERE variant_id = {}",
            key.variant_id
        );
        backend.run_sql(&ahead).await;
        repository.change(lock(key, 1)).await.unwrap();
        figures.grown("stock_leases_total{end=\"stale\"}") >= 1.0
    })
    .await;
}
