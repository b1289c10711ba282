//! Lets concurrent callers that miss the same record share one database read.

use std::sync::Arc;

use quick_cache::sync::Cache;
use tokio::sync::OnceCell;

use crate::domain::operation::StockKey;
use crate::repository::Read;
use crate::repository::error::RepositoryError;

/// How many reads can be joined at a time. The limit also removes abandoned reads in the end.
const MAX_SHARED_READS: usize = 10_000;

/// The reads that are under way, by record.
#[derive(Debug)]
pub(super) struct SingleFlight(Cache<StockKey, Arc<OnceCell<Result<Read, RepositoryError>>>>);

impl Default for SingleFlight {
    fn default() -> Self {
        Self(Cache::new(MAX_SHARED_READS))
    }
}

impl SingleFlight {
    /// Joins the read in flight for this record, or starts one with `fetch` if there is none.
    ///
    /// If the caller that reads is cancelled, one of the waiting callers reads instead.
    pub(super) async fn join(
        &self,
        key: StockKey,
        fetch: impl Future<Output = Result<Read, RepositoryError>>,
    ) -> Result<Read, RepositoryError> {
        let read = async {
            let read = fetch.await;
            self.stop_sharing(key);
            read
        };
        let new = || Ok::<_, !>(Arc::default());
        let Ok(shared) = self.0.get_or_insert_with(&key, new);
        shared.get_or_init(|| read).await.clone()
    }

    /// Stops sharing the read in flight for this record, so that later callers start a new one.
    pub(super) fn stop_sharing(&self, key: StockKey) {
        self.0.remove(&key);
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_waiting_caller_takes_over_a_cancelled_single_flight_read() {
        let (single_flight, key) = (SingleFlight::default(), StockKey::new(1, 0).unwrap());
        let mut first = Box::pin(single_flight.join(key, std::future::pending()));
        let mut second =
            Box::pin(single_flight.join(key, async { Err(RepositoryError::Overloaded) }));
        assert!((&mut first).now_or_never().is_none() && (&mut second).now_or_never().is_none());
        drop(first);
        assert_matches!(second.await, Err(RepositoryError::Overloaded));
        assert!(single_flight.0.get(&key).is_none(), "it is over");
    }
}
