//! Combines the queries of concurrent requests into one.

use std::sync::Arc;
use std::time::Duration;

use redlock::internals::Mutex;
use tokio::sync::OnceCell;

use super::StoreError;

/// A batch accepts no more callers once it has this many keys.
const MAX_KEYS_PER_BATCH: usize = 1_000;

/// How long a batch waits for the query in flight. The wait is limited, because that query may hang
/// on a dead connection.
const MAX_WAIT_FOR_QUERY_IN_FLIGHT: Duration = Duration::from_millis(100);

/// Collects the keys of callers while a query is in flight. The next query reads all of them.
///
/// A lone caller does not wait. Each caller gets the result of a query that began after its call,
/// so the result is as fresh as that of a query of its own.
#[derive(Debug)]
pub(super) struct SharedQuery<K, V> {
    /// The batch that callers join. `None` once its query has begun.
    open: Mutex<Option<Arc<Batch<K, V>>>>,
    in_flight: tokio::sync::Mutex<()>,
}

#[derive(Debug)]
struct Batch<K, V> {
    keys: Mutex<Vec<K>>,
    found: OnceCell<Result<Arc<V>, StoreError>>,
}

impl<K, V> Default for SharedQuery<K, V> {
    fn default() -> Self {
        Self {
            open: Mutex::default(),
            in_flight: tokio::sync::Mutex::default(),
        }
    }
}

impl<K: Clone, V> SharedQuery<K, V> {
    /// Returns what `query` finds for these keys and for the keys of other callers, which may be
    /// duplicates.
    ///
    /// One of the callers runs the query. If that caller is cancelled, another one starts the query
    /// again.
    pub(super) async fn run<F>(
        &self,
        keys: &[K],
        query: impl Fn(Vec<K>) -> F,
    ) -> Result<Arc<V>, StoreError>
    where
        F: Future<Output = Result<V, StoreError>>,
    {
        self.run_after_query_in_flight(MAX_WAIT_FOR_QUERY_IN_FLIGHT, keys, query)
            .await
    }

    /// Like [`run`](Self::run), but always waits for the query in flight. This is for a write,
    /// which can wait seconds for a lock. Each further write would wait too, and take another
    /// connection. The downside is that if the connection of the query in flight has died silently,
    /// all callers wait for its timeout.
    pub(super) async fn run_exclusively<F>(
        &self,
        keys: &[K],
        query: impl Fn(Vec<K>) -> F,
    ) -> Result<Arc<V>, StoreError>
    where
        F: Future<Output = Result<V, StoreError>>,
    {
        self.run_after_query_in_flight(Duration::MAX, keys, query)
            .await
    }

    /// Runs the query when the query in flight has ended, or after `max_wait`.
    async fn run_after_query_in_flight<F>(
        &self,
        max_wait: Duration,
        keys: &[K],
        query: impl Fn(Vec<K>) -> F,
    ) -> Result<Arc<V>, StoreError>
    where
        F: Future<Output = Result<V, StoreError>>,
    {
        let batch = self.join_open_batch(keys);
        let shared = || async {
            let _turn = tokio::time::timeout(max_wait, self.in_flight.lock()).await;
            self.open.lock().take_if(|open| Arc::ptr_eq(open, &batch));
            let keys = batch.keys.lock().clone();
            query(keys).await.map(Arc::new)
        };
        match batch.found.get_or_init(shared).await {
            // The query that served several callers at once has failed on a damaged row. Query
            // again with only this caller's keys, because that row may be one that only another
            // caller asked for.
            Err(StoreError::Damaged { .. }) => Box::pin(query(keys.to_vec())).await.map(Arc::new),
            found => found.clone(),
        }
    }

    fn join_open_batch(&self, keys: &[K]) -> Arc<Batch<K, V>> {
        let mut open = self.open.lock();
        open.take_if(|batch| batch.keys.lock().len() + keys.len() > MAX_KEYS_PER_BATCH);
        let batch = open.get_or_insert_with(|| {
            Arc::new(Batch {
                keys: Mutex::default(),
                found: OnceCell::new(),
            })
        });
        batch.keys.lock().extend_from_slice(keys);
        batch.clone()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use futures_util::future::join_all;

    use super::*;

    /// A query that takes a millisecond, and finds its keys. The key 0 is damaged.
    async fn echo(keys: Vec<u32>) -> Result<Vec<u32>, StoreError> {
        tokio::time::sleep(Duration::from_millis(1)).await;
        if keys.contains(&0) {
            let reason = String::new();
            return Err(StoreError::Damaged { reason });
        }
        Ok(keys)
    }

    async fn ask_each(keys: &[u32]) -> Vec<Option<Vec<u32>>> {
        let shared = SharedQuery::default();
        let found = join_all(keys.chunks(1).map(|key| shared.run(key, echo))).await;
        found
            .into_iter()
            .map(|it| Some(it.ok()?.to_vec()))
            .collect()
    }

    #[tokio::test(start_paused = true)]
    async fn callers_that_arrive_during_a_query_are_batched_into_the_next_query() {
        let later = Some(vec![2, 3]);
        assert_eq!(
            ask_each(&[1, 2, 3]).await,
            [Some(vec![1]), later.clone(), later]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_damaged_row_in_a_shared_query_fails_only_its_own_caller() {
        assert_eq!(
            ask_each(&[1, 0, 3]).await,
            [Some(vec![1]), None, Some(vec![3])]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_shared_query_that_hangs_or_is_cancelled_blocks_no_other_caller() {
        let shared = SharedQuery::default();
        let mut hung = Box::pin(shared.run(&[1], |_| std::future::pending()));
        let mut cancelled = Box::pin(shared.run(&[2], echo));
        let mut last = Box::pin(shared.run(&[3], echo));
        assert!((&mut hung).now_or_never().is_none());
        assert!((&mut cancelled).now_or_never().is_none());
        assert!((&mut last).now_or_never().is_none());
        drop(cancelled);
        assert_eq!(*last.await.unwrap(), [2, 3]);
    }
}
