//! A simulated buyer, who orders and pays through any instance. After a failure it retries with the
//! same request id, as a real shop does.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio_util::sync::CancellationToken;

use super::instances::Instances;
use super::item::Item;
use crate::domain::code::Code;
use crate::domain::unit_of_work::Answer;
use crate::inventory::{Error, Inventory, Line};
use crate::service::Requests;

/// The most units of an item that one customer may have.
pub(super) const MAX_UNITS_PER_CUSTOMER: u64 = 2;

/// The number of bots, which are customers that order repeatedly.
const BOT_COUNT: u32 = 10;

/// One order in this many is from a bot.
const BOT_ORDER_ONE_IN: u32 = 20;

/// How long a customer has to pay for an order.
const TIME_TO_PAY: Duration = Duration::from_mins(15);

const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Picks how many units a buyer orders.
pub(super) fn random_quantity() -> u64 {
    rand::random_range(1..=MAX_UNITS_PER_CUSTOMER)
}

/// A buyer of one item.
#[derive(Debug, Clone)]
pub(super) struct Buyer {
    pub(super) instances: Arc<Instances>,
    pub(super) item: Arc<Item>,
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
enum OrderStep {
    Lock,
    Pay,
}

impl Buyer {
    /// Buys until the item is sold out, or the sale ends.
    pub(super) async fn run(self) {
        while !self.end.is_cancelled() && !self.item.sold_out.is_cancelled() {
            self.buy().await;
        }
    }

    async fn buy(&self) {
        let item = &self.item;
        let units = random_quantity();
        let bot =
            rand::random_ratio(1, BOT_ORDER_ONE_IN).then(|| rand::random_range(1..=BOT_COUNT));
        let id = item.next_order_id();
        let order = Order {
            customer: match bot {
                Some(bot) => format!("{}:bot-{bot}", item.sku),
                None => format!("{id}:customer"),
            },
            id,
            line: Line::new(item.sku.as_str(), units).limit(MAX_UNITS_PER_CUSTOMER),
        };
        item.tally().in_doubt += units;
        let Some(lock) = self.send_with_retries(&order, OrderStep::Lock).await else {
            return;
        };
        match lock {
            Ok(_) => match self.send_with_retries(&order, OrderStep::Pay).await {
                Some(Ok(_)) => item.tally().count_paid_order(units, bot),
                Some(Err(_)) => item.tally().rejected_payments += 1,
                None => return,
            },
            Err(error) if error.code() == Code::LimitExceeded => {
                item.tally().over_limit += 1;
            }
            Err(error) if error.code() == Code::InsufficientStock && units == 1 => {
                item.sold_out.cancel();
            }
            Err(_) => {}
        }
        item.tally().in_doubt -= units;
    }

    /// Retries a request until it is applied or rejected. `None` if the sale ends first.
    async fn send_with_retries(
        &self,
        order: &Order,
        step: OrderStep,
    ) -> Option<Result<Answer, Error>> {
        loop {
            let sent_at = Instant::now();
            let request = |inventory| order.clone().send(inventory, step);
            if let Some(response) = self.instances.run(request).await {
                let outcome = response.as_ref().map_err(Error::kind);
                self.requests
                    .record_outcome_and_latency(outcome, sent_at.elapsed());
                if !response
                    .as_ref()
                    .is_err_and(|error| error.code().status() >= 500)
                {
                    return Some(response);
                }
            }
            let pause = tokio::time::sleep(RETRY_DELAY);
            self.end.run_until_cancelled(pause).await?;
            self.item.tally().retries += 1;
        }
    }
}

impl Order {
    async fn send(self, inventory: Inventory, step: OrderStep) -> Result<Answer, Error> {
        let order = inventory.order(&self.id);
        match step {
            OrderStep::Lock => {
                let lock = order.lock([self.line]).customer(self.customer);
                let lock = lock.expires_in(TIME_TO_PAY);
                lock.request_id(format!("{}:lock", self.id)).await
            }
            OrderStep::Pay => {
                let payment = order.reserve().lines([self.line]);
                payment.request_id(format!("{}:pay", self.id)).await
            }
        }
    }
}
