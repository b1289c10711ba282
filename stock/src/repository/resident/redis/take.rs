//! Places orders with one call of `take.lua`.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock};

use redis::{Script, Value};

use super::row::CachedRow;
use super::{ORDERS, REQUESTS, ResidentRedis, hash};
use crate::domain::operation::StockKey;
use crate::domain::request::RequestId;
use crate::repository::error::RepositoryError;

static SCRIPT: LazyLock<Script> = LazyLock::new(|| Script::new(include_str!("../take.lua")));

/// An order on its way to Redis.
#[derive(Debug)]
pub(crate) struct NewOrder {
    pub(crate) id: RequestId,
    /// Its changes, as the stream has them. Empty if it only asks whether units are missing, and
    /// must not be placed.
    pub(crate) text: String,
    pub(crate) shares: Vec<Share>,
}

/// The result of an order.
#[derive(Debug)]
pub(crate) enum Taken {
    /// The units are promised. The records are those before the order.
    Placed(Vec<CachedRow>),
    /// A record has too few units.
    Short(Vec<CachedRow>),
    /// Redis knows the request id.
    Known,
    /// A record has to be loaded.
    Unusable,
    /// The stream is full.
    Full,
}

/// The units that an order takes of a record, in the epoch in which Redis promises them.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Share {
    pub(crate) key: StockKey,
    pub(crate) epoch: u64,
    pub(crate) units: u64,
}

impl ResidentRedis {
    /// Returns the outcome of each order: [`RepositoryError::ResidentUnavailable`] if nothing was
    /// done, and [`RepositoryError::ResidentUnknown`] if the response was lost.
    pub(crate) async fn take(
        self: Arc<Self>,
        orders: Vec<NewOrder>,
    ) -> Vec<Result<Taken, RepositoryError>> {
        let (mut records, mut index) = (Vec::new(), HashMap::new());
        for Share { key, epoch, .. } in orders.iter().flat_map(|order| &order.shares) {
            index.entry((*key, *epoch)).or_insert_with(|| {
                records.push((*key, *epoch));
                records.len() - 1
            });
        }
        let index = |share: &Share| index[&(share.key, share.epoch)];
        let mut is_sent = false;
        let response = self.run(async |commands, run_id| {
            let mut call = SCRIPT.key((ORDERS, REQUESTS));
            call.arg((run_id, self.most_orders));
            for (key, epoch) in &records {
                call.key(hash(*key)).arg(epoch);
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
            let rows = rows.map(|(row, (key, _))| CachedRow::parse(*key, run_id, row));
            Ok((Vec::from_iter(rows), words))
        });
        let (mut rows, words) = match response.await {
            Ok(response) => response,
            Err(error) => {
                return orders
                    .iter()
                    .map(|it| Err(it.failure(&error, is_sent)))
                    .collect();
            }
        };
        let outcome = |(order, word): (&NewOrder, &str)| {
            let before = order
                .shares
                .iter()
                .map(|it| rows[index(it)].clone())
                .collect();
            Ok(match word {
                "placed" => {
                    for share in &order.shares {
                        rows[index(share)].pending += share.units;
                    }
                    Taken::Placed(before)
                }
                "short" => Taken::Short(before),
                "known" => Taken::Known,
                "full" => Taken::Full,
                _ => Taken::Unusable,
            })
        };
        orders.iter().zip(words.split(' ')).map(outcome).collect()
    }
}

impl NewOrder {
    /// Only the first write of the script can be rejected, so a server that responds with an error
    /// has done nothing.
    fn failure(&self, error: &RepositoryError, is_sent: bool) -> RepositoryError {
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
