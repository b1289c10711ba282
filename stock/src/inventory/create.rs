//! Creates records and binds SKUs, all or nothing.
//!
//! Each attempt reads the existing rows without locking them, then inserts the missing ones in one
//! transaction. If a concurrent caller inserts the same rows first, the insert violates a unique
//! key, and the next attempt finds that caller's rows.

mod bindings;
mod new_record;

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::time::{Duration, Instant};

pub use self::new_record::{MAX_NEW_RECORDS, NewRecord};

use self::bindings::Bindings;
use self::new_record::{CheckedNewRecord, check_all};
use super::Inventory;
use super::error::{Error, ErrorKind};
use super::name::RecordName;
use crate::domain::code::Code;
use crate::domain::operation::{Id, Quantity, StockKey};
use crate::domain::record::StockRecord;
use crate::domain::sku::Sku;
use crate::store::conflict::ConflictCause;
use crate::store::{Creation, NewRecordRow, StoreError};

/// The range from which new SKUs get their variant ids. The ids have eleven digits, which
/// spreadsheets still display unchanged.
const GENERATED_VARIANT_ID_RANGE: Range<u64> = 10_000_000_000..100_000_000_000;

/// How long to keep retrying a write that conflicts with concurrent ones.
const CONFLICT_RETRY_TIMEOUT: Duration = Duration::from_secs(15);

/// A record that was created, or existed already.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Created {
    /// The record as the database has it now.
    pub record: StockRecord,
    /// The current SKU of the variant, if the line named a SKU.
    pub sku: Option<Sku>,
    /// False if the record already existed, in which case it was left unchanged.
    pub is_new: bool,
}

impl Inventory {
    /// Creates a record with `stock` available units. You can safely retry the call, as with
    /// [`create_all`](Self::create_all).
    ///
    /// # Examples
    ///
    /// A SKU alone names the record in warehouse 0. Use a [`RecordName`] for another warehouse.
    ///
    /// ```
    /// use stock::RecordName;
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// let shirts = inventory.create("TEE-M", 10).await?;
    /// assert_eq!(shirts.available(), 10);
    ///
    /// let in_outlet = inventory.create(RecordName::sku("TEE-M").warehouse(2), 4).await?;
    /// assert_eq!(in_outlet.available(), 4);
    ///
    /// // A retry returns the existing record, and adds no units.
    /// assert_eq!(inventory.create("TEE-M", 10).await?, shirts);
    /// # Ok(())
    /// # }
    /// ```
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
    /// The call can be retried. An existing record is left unchanged if it has the same product,
    /// and either has the same stock or was created with it. Otherwise the call fails with
    /// `already_exists`. It also fails with that code if the SKU belongs to another variant, or the
    /// variant has another SKU. The error names the [line](Error::line).
    ///
    /// # Cancel safety
    ///
    /// The records may still be created, also after a timeout. Retry the call to be sure.
    ///
    /// # Examples
    ///
    /// ```
    /// use stock::NewRecord;
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create_all([("MUG", 40), ("CAP", 5)]).await?;
    ///
    /// // Two sizes of one product.
    /// let sizes = ["TEE-M", "TEE-L"].map(|sku| NewRecord::new(sku, 10).product(7));
    /// let created = inventory.create_all(sizes).await?;
    /// assert!(created[1].is_new);
    /// assert_eq!(created[1].record.product_id.get(), 7);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn create_all(
        &self,
        records: impl IntoIterator<Item = impl Into<NewRecord>>,
    ) -> Result<Vec<Created>, Error> {
        let records: Vec<NewRecord> = records.into_iter().map(Into::into).collect();
        let inventory = self.clone();
        self.write_with_timeout(async move { inventory.create_all_without_timeout(records).await })
            .await
    }

    pub(crate) async fn create_all_without_timeout(
        &self,
        records: Vec<NewRecord>,
    ) -> Result<Vec<Created>, Error> {
        if !(1..=MAX_NEW_RECORDS).contains(&records.len()) {
            return Err(Error::invalid(format!(
                "the request has {} records; expected 1 to {MAX_NEW_RECORDS}",
                records.len()
            )));
        }
        let created = self.create_all_without_limit(&records);
        created.await.map_err(|error| {
            let record = error.line().and_then(|line| records.get(line - 1));
            error.with_named_sku(record.and_then(|record| record.sku.as_deref()))
        })
    }

    /// Like [`create_all`](Self::create_all), for any number of records and without the timeout.
    pub(crate) async fn create_all_without_limit(
        &self,
        records: &[NewRecord],
    ) -> Result<Vec<Created>, Error> {
        let lines = check_all(records)?;
        retry_on_conflict(|| self.try_to_create(&lines)).await
    }

    /// Creates a single record by its ids, and caches it. Can be retried like
    /// [`create_all`](Self::create_all).
    pub(crate) async fn create_by_key(
        &self,
        key: StockKey,
        product_id: Id,
        stock: Quantity,
    ) -> Result<Creation, Error> {
        let creation = self.repository().create(product_id, key, stock).await?;
        if let Creation::Existing(record) = creation {
            let line = CheckedNewRecord {
                sku: None,
                variant_id: Some(key.variant_id),
                warehouse_id: key.warehouse_id,
                product_id: Some(product_id),
                stock,
            };
            let checked = self.check_existing_are_retries(&[(0, &line, record)]).await;
            checked.map_err(Error::without_line)?;
        }
        Ok(creation)
    }

    async fn try_to_create(&self, lines: &[CheckedNewRecord]) -> Result<Vec<Created>, Error> {
        let mut bindings = Bindings::read(self.store(), lines).await?;
        let picked = self
            .pick_unused_ids(bindings.count_unbound_skus(lines), lines)
            .await?;
        let keys = bindings.assign_record_keys(lines, picked.clone())?;
        let products = self.read_default_products(lines, &keys, &picked).await?;
        let wanted = distinct_rows(lines, &keys, &products)?;
        let distinct: Vec<_> = wanted.keys().copied().collect();
        let existing = self.stored_records(&distinct).await?;
        let retries = lines.iter().zip(&keys).enumerate();
        let retries: Vec<_> = retries
            .filter_map(|(index, (line, key))| Some((index, line, *existing.get(key)?)))
            .collect();
        self.check_existing_are_retries(&retries).await?;

        let missing = wanted.into_values();
        let missing: Vec<_> = missing
            .filter(|row| !existing.contains_key(&row.key))
            .collect();
        let new_bindings = bindings.take_new();
        let inserted = index_by_key(
            self.store()
                .insert_new_records(&new_bindings, &missing)
                .await?,
        );
        for binding in &new_bindings {
            self.shared.skus.forget(&binding.sku, binding.variant_id);
        }
        if let Some(cache) = self.instance.cache() {
            for record in inserted.values() {
                cache.note_existence_seen_by_caller(record);
            }
        }
        let created = |(line, key): (&CheckedNewRecord, &StockKey)| Created {
            record: *inserted.get(key).unwrap_or_else(|| &existing[key]),
            sku: line.sku.as_ref().and(bindings.sku_of(key.variant_id)),
            is_new: inserted.contains_key(key),
        };
        Ok(lines.iter().zip(&keys).map(created).collect())
    }

    /// Looks up the product for each line that does not name one. Skips variants with a newly
    /// `picked` id, because they have no records yet.
    async fn read_default_products(
        &self,
        lines: &[CheckedNewRecord],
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

    /// Picks a range of ids that no variant or product uses. The ids are consecutive to keep index
    /// inserts fast, and the range starts at a random id so that concurrent callers do not collide.
    async fn pick_unused_ids(
        &self,
        count: usize,
        lines: &[CheckedNewRecord],
    ) -> Result<Range<u64>, Error> {
        if count == 0 {
            return Ok(0..0);
        }
        let first = rand::random_range(
            GENERATED_VARIANT_ID_RANGE.start..GENERATED_VARIANT_ID_RANGE.end - count as u64,
        );
        let ids = first..first + count as u64;
        let named = lines
            .iter()
            .flat_map(|line| [line.variant_id, line.product_id]);
        let is_named = named.flatten().any(|id| ids.contains(&id.get()));
        if is_named || self.store().has_variant_or_product_in(&ids).await? {
            return Err(StoreError::from(ConflictCause::CreatedMeanwhile).into());
        }
        Ok(ids)
    }

    /// Checks that each line whose record already exists is just a retry of its creation. Each
    /// entry is the index of a line, the line, and the existing record.
    async fn check_existing_are_retries(
        &self,
        retries: &[(usize, &CheckedNewRecord, StockRecord)],
    ) -> Result<(), Error> {
        let differs = |line: &CheckedNewRecord, record: &StockRecord| {
            record.levels.stock() != line.stock.get()
        };
        let changed = retries
            .iter()
            .filter(|(_, line, record)| differs(line, record));
        let changed: Vec<_> = changed.map(|(_, _, record)| record.id).collect();
        let initial_stocks = self.initial_stocks(&changed).await?;
        for &(index, line, record) in retries {
            // The record exists, and its stock may have changed since it was created. So compare
            // the line with the record's initial stock, from the log. If that log entry was pruned,
            // accept the line, because it may be a retry.
            let initial_stock = initial_stocks.get(&record.id);
            let has_other_stock = differs(line, &record)
                && initial_stock.is_some_and(|stock| *stock != line.stock.get());
            if has_other_stock || line.product_id.is_some_and(|id| id != record.product_id) {
                return Err(Error::from(ErrorKind::AlreadyExists { record }).at_line_index(index));
            }
        }
        Ok(())
    }
}

/// Maps each variant to the product that its new records get by default.
struct VariantProducts(HashMap<Id, Id>);

impl VariantProducts {
    /// Takes the first product of each variant: from its `stored` records, oldest first, or else
    /// from the lines.
    ///
    /// A product id equal to the variant id is just the default. If a variant's records disagree, a
    /// product that the shop chose explicitly wins over that default.
    fn new(stored: &[StockRecord], lines: &[CheckedNewRecord], keys: &[StockKey]) -> Self {
        let stored = stored.iter().map(|record| (record.key, record.product_id));
        let named = keys.iter().zip(lines);
        let named = named.filter_map(|(key, line)| Some((*key, line.product_id?)));
        let mut products = HashMap::new();
        for (key, product_id) in stored.chain(named) {
            if product_id != key.variant_id {
                products.entry(key.variant_id).or_insert(product_id);
            }
        }
        Self(products)
    }

    fn product_of(&self, variant_id: Id) -> Id {
        self.0.get(&variant_id).copied().unwrap_or(variant_id)
    }
}

/// Calls `attempt` again for as long as it conflicts with other transactions, up to
/// [`CONFLICT_RETRY_TIMEOUT`].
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

/// Builds one row per record. Fails if two lines name the same record with a different stock or
/// product.
fn distinct_rows(
    lines: &[CheckedNewRecord],
    keys: &[StockKey],
    products: &VariantProducts,
) -> Result<BTreeMap<StockKey, NewRecordRow>, Error> {
    let mut rows = BTreeMap::new();
    for (index, (line, &key)) in lines.iter().zip(keys).enumerate() {
        let row = NewRecordRow {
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
            return Err(Error::invalid(reason).at_line_index(index));
        }
    }
    Ok(rows)
}

fn index_by_key(records: impl IntoIterator<Item = StockRecord>) -> HashMap<StockKey, StockRecord> {
    let records = records.into_iter();
    records.map(|record| (record.key, record)).collect()
}
