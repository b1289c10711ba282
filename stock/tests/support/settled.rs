//! The resident repository with the answers of the log: each request is written before it is
//! answered. Otherwise, answers to locks have an older version.

use std::sync::Arc;
use std::time::Duration;

use stock::error::RepositoryError;
use stock::operation::StockKey;
use stock::record::StockRecord;
use stock::repository::{BoxFuture, Resident, StockRepository};
use stock::request::Request;
use stock::store::Store;
use stock::unit_of_work::Answer;

#[derive(Debug)]
pub(crate) struct Settled(pub(crate) Arc<Resident>);

impl Settled {
    pub(crate) async fn apply_and_settle(
        &self,
        request: Request,
    ) -> Result<Answer, RepositoryError> {
        let Answer { replayed, .. } = self.0.apply(request.clone()).await?;
        self.0.settle(Duration::from_secs(30)).await?;
        let logged = self.0.apply(request).await?;
        assert!(logged.replayed, "it was answered before");
        Ok(Answer { replayed, ..logged })
    }
}

impl StockRepository for Settled {
    fn store(&self) -> &Arc<Store> {
        self.0.store()
    }

    fn apply(&self, request: Request) -> BoxFuture<'_, Result<Answer, RepositoryError>> {
        Box::pin(self.apply_and_settle(request))
    }

    fn get(&self, key: StockKey) -> BoxFuture<'_, Result<StockRecord, RepositoryError>> {
        self.0.get(key)
    }
}
