//! Creates records and binds SKUs, all or nothing.
//!
//! An attempt reads what exists, and inserts the rest in one transaction. It locks nothing before.
//! If another creator was faster, a unique key rejects the insert, and the next attempt finds that
//! creator's rows.

mod bindings;
mod new_record;
mod products;

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::time::{Duration, Instant};

pub use self::new_record::{MAX_NEW_RECORDS, NewRecord};

use self::bindings::Bindings;
use self::new_record::{CheckedLine, check_all};
use self::products::VariantProducts;
use super::Inventory;
use super::error::{Error, ErrorKind};
use super::name::RecordName;
use crate::domain::code::Code;
use crate::domain::operation::{Id, Quantity, StockKey};
use crate::domain::record::StockRecord;
use crate::domain::sku::Sku;
use crate::store::conflict::Cause;
use crate::store::{Creation, NewRow, StoreError};

/// The ids that new SKUs get. Spreadsheets show numbers of eleven digits unchanged.
const GENERATED_ID_RANGE: Range<u64> = 10_000_000_000..100_000_000_000;

/// How long the creation is retried while other creators are in the way.
const CONFLICT_RETRY_TIMEOUT: Duration = Duration::from_secs(15);

/// A record that was created, or existed already.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Created {
    /// The record as the database has it now.
    pub record: StockRecord,
    /// The present SKU, if the line named a SKU.
    pub sku: Option<Sku>,
    /// False if the record existed. It is unchanged then.
    pub is_new: bool,
}

impl Inventory {
    /// Creates a record with `stock` available units. Can be retried: see
    /// [`create_all`](Self::create_all).
    pub async fn create(
        &self,
        name: impl Into<RecordName>,
        stock: u64,
    ) -> Result<StockRecord, Error> {
        let created = self.create_all([NewRecord::new(name, stock)]).await;
        Ok(created.map_err(Error::without_line)?[0].record)
    }

    /// Creates 1 to 1,000 records, all or nothing, and returns them in the same order.
    ///
    /// The call can be retried. A record that exists is left as it is, if it has the same product,
    /// and has the same stock or was created with it. Otherwise the code of the error is
    /// `already_exists`, as for a SKU or a variant that is bound otherwise. The error names the
    /// [line](Error::line).
    ///
    /// # Cancel safety
    ///
    /// All records are created or none. Retry the call to be sure.
    pub async fn create_all(
        &self,
        records: impl IntoIterator<Item = impl Into<NewRecord>>,
    ) -> Result<Vec<Created>, Error> {
        let records: Vec<NewRecord> = records.into_iter().map(Into::into).collect();
        if !(1..=MAX_NEW_RECORDS).contains(&records.len()) {
            return Err(Error::invalid(format!(
                "the request has {} records; expected 1 to {MAX_NEW_RECORDS}",
                records.len()
            )));
        }
        self.create_many(&records).await
    }

    /// Like [`create_all`](Self::create_all), for any number of records.
    pub(crate) async fn create_many(&self, records: &[NewRecord]) -> Result<Vec<Created>, Error> {
        let lines = check_all(records)?;
        retry_on_conflict(|| self.try_to_create(&lines)).await
    }

    /// Creates a single record by its ids, and keeps it in the cache. Can be retried like
    /// [`create_all`](Self::create_all).
    pub(crate) async fn put(
        &self,
        key: StockKey,
        product_id: Id,
        stock: Quantity,
    ) -> Result<Creation, Error> {
        let creation = self.repository().create(product_id, key, stock).await?;
        if let Creation::Existing(record) = creation {
            let line = CheckedLine {
                sku: None,
                variant_id: Some(key.variant_id),
                warehouse_id: key.warehouse_id,
                product_id: Some(product_id),
                stock,
            };
            let checked = self.check_retries(&[(0, &line, record)]).await;
            checked.map_err(Error::without_line)?;
        }
        Ok(creation)
    }

    async fn try_to_create(&self, lines: &[CheckedLine]) -> Result<Vec<Created>, Error> {
        let mut bindings = Bindings::read(self.store(), lines).await?;
        let picked = self
            .pick_unused_ids(bindings.count_unbound(lines), lines)
            .await?;
        let keys = bindings.assign_keys(lines, picked.clone())?;
        let products = self.read_products(lines, &keys, &picked).await?;
        let wanted = distinct_rows(lines, &keys, &products)?;
        let distinct: Vec<_> = wanted.keys().copied().collect();
        let existing = self.stored_records(&distinct).await?;
        let retries = lines.iter().zip(&keys).enumerate();
        let retries: Vec<_> = retries
            .filter_map(|(index, (line, key))| Some((index, line, *existing.get(key)?)))
            .collect();
        self.check_retries(&retries).await?;

        let missing = wanted.into_values();
        let missing: Vec<_> = missing
            .filter(|row| !existing.contains_key(&row.key))
            .collect();
        let new_bindings = bindings.take_new();
        let inserted = index_by_key(self.store().insert(&new_bindings, &missing).await?);
        for binding in &new_bindings {
            self.skus.forget(&binding.sku, binding.variant_id);
        }
        if let Some(cache) = self.instance.cache() {
            for record in inserted.values() {
                cache.note_exists(record);
            }
        }
        let created = |(line, key): (&CheckedLine, &StockKey)| Created {
            record: *inserted.get(key).unwrap_or_else(|| &existing[key]),
            sku: line.sku.as_ref().and(bindings.sku_of(key.variant_id)),
            is_new: inserted.contains_key(key),
        };
        Ok(lines.iter().zip(&keys).map(created).collect())
    }

    /// Reads the products for the lines that name none. A variant with a `picked` id has no records
    /// yet.
    async fn read_products(
        &self,
        lines: &[CheckedLine],
        keys: &[StockKey],
        picked: &Range<u64>,
    ) -> Result<VariantProducts, Error> {
        let mut variant_ids = Vec::new();
        for (line, key) in lines.iter().zip(keys) {
            if line.product_id.is_none() && !picked.contains(&key.variant_id.get()) {
                variant_ids.push(key.variant_id);
            }
        }
        let stored = self.records_of_variants(&variant_ids).await?;
        Ok(VariantProducts::new(&stored, lines, keys))
    }

    /// Picks consecutive ids that no variant and no product has. Neighbours keep the inserts into
    /// indexes fast. The start is random, so that concurrent creators do not meet.
    async fn pick_unused_ids(
        &self,
        count: usize,
        lines: &[CheckedLine],
    ) -> Result<Range<u64>, Error> {
        if count == 0 {
            return Ok(0..0);
        }
        let first =
            rand::random_range(GENERATED_ID_RANGE.start..GENERATED_ID_RANGE.end - count as u64);
        let ids = first..first + count as u64;
        let named = lines
            .iter()
            .flat_map(|line| [line.variant_id, line.product_id]);
        let is_named = named.flatten().any(|id| ids.contains(&id.get()));
        if is_named || self.store().uses_ids(&ids).await? {
            return Err(StoreError::from(Cause::CreatedMeanwhile).into());
        }
        Ok(ids)
    }

    /// Checks that lines only retry the creation of their records, which exist. Each line comes
    /// with its index.
    async fn check_retries(
        &self,
        retries: &[(usize, &CheckedLine, StockRecord)],
    ) -> Result<(), Error> {
        let differs =
            |line: &CheckedLine, record: &StockRecord| record.levels.stock() != line.stock.get();
        let changed = retries
            .iter()
            .filter(|(_, line, record)| differs(line, record));
        let changed: Vec<_> = changed.map(|(_, _, record)| record.id).collect();
        let initial_stocks = self.first_stocks(&changed).await?;
        for &(index, line, record) in retries {
            // The record exists, and its stock may have changed since it was created. So compare
            // the line with the record's initial stock, from the log. If that log entry was pruned,
            // accept the line, because it may be a retry.
            let initial_stock = initial_stocks.get(&record.id);
            let has_other_stock = differs(line, &record)
                && initial_stock.is_some_and(|stock| *stock != line.stock.get());
            if has_other_stock || line.product_id.is_some_and(|id| id != record.product_id) {
                return Err(Error::from(ErrorKind::AlreadyExists { record }).at_index(index));
            }
        }
        Ok(())
    }
}

/// Retries an attempt while other writers are in the way.
pub(super) async fn retry_on_conflict<T, F>(attempt: impl Fn() -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    let deadline = Instant::now() + CONFLICT_RETRY_TIMEOUT;
    loop {
        match attempt().await {
            Err(error) if error.code() == Code::StoreConflict && Instant::now() < deadline => {}
            result => return result,
        }
        let pause = Duration::from_millis(rand::random_range(1..20));
        tokio::time::sleep(pause).await;
    }
}

/// One row for each record that the lines name. Lines that name the same record must agree.
fn distinct_rows(
    lines: &[CheckedLine],
    keys: &[StockKey],
    products: &VariantProducts,
) -> Result<BTreeMap<StockKey, NewRow>, Error> {
    let mut rows = BTreeMap::new();
    for (index, (line, &key)) in lines.iter().zip(keys).enumerate() {
        let row = NewRow {
            key,
            product_id: line
                .product_id
                .unwrap_or(products.product_of(key.variant_id)),
            stock: line.stock,
        };
        if *rows.entry(key).or_insert(row) != row {
            let first = keys.iter().take_while(|other| **other != key).count() + 1;
            let reason =
                format!("line {first} names the same record with a different stock or product");
            return Err(Error::invalid(reason).at_index(index));
        }
    }
    Ok(rows)
}

fn index_by_key(records: impl IntoIterator<Item = StockRecord>) -> HashMap<StockKey, StockRecord> {
    let records = records.into_iter();
    records.map(|record| (record.key, record)).collect()
}
