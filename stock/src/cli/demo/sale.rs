//! One article on sale: its record, its buyers, and their answers.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;

use super::buyer::Buyer;
use super::tally::{Figures, Tally};
use crate::domain::operation::{Id, Quantity, StockKey};
use crate::repository::StockRepository;
use crate::service::Requests;

/// How long to wait for requests in flight at the end. After that their outcome counts as unknown.
pub(super) const GRACE: Duration = Duration::from_secs(10);

/// An article on sale.
#[derive(Debug)]
pub(super) struct Sale {
    /// How the sale is protected, as shown to users.
    pub(super) title: &'static str,
    pub(super) key: StockKey,
    pub(super) tally: Arc<Tally>,
    repository: Arc<dyn StockRepository>,
    sold_out: Arc<Notify>,
}

impl Sale {
    /// Creates a record with this many units.
    pub(super) async fn open(
        title: &'static str,
        repository: Arc<dyn StockRepository>,
        units: u64,
    ) -> anyhow::Result<Self> {
        // The variant is random, because the database may have real records.
        let number = rand::random_range(1 << 40..1 << 53);
        let key = StockKey::new(number, 0)?;
        repository
            .create(Id::new(number)?, key, Quantity::new(units)?)
            .await?;
        Ok(Self {
            title,
            key,
            tally: Arc::new(Tally::new(units)),
            repository,
            sold_out: Arc::default(),
        })
    }

    /// Lets buyers buy until `end` resolves, and then finish their orders. Whenever the article is sold out, `delivery`
    /// units arrive.
    pub(super) async fn hold(
        &self,
        buyers: u64,
        delivery: Option<u64>,
        requests: &Arc<Requests>,
        end: impl Future<Output = ()>,
    ) {
        let (close, closed) = watch::channel(false);
        let buyer = Buyer {
            repository: self.repository.clone(),
            requests: requests.clone(),
            key: self.key,
            tally: self.tally.clone(),
            closed,
            sold_out: self.sold_out.clone(),
        };
        let mut tasks: JoinSet<()> = (0..buyers).map(|_| buyer.clone().buy()).collect();
        if let Some(units) = delivery {
            tasks.spawn(buyer.deliver(units));
        }
        end.await;
        close.send_replace(true);
        let leave = async { while tasks.join_next().await.is_some() {} };
        if tokio::time::timeout(GRACE, leave).await.is_err() {
            tasks.shutdown().await;
        }
    }

    /// Resolves when a buyer finds nothing left.
    pub(super) async fn sold_out(&self) {
        self.sold_out.notified().await;
    }

    /// The current figures.
    pub(super) fn figures(&self) -> Figures {
        self.tally.told().figures(self.title)
    }
}
