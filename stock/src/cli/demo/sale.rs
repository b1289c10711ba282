//! The protected sale: one item after another, each with the same stock.

use std::sync::Arc;
use std::time::Duration;

use redlock::internals::Mutex;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::buyer::Buyer;
use super::instances::{INSTANCE_COUNT, Instances, State};
use super::item::Item;
use super::report::{ItemResult, PROTECTED_TITLE};
use super::screen::Screen;
use crate::error_chain::chain;
use crate::inventory::Inventory;
use crate::service::Requests;

/// How long to wait for requests that are in flight when the sale ends. After that, their outcome
/// counts as unknown.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause between selling out one item and creating the next.
const NEXT_ITEM_DELAY: Duration = Duration::from_secs(1);

/// The pause before an audit is retried, while the database is down.
const AUDIT_RETRY_DELAY: Duration = Duration::from_secs(1);

/// The state of the protected sale.
#[derive(Debug)]
pub(super) struct Sale {
    /// Used to create and audit the records. Buyers go through `instances` instead.
    pub(super) inventory: Inventory,
    pub(super) instances: Arc<Instances>,
    pub(super) requests: Arc<Requests>,
    pub(super) buyers: u64,
    /// The item on sale, or the latest one.
    pub(super) item: Mutex<Arc<Item>>,
    /// Ends the sale.
    pub(super) end: CancellationToken,
}

impl Sale {
    /// Sells the current item, and then one item for each of `skus`. Returns when the sale ends.
    pub(super) async fn run(
        &self,
        mut skus: impl Iterator<Item = String>,
        screen: &Screen,
    ) -> Vec<ItemResult> {
        let mut results = Vec::new();
        loop {
            let result = self.sell_current_item().await;
            screen.print_event(&result.figures.to_string());
            results.push(result);
            let Some(sku) = skus.next() else {
                screen.print_event("All items are sold out.");
                self.end.cancelled().await;
                return results;
            };
            match self.end.run_until_cancelled(self.create_item(&sku)).await {
                Some(item) => *self.item.lock() = Arc::new(item),
                None => return results,
            }
        }
    }

    pub(super) fn item(&self) -> Arc<Item> {
        self.item.lock().clone()
    }

    pub(super) fn is_selling(&self) -> bool {
        !self.item().sold_out.is_cancelled() && !self.end.is_cancelled()
    }

    /// Returns how each instance handles orders for the item on sale.
    pub(super) fn instance_states(&self) -> [State; INSTANCE_COUNT] {
        self.instances.states()
    }

    /// Sells the item until it is sold out or the sale ends, and compares the result with the
    /// database.
    async fn sell_current_item(&self) -> ItemResult {
        let item = self.item();
        let buyer = Buyer {
            instances: self.instances.clone(),
            item: item.clone(),
            requests: self.requests.clone(),
            end: self.end.clone(),
        };
        let mut buyers: JoinSet<()> = (0..self.buyers).map(|_| buyer.clone().run()).collect();
        self.end
            .run_until_cancelled(wait_for_buyers(&mut buyers))
            .await;
        if timeout(DRAIN_TIMEOUT, wait_for_buyers(&mut buyers))
            .await
            .is_err()
        {
            buyers.shutdown().await;
        }
        let time = item.age();
        loop {
            let is_last_try = self.end.is_cancelled();
            let result = ItemResult::read(PROTECTED_TITLE, &item, time, &self.inventory).await;
            if result.audit.is_ok() || is_last_try {
                return result;
            }
            self.end.run_until_cancelled(sleep(AUDIT_RETRY_DELAY)).await;
        }
    }

    async fn create_item(&self, sku: &str) -> Item {
        let units = self.item().units;
        loop {
            sleep(NEXT_ITEM_DELAY).await;
            match Item::create(&self.inventory, sku, units).await {
                Ok(item) => return item,
                Err(error) => {
                    tracing::warn!(error = %chain(&error), "failed to create the next item; retrying");
                }
            }
        }
    }
}

async fn wait_for_buyers(buyers: &mut JoinSet<()>) {
    while buyers.join_next().await.is_some() {}
}
