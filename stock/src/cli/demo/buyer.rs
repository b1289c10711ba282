//! A buyer orders and pays, at any instance. After a failure it retries with the same request id,
//! as a shop does.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio_util::sync::CancellationToken;

use super::article::Article;
use super::instances::Instances;
use crate::domain::code::Code;
use crate::domain::unit_of_work::Answer;
use crate::inventory::{Error, ErrorKind, Inventory, Line};
use crate::service::Requests;

/// The most units of an article that one customer may have.
pub(super) const LIMIT: u64 = 2;

/// The number of bots: customers that order again and again.
const BOTS: u32 = 10;

/// One order in this many is from a bot.
const BOT_ORDERS: u32 = 20;

/// The time in which an order must be paid.
const TIME_TO_PAY: Duration = Duration::from_secs(900);

/// The pause before a retry.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The number of units that a buyer wants.
pub(super) fn basket() -> u64 {
    rand::random_range(1..=LIMIT)
}

/// A buyer of one article.
#[derive(Debug, Clone)]
pub(super) struct Buyer {
    pub(super) instances: Arc<Instances>,
    pub(super) article: Arc<Article>,
    /// Counts the requests for the control room.
    pub(super) requests: Arc<Requests>,
    /// Cancelled at the end of the sale.
    pub(super) end: CancellationToken,
}

#[derive(Debug, Clone)]
struct Order {
    id: String,
    customer: String,
    line: Line,
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Lock,
    Pay,
}

impl Buyer {
    /// Buys until the article is sold out, or the sale ends.
    pub(super) async fn run(self) {
        while !self.end.is_cancelled() && !self.article.sold_out.is_cancelled() {
            self.buy().await;
        }
    }

    async fn buy(&self) {
        let article = &self.article;
        let units = basket();
        let bot = rand::random_ratio(1, BOT_ORDERS).then(|| rand::random_range(1..=BOTS));
        let id = article.next_order();
        let order = Order {
            customer: match bot {
                Some(bot) => format!("{}:bot-{bot}", article.sku),
                None => format!("{id}:customer"),
            },
            id,
            line: Line::new(article.sku.as_str(), units).limit(LIMIT),
        };
        article.tally().in_doubt += units;
        let Some(lock) = self.send(&order, Step::Lock).await else {
            return;
        };
        match lock {
            Ok(_) => match self.send(&order, Step::Pay).await {
                Some(Ok(_)) => article.tally().count_order(units, bot),
                Some(Err(_)) => article.tally().rejected_payments += 1,
                None => return,
            },
            Err(error) if matches!(error.kind(), ErrorKind::LimitExceeded { .. }) => {
                article.tally().over_limit += 1;
            }
            Err(error) if error.code() == Code::InsufficientStock && units == 1 => {
                article.sold_out.cancel();
            }
            Err(_) => {}
        }
        article.tally().in_doubt -= units;
    }

    /// Retries a request until it is applied or rejected. `None` if the sale ends first.
    async fn send(&self, order: &Order, step: Step) -> Option<Result<Answer, Error>> {
        loop {
            let sent_at = Instant::now();
            let request = |inventory| order.clone().send(inventory, step);
            if let Some(response) = self.instances.run(request).await {
                let outcome = response.as_ref().map_err(Error::kind);
                self.requests.count(outcome, sent_at.elapsed());
                if !response.as_ref().is_err_and(|it| it.code().status() >= 500) {
                    return Some(response);
                }
            }
            let pause = tokio::time::sleep(RETRY_PAUSE);
            self.end.run_until_cancelled(pause).await?;
            self.article.tally().retries += 1;
        }
    }
}

impl Order {
    async fn send(self, inventory: Inventory, step: Step) -> Result<Answer, Error> {
        let order = inventory.order(&self.id);
        match step {
            Step::Lock => {
                let lock = order.lock([self.line]).customer(self.customer);
                let lock = lock.expires_in(TIME_TO_PAY);
                lock.request_id(format!("{}:lock", self.id)).await
            }
            Step::Pay => {
                let payment = order.reserve().lines([self.line]);
                payment.request_id(format!("{}:pay", self.id)).await
            }
        }
    }
}
