//! Places orders with one call of `take.lua`.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock};

use redis::{Script, Value};

use super::row::RedisRecordState;
use super::{ORDERS_STREAM_KEY, REQUEST_IDS_KEY, ResidentRedis, hash_key};
use crate::domain::operation::StockKey;
use crate::domain::request::RequestId;
use crate::repository::error::RepositoryError;

static TAKE_SCRIPT: LazyLock<Script> = LazyLock::new(|| Script::new(include_str!("../take.lua")));

/// An order on its way to Redis.
#[derive(Debug)]
pub(crate) struct NewOrder {
    pub(crate) id: RequestId,
    /// The order's changes, encoded for the stream. If this is empty, Redis only checks whether
    /// there are too few units, and does not place the order.
    pub(crate) text: String,
    pub(crate) shares: Vec<UnitsToTake>,
}

/// The result of an order.
#[derive(Debug)]
pub(crate) enum TakeResult {
    /// The order has its units. Contains the records as they were before the order.
    Placed(Vec<RedisRecordState>),
    /// A record has too few units.
    TooFewUnits(Vec<RedisRecordState>),
    /// Redis knows the request id.
    KnownId,
    /// A record has to be loaded.
    NeedsLoad,
    /// The stream is full.
    StreamFull,
}

/// The units that an order takes from one record, and the epoch that the record must have in Redis.
#[derive(Debug, Clone, Copy)]
pub(crate) struct UnitsToTake {
    pub(crate) key: StockKey,
    pub(crate) epoch: u64,
    pub(crate) units: u64,
}

impl ResidentRedis {
    /// Returns the outcome of each order: [`RepositoryError::ResidentUnavailable`] if nothing was
    /// done, and [`RepositoryError::ResidentUnknown`] if the response was lost.
    pub(crate) async fn take_orders(
        self: Arc<Self>,
        orders: Vec<NewOrder>,
    ) -> Vec<Result<TakeResult, RepositoryError>> {
        let (mut records, mut index) = (Vec::new(), HashMap::new());
        for UnitsToTake { key, epoch, .. } in orders.iter().flat_map(|order| &order.shares) {
            index.entry((*key, *epoch)).or_insert_with(|| {
                records.push((*key, *epoch));
                records.len() - 1
            });
        }
        let index = |share: &UnitsToTake| index[&(share.key, share.epoch)];
        let mut is_sent = false;
        let response = self.with_connection(async |commands, run_id| {
            let mut call = TAKE_SCRIPT.key((ORDERS_STREAM_KEY, REQUEST_IDS_KEY));
            call.arg((run_id, self.max_backlog));
            for (key, epoch) in &records {
                call.key(hash_key(*key)).arg(epoch);
            }
            for order in &orders {
                call.arg((order.id.as_str(), &order.text, order.shares.len()));
                for share in &order.shares {
                    call.arg((index(share), share.units));
                }
            }
            is_sent = true;
            let (rows, words): (Vec<Vec<Value>>, String) = call.invoke_async(commands).await?;
            let rows = rows.iter().zip(&records);
            let rows = rows.map(|(row, (key, _))| RedisRecordState::parse(*key, run_id, row));
            Ok((Vec::from_iter(rows), words))
        });
        let (mut rows, words) = match response.await {
            Ok(response) => response,
            Err(error) => {
                return orders
                    .iter()
                    .map(|order| Err(order.classify_error(&error, is_sent)))
                    .collect();
            }
        };
        let outcome = |(order, word): (&NewOrder, &str)| {
            let before = order
                .shares
                .iter()
                .map(|share| rows[index(share)].clone())
                .collect();
            Ok(match word {
                "placed" => {
                    for share in &order.shares {
                        rows[index(share)].pending += share.units;
                    }
                    TakeResult::Placed(before)
                }
                "short" => TakeResult::TooFewUnits(before),
                "known" => TakeResult::KnownId,
                "full" => TakeResult::StreamFull,
                _ => TakeResult::NeedsLoad,
            })
        };
        orders.iter().zip(words.split(' ')).map(outcome).collect()
    }
}

impl NewOrder {
    /// Reports the outcome as unknown if the call was sent but got no reply. An error reply means
    /// that nothing has changed, because Redis can reject only the script's first write.
    fn classify_error(&self, error: &RepositoryError, is_sent: bool) -> RepositoryError {
        match error.clone() {
            RepositoryError::ResidentUnavailable { source }
                if is_sent && source.code().is_none() =>
            {
                let request_id = self.id.clone();
                RepositoryError::ResidentUnknown { request_id, source }
            }
            error => error,
        }
    }
}
