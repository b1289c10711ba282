//! Carries out requests, and finds the answers to earlier ones.

use std::collections::HashMap;

use super::Inventory;
use super::error::Error;
use crate::domain::hold::Hold;
use crate::domain::log::LogEntry;
use crate::domain::record::StockRecord;
use crate::domain::request::{OrderId, RefusedLine, Request, RequestId};
use crate::domain::sku::WithSku;
use crate::domain::unit_of_work::Answer;

/// The answer to a request that was carried out earlier.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct EarlierAnswer {
    /// The record after each change, as it was then.
    pub records: Vec<WithSku<StockRecord>>,
    /// What the orders of the request hold of these records now.
    pub holds: Vec<WithSku<Hold>>,
}

impl Inventory {
    /// Carries out a request completely or not at all, and answers when it is durable. If the request is repeated with
    /// the same id, it changes nothing and gets the same answer. A refusal names the [line](Error::line) of its change.
    ///
    /// The resident repository answers a `lock` as soon as Redis has accepted it.
    ///
    /// # Cancel safety
    ///
    /// The request may still be carried out. Repeat it with the same id to learn the outcome.
    pub async fn apply(&self, mut request: Request) -> Result<Answer, Error> {
        let mut keys = Vec::with_capacity(request.changes.len());
        for (index, change) in request.changes.iter().enumerate() {
            change
                .check()
                .map_err(|error| Error::from(error).at(index))?;
            keys.push(change.key);
        }
        let refused = RefusedLine::among(keys.len());
        request.refused_line = refused.clone();
        let answer = self.repository().apply(request).await;
        answer.map_err(|error| Error::from(error).at_record(&keys, &refused))
    }

    /// Returns the answer to the request with this id. `None` if it was not carried out yet: it may still be in flight.
    pub async fn earlier_answer(&self, id: &RequestId) -> Result<Option<EarlierAnswer>, Error> {
        let entries = self.instance.find_request(id).await?;
        if entries.is_empty() {
            return Ok(None);
        }
        self.instance
            .saw(entries.iter().map(|entry| (entry.key, entry.version)));
        let keys: Vec<_> = entries.iter().map(|entry| entry.key).collect();
        let rows = self.store().read_many(&keys).await?;
        let products: HashMap<_, _> = rows
            .iter()
            .map(|row| (row.record.id, row.record.product_id))
            .collect();
        let record = |entry: &LogEntry| Some(entry.record_after(*products.get(&entry.stock_id)?));
        let records = entries.iter().filter_map(record).collect();
        let place = |entry: LogEntry| Some((entry.stock_id, entry.order_id?));
        let places = entries.into_iter().filter_map(place).collect();
        Ok(Some(EarlierAnswer {
            records: self.with_skus(records, |record| record.key).await?,
            holds: self.present_holds(places).await?,
        }))
    }

    /// Returns the holds at these places, also closed ones. A place is the number of a record, and an order.
    pub(crate) async fn present_holds(
        &self,
        mut places: Vec<(u64, OrderId)>,
    ) -> Result<Vec<WithSku<Hold>>, Error> {
        if places.is_empty() {
            return Ok(Vec::new());
        }
        places.sort_unstable();
        places.dedup();
        let mut transaction = self.store().begin().await?;
        let holds = transaction.find_holds(&places).await?;
        transaction.rollback().await;
        self.with_skus(holds, |hold| hold.key).await
    }
}
