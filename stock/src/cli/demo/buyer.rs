//! A buyer puts units into the basket, sometimes puts them back, and usually pays and receives them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::{Notify, watch};

use super::tally::{Reply, Tally};
use crate::domain::operation::{Operation, Quantity, StockKey};
use crate::domain::request::{Change, Request};
use crate::repository::StockRepository;
use crate::service::Requests;

/// How many milliseconds a buyer thinks before each step.
const THINKING: std::ops::Range<u64> = 200..1_200;

/// One basket in this many is put back.
const CHANGES_MIND: u32 = 8;

/// Most units in one basket.
const BASKET: u64 = 3;

/// How long the shelf is empty before more units arrive.
const EMPTY: Duration = Duration::from_secs(2);

/// A buyer, and everything that buyers share.
#[derive(Debug, Clone)]
pub(super) struct Buyer {
    pub(super) repository: Arc<dyn StockRepository>,
    /// What the control room shows.
    pub(super) requests: Arc<Requests>,
    pub(super) key: StockKey,
    pub(super) tally: Arc<Tally>,
    /// Becomes true at the end of the sale.
    pub(super) closed: watch::Receiver<bool>,
    /// Notified when a buyer finds nothing left.
    pub(super) sold_out: Arc<Notify>,
}

impl Buyer {
    /// Buys again and again until the sale ends.
    pub(super) async fn buy(mut self) {
        loop {
            self.think().await;
            if self.is_closed() {
                return;
            }
            let units = rand::random_range(1..=BASKET);
            match self.ask(Operation::Lock, units).await {
                Reply::Done => self.finish(units).await,
                Reply::Refused if units == 1 => self.sold_out.notify_waiters(),
                _ => {}
            }
        }
    }

    /// Brings more units whenever the article is sold out, until the sale ends.
    pub(super) async fn deliver(mut self, units: u64) {
        while !self.is_closed() {
            let sold_out = self.sold_out.clone();
            tokio::select! {
                () = sold_out.notified() => {}
                () = self.pause(Duration::MAX) => return,
            }
            self.pause(EMPTY).await;
            self.insist(Operation::Add, units).await;
        }
    }

    async fn finish(&mut self, units: u64) {
        self.think().await;
        if rand::random_ratio(1, CHANGES_MIND) {
            self.insist(Operation::Unlock, units).await;
        } else if self.insist(Operation::Reserve, units).await {
            self.insist(Operation::Deduct, units).await;
        }
    }

    /// Repeats an operation after a failure, but not if its outcome is unknown: it might be done twice.
    async fn insist(&mut self, operation: Operation, units: u64) -> bool {
        loop {
            match self.ask(operation, units).await {
                Reply::Done => return true,
                Reply::Refused | Reply::Unknown(_) => return false,
                Reply::Failed(_) if self.is_closed() => return false,
                Reply::Failed(_) => self.think().await,
            }
        }
    }

    async fn ask(&self, operation: Operation, units: u64) -> Reply {
        let Ok(quantity) = Quantity::new(units) else {
            return Reply::Refused;
        };
        self.tally.asked(operation, units);
        let asked = Instant::now();
        let answer = self
            .repository
            .apply(Request::one(Change::new(self.key, operation, quantity)))
            .await;
        self.requests.answered(&answer, asked.elapsed());
        let outcome = answer.as_ref().map_or_else(Reply::from, |_| Reply::Done);
        self.tally.answered(operation, units, outcome);
        outcome
    }

    async fn think(&mut self) {
        self.pause(Duration::from_millis(rand::random_range(THINKING)))
            .await;
    }

    /// Waits for this time, or until the sale ends.
    async fn pause(&mut self, time: Duration) {
        // An error means that the sale has ended, too.
        let _ = tokio::time::timeout(time, self.closed.wait_for(|closed| *closed)).await;
    }

    fn is_closed(&self) -> bool {
        *self.closed.borrow()
    }
}
