//! Applies requests, explains their rejections, and finds the responses to earlier ones.

use std::collections::HashMap;

use super::Inventory;
use super::error::Error;
use super::order_totals::OrderTotals;
use super::reads::WriteBackScope;
use crate::domain::code::Code;
use crate::domain::hold::Hold;
use crate::domain::hold_row::describe_history_unless_all_locked;
use crate::domain::log::LogEntry;
use crate::domain::record::StockRecord;
use crate::domain::request::{OrderId, Request, RequestId};
use crate::domain::sku::WithSku;
use crate::domain::unit_of_work::Answer;
use crate::engine::Job;

/// The maximum number of warehouses to list in an error message.
const MAX_WAREHOUSES_IN_HINT: usize = 10;

/// The response to a request that was applied earlier.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct EarlierAnswer {
    /// The record after each change, as it was then. A cart has records only for its first line
    /// and for what it has changed.
    pub records: Vec<WithSku<StockRecord>>,
    /// What the orders of the request hold of these records now.
    pub holds: Vec<WithSku<Hold>>,
}

impl Inventory {
    /// Applies a request completely or not at all, and returns when it is committed. It is then on
    /// disk, provided that the database flushes its commits. If the request is retried with the
    /// same id, it changes nothing and gets the same response. A rejection names the
    /// [line](Error::line) of its change. [`basket`](Self::basket) builds such a request from SKUs
    /// and plain numbers.
    ///
    /// The resident repository acknowledges a `lock` as soon as Redis has accepted it.
    ///
    /// # Cancel safety
    ///
    /// The request may still be applied. Retry it with the same id to learn the outcome.
    ///
    /// # Examples
    ///
    /// ```
    /// use stock::{Change, Operation, Quantity, Request, RequestId};
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// let key = inventory.create("TEE-M", 10).await?.key;
    ///
    /// let delivery = Change::new(key, Operation::Add, Quantity::new(5)?);
    /// let request = Request::one(delivery).id(RequestId::new("delivery-7")?);
    /// assert_eq!(inventory.apply(request).await?.records[0].stock(), 15);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn apply(&self, request: Request) -> Result<Answer, Error> {
        let id = request.request_id.clone();
        self.finish_by(self.deadline(), Some(&id), self.apply_basket(request))
            .await
    }

    /// Like [`apply`](Self::apply), without the timeout.
    pub(crate) async fn apply_basket(&self, request: Request) -> Result<Answer, Error> {
        let mut keys = Vec::with_capacity(request.changes.len());
        for (index, change) in request.changes.iter().enumerate() {
            if let Err(error) = change.check() {
                let error = Error::from(error).at_line_with_key(index, change.key);
                return Err(self.add_sku(error).await);
            }
            keys.push(change.key);
        }
        let error = match self.repository().run(Job::new(request)).await {
            Ok(answer) => return Ok(answer),
            Err(job_error) => Error::from_job_error(job_error, &keys),
        };
        Err(self.explain_error(self.add_sku(error).await).await)
    }

    /// Applies valid requests independently of each other, in one transaction where the repository
    /// can. Returns their results in the same order. A request fails quickly, rather than waiting,
    /// if another transaction keeps its rows locked.
    #[cfg(feature = "service")]
    pub(crate) async fn apply_independently(
        &self,
        requests: impl Iterator<Item = Request>,
    ) -> Vec<Result<Answer, Error>> {
        let jobs = requests.map(Job::new).collect();
        let results = self.repository().run_together(jobs).await.into_iter();
        let to_error = |job_error| Error::from_job_error(job_error, &[]);
        results.map(|result| result.map_err(to_error)).collect()
    }

    /// Adds context to an error: the order's totals if the order lacks the units, or the warehouses
    /// that have the item if the record was not found.
    pub(super) async fn explain_error(&self, error: Error) -> Error {
        match error.order_lacking_units().cloned() {
            Some(order_id) => self.add_order_totals(error, &order_id).await,
            None => self.add_warehouse_hint(error).await,
        }
    }

    /// Adds the totals of an order to an error. If they cannot be read, returns the read error
    /// instead, because a rejection without the totals could make a shop refund a paid order.
    pub(super) async fn add_order_totals(&self, error: Error, order_id: &OrderId) -> Error {
        match Box::pin(self.store().all_holds_unless_too_many(order_id)).await {
            Ok(Some(holds)) => error
                .with_totals(OrderTotals::of(&holds))
                .with_explanation(describe_history_unless_all_locked(&holds)),
            Ok(None) => error,
            Err(read_error) => read_error.into(),
        }
    }

    /// Adds a hint to a `not_found` error that lists the warehouses in which the variant does
    /// exist. The hint is optional, so the error is returned unchanged if the lookup fails.
    async fn add_warehouse_hint(&self, error: Error) -> Error {
        let Some(key) = error.key().filter(|_| error.code() == Code::NotFound) else {
            return error;
        };
        let warehouses = match Box::pin(self.store().some_warehouses_of(key.variant_id)).await {
            Ok(warehouses) if !warehouses.is_empty() => warehouses,
            _ => return error,
        };
        let mut listed = Vec::from_iter(
            warehouses
                .iter()
                .take(MAX_WAREHOUSES_IN_HINT)
                .map(ToString::to_string),
        );
        if warehouses.len() > MAX_WAREHOUSES_IN_HINT {
            listed.push("…".into());
        }
        let listed = listed.join(", ");
        error.with_explanation(Some(format!(
            "the item exists with `warehouse_id` {listed}"
        )))
    }

    /// Returns the response to the request with this id, or `None` if it has not been applied yet.
    /// In that case it may still be in flight.
    ///
    /// # Examples
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("TEE-M", 10).await?;
    /// inventory.order("42").lock([("TEE-M", 2)]).request_id("42-cart-1").await?;
    ///
    /// let answer = inventory.earlier_answer("42-cart-1").await?.unwrap();
    /// assert_eq!(answer.records[0].item.available(), 8);
    /// assert_eq!(inventory.earlier_answer("42-paid").await?, None);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn earlier_answer(
        &self,
        request_id: impl AsRef<str>,
    ) -> Result<Option<EarlierAnswer>, Error> {
        let id = RequestId::new(request_id.as_ref())?;
        self.with_timeout(self.read_earlier_answer(&id)).await
    }

    async fn read_earlier_answer(&self, id: &RequestId) -> Result<Option<EarlierAnswer>, Error> {
        let entries = self.log_entries_of_request(id).await?;
        if entries.is_empty() {
            return Ok(None);
        }
        let keys: Vec<_> = entries.iter().map(|entry| entry.key).collect();
        let rows = self.stored_records(&keys).await?;
        let products: HashMap<_, _> = rows
            .values()
            .map(|record| (record.id, record.product_id))
            .collect();
        let record = |entry: &LogEntry| Some(entry.record_after(*products.get(&entry.stock_id)?));
        let records = entries.iter().filter_map(record).collect();
        let key_of_hold = |entry: LogEntry| Some((entry.stock_id, entry.order_id?));
        let holds = entries.into_iter().filter_map(key_of_hold).collect();
        Ok(Some(EarlierAnswer {
            records: self.with_skus(records, |record| record.key).await?,
            holds: self.current_holds(holds).await?,
        }))
    }

    /// Returns the log entries of an acknowledged request. If the request is still only in Redis,
    /// waits for it to reach the database.
    pub(super) async fn log_entries_of_request(
        &self,
        id: &RequestId,
    ) -> Result<Vec<LogEntry>, Error> {
        let search = || self.store().find_requests(std::slice::from_ref(id));
        let entries = self
            .write_back_then_read(WriteBackScope::Nothing, search())
            .await?;
        if entries.is_empty() && self.instance.resident().is_some() {
            return self
                .write_back_then_read(WriteBackScope::Request(id), search())
                .await;
        }
        Ok(entries)
    }

    /// Returns the current state of these holds, including closed ones. Each hold is identified by
    /// its record id and order id.
    pub(crate) async fn current_holds(
        &self,
        mut wanted: Vec<(u64, OrderId)>,
    ) -> Result<Vec<WithSku<Hold>>, Error> {
        if wanted.is_empty() {
            return Ok(Vec::new());
        }
        wanted.sort_unstable();
        wanted.dedup();
        let holds = self.store().find_holds(&wanted);
        let holds = self
            .write_back_then_read(WriteBackScope::Nothing, holds)
            .await?;
        self.with_skus(holds, |hold| hold.key).await
    }
}
