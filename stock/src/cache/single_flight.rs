//! Lets concurrent callers that miss the same record share one database read.

use std::sync::Arc;
use std::time::Duration;

use moka::sync::Cache;
use tokio::sync::OnceCell;

use crate::domain::operation::StockKey;
use crate::repository::Read;
use crate::repository::error::RepositoryError;

/// How long callers may join a read. After that, abandoned reads are forgotten.
const IN_FLIGHT_READ_TTL: Duration = Duration::from_secs(10);

/// The reads that are under way, by record.
#[derive(Debug)]
pub(super) struct SingleFlight(Cache<StockKey, Arc<OnceCell<Result<Read, RepositoryError>>>>);

impl Default for SingleFlight {
    fn default() -> Self {
        Self(Cache::builder().time_to_live(IN_FLIGHT_READ_TTL).build())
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
        self.0
            .get_with(key, Arc::default)
            .get_or_init(|| read)
            .await
            .clone()
    }

    /// Stops sharing the read in flight for this record, so that later callers start a new one.
    pub(super) fn stop_sharing(&self, key: StockKey) {
        // Check for the key before removing it. Every change calls this method, and a lookup is
        // cheaper than a needless removal.
        if self.0.contains_key(&key) {
            self.0.invalidate(&key);
        }
    }
}

#[cfg(test)]
mod tests {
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
        assert!(matches!(second.await, Err(RepositoryError::Overloaded)));
        assert!(single_flight.0.get(&key).is_none(), "it is over");
    }
}
