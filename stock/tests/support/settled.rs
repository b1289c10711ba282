//! The resident repository with the answers of the log: each request is written before it is
//! answered. Otherwise, answers to locks have an older version.

use std::sync::Arc;
use std::time::Duration;

use stock::internals::repository::RepositoryError;
use stock::internals::repository::{BoxFuture, Job, JobResult, Resident, StockRepository};
use stock::internals::store::Store;
use stock::{Answer, Request, StockKey, StockRecord};

#[derive(Debug)]
pub(crate) struct Settled(pub(crate) Arc<Resident>);

impl Settled {
    pub(crate) async fn apply_and_settle(
        &self,
        request: Request,
    ) -> Result<Answer, RepositoryError> {
        let Answer { replayed, .. } = self.0.apply(request.clone()).await?;
        self.0.wait_for_write_back(Duration::from_secs(30)).await?;
        let logged = self.0.apply(request).await?;
        assert!(logged.replayed, "it was answered before");
        Ok(Answer { replayed, ..logged })
    }
}

impl StockRepository for Settled {
    fn store(&self) -> &Arc<Store> {
        self.0.store()
    }

    fn run(&self, job: Job) -> BoxFuture<'_, JobResult> {
        let request = Arc::unwrap_or_clone(job.request);
        Box::pin(async { Ok(self.apply_and_settle(request).await?) })
    }

    fn get(&self, key: StockKey) -> BoxFuture<'_, Result<StockRecord, RepositoryError>> {
        self.0.get(key)
    }
}
