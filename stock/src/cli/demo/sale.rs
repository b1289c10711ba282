//! The protected sale: one article after another, each with the same stock.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::article::Article;
use super::buyer::Buyer;
use super::instances::{INSTANCES, Instances, State};
use super::report::{ArticleResult, PROTECTED};
use super::screen::Screen;
use crate::error_chain::chain;
use crate::inventory::Inventory;
use crate::service::Requests;

/// How long requests in flight are awaited at the end. After that their outcome counts as unknown.
const GRACE: Duration = Duration::from_secs(10);

/// The pause between two articles.
const BETWEEN_ARTICLES: Duration = Duration::from_secs(1);

/// The pause before an audit is retried, while the database is down.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The sale.
#[derive(Debug)]
pub(super) struct Sale {
    /// Creates and checks the records. Buyers use `instances`.
    pub(super) inventory: Inventory,
    pub(super) instances: Arc<Instances>,
    pub(super) requests: Arc<Requests>,
    pub(super) buyers: u64,
    /// The article on sale, or the latest one.
    pub(super) article: Mutex<Arc<Article>>,
    /// Ends the sale.
    pub(super) end: CancellationToken,
}

impl Sale {
    /// Sells the first article, and then those with these SKUs. Returns at the end of the sale.
    pub(super) async fn run(
        &self,
        mut skus: impl Iterator<Item = String>,
        screen: &Screen,
    ) -> Vec<ArticleResult> {
        let mut results = Vec::new();
        loop {
            let result = self.sell().await;
            screen.say(&result.figures.to_string());
            results.push(result);
            let Some(sku) = skus.next() else {
                screen.say("All items are sold out.");
                self.end.cancelled().await;
                return results;
            };
            match self.end.run_until_cancelled(self.create(&sku)).await {
                Some(article) => *self.article.lock() = Arc::new(article),
                None => return results,
            }
        }
    }

    pub(super) fn article(&self) -> Arc<Article> {
        self.article.lock().clone()
    }

    pub(super) fn is_selling(&self) -> bool {
        !self.article().sold_out.is_cancelled() && !self.end.is_cancelled()
    }

    /// What each instance does with orders of the article on sale.
    pub(super) fn states(&self) -> [State; INSTANCES] {
        self.instances.states()
    }

    /// Sells the article until it is sold out or the sale ends, and compares the result with the
    /// database.
    async fn sell(&self) -> ArticleResult {
        let article = self.article();
        let buyer = Buyer {
            instances: self.instances.clone(),
            article: article.clone(),
            requests: self.requests.clone(),
            end: self.end.clone(),
        };
        let mut buyers: JoinSet<()> = (0..self.buyers).map(|_| buyer.clone().run()).collect();
        self.end.run_until_cancelled(finish(&mut buyers)).await;
        if timeout(GRACE, finish(&mut buyers)).await.is_err() {
            buyers.shutdown().await;
        }
        let time = article.age();
        loop {
            let is_last_try = self.end.is_cancelled();
            let result = ArticleResult::of(PROTECTED, &article, time, &self.inventory).await;
            if result.audit.is_ok() || is_last_try {
                return result;
            }
            self.end.run_until_cancelled(sleep(RETRY_DELAY)).await;
        }
    }

    async fn create(&self, sku: &str) -> Article {
        let units = self.article().units;
        loop {
            sleep(BETWEEN_ARTICLES).await;
            match Article::create(&self.inventory, sku, units).await {
                Ok(article) => return article,
                Err(error) => {
                    tracing::warn!(error = %chain(&error), "failed to create the next item; retrying");
                }
            }
        }
    }
}

async fn finish(buyers: &mut JoinSet<()>) {
    while buyers.join_next().await.is_some() {}
}
