//! Maps SKUs to variants and back, with a cache in front of the database.
//!
//! A SKU always names the same variant, so instances do not need to notify each other. A variant's
//! SKU does change on a rename, which other instances see once their entry expires. Only a database
//! restore can change bindings in any other way, so entries expire after five minutes, and are
//! dropped when the cache of records is cleared. The absence of a binding is cached only
//! for the SKUs shown in responses.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use quick_cache::unsync::Cache;
use redlock::internals::Mutex;
use tokio::time::timeout;

use super::Inventory;
use super::error::{Error, ErrorKind};
use super::name::{RecordName, VariantName};
use crate::cache::Cached;
use crate::domain::operation::{Id, StockKey};
use crate::domain::request::RequestId;
use crate::domain::sku::{Sku, WithSku};
use crate::domain::unit_of_work::Rejection;
use crate::store::MAX_PAGE;

/// The maximum number of cached bindings in each direction.
const MAX_CACHED_BINDINGS: usize = 100_000;

/// How long a binding stays cached.
const BINDING_CACHE_TTL: Duration = Duration::from_mins(5);

/// How long to wait for the SKUs to show in a response, once the request's outcome is known.
const RESPONSE_SKU_LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// A cache of the bindings between SKUs and variants, in both directions.
pub(super) struct SkuCache {
    variants: BindingCache<Sku, Id>,
    skus: BindingCache<Id, Sku>,
    /// How many renames this inventory has tried.
    renames: AtomicU64,
    /// Variants that had no SKU when they were looked up. Used only to build responses.
    without_sku: BindingCache<Id, ()>,
}

impl SkuCache {
    pub(super) fn new() -> Self {
        Self {
            variants: BindingCache::new(),
            skus: BindingCache::new(),
            renames: AtomicU64::new(0),
            without_sku: BindingCache::new(),
        }
    }

    /// Invalidates the cached SKU of every variant, including the results of lookups still in
    /// flight.
    pub(super) fn note_rename(&self) {
        self.renames.fetch_add(1, Ordering::SeqCst);
    }

    /// Drops the cached entries for a SKU and a variant that were just bound to each other. Any
    /// binding cached for them must predate a database restore.
    pub(super) fn forget(&self, sku: &Sku, variant_id: Id) {
        self.variants.0.lock().remove(sku);
        self.skus.0.lock().remove(&variant_id);
        self.without_sku.0.lock().remove(&variant_id);
    }
}

impl std::fmt::Debug for SkuCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SkuCache").finish_non_exhaustive()
    }
}

impl Inventory {
    /// Returns the key of a record. The record need not exist, but its SKU must.
    ///
    /// # Examples
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// let shirts = inventory.create("TEE-M", 10).await?;
    /// assert_eq!(inventory.key("TEE-M").await?, shirts.key);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn key(&self, name: impl Into<RecordName>) -> Result<StockKey, Error> {
        let keys = self.keys(&[name.into()]).await;
        Ok(keys.map_err(Error::without_line)?[0])
    }

    /// Like [`key`](Self::key) for several records, in their order. Only SKUs that are not cached
    /// need the database.
    ///
    /// # Examples
    ///
    /// ```
    /// use stock::RecordName;
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("TEE-M", 10).await?;
    /// let names = [0, 2].map(|warehouse| RecordName::sku("TEE-M").warehouse(warehouse));
    ///
    /// let keys = inventory.keys(&names).await?;
    /// assert_eq!(keys[0].variant_id, keys[1].variant_id);
    /// assert_eq!(keys[1].warehouse_id.get(), 2);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn keys(&self, names: &[RecordName]) -> Result<Vec<StockKey>, Error> {
        let variants = self.variants_of(&skus_in(names)?).await?;
        let keys = names.iter().map(|name| key_of(name, &variants));
        keys.enumerate()
            .map(|(index, key)| key.map_err(|error| error.at_line_index(index)))
            .collect()
    }

    /// Like [`keys`](Self::keys), but leaves out unknown SKUs.
    pub(super) async fn keys_of_known_skus(
        &self,
        names: &[RecordName],
    ) -> Result<Vec<StockKey>, Error> {
        let skus = skus_in(names).map_err(Error::without_line)?;
        let variants = self.variants_of(&skus).await?;
        let is_known = |name: &&RecordName| {
            name.named_sku()
                .is_none_or(|sku| variants.contains_key(sku))
        };
        let known = names.iter().filter(is_known);
        known.map(|name| key_of(name, &variants)).collect()
    }

    /// Runs a read of one record under the timeout. An error about the record gets its SKU.
    pub(super) async fn read_record<T, F: Future<Output = Result<T, Error>>>(
        &self,
        name: RecordName,
        read: impl FnOnce(StockKey) -> F,
    ) -> Result<T, Error> {
        let work = async {
            let keys = self.keys(std::slice::from_ref(&name)).await;
            read(keys.map_err(Error::without_line)?[0]).await
        };
        let result = self.with_timeout(work).await;
        result.map_err(|error| error.with_named_sku(name.named_sku()))
    }

    /// Like [`keys`](Self::keys), for the request with this id. A request with an unknown SKU
    /// cannot be a retry, so it fails with a conflict if its id is already in the log.
    pub(crate) async fn keys_of_request(
        &self,
        id: &RequestId,
        names: &[RecordName],
    ) -> Result<Vec<StockKey>, Error> {
        let is_unknown = |error: &Error| matches!(error.kind(), ErrorKind::UnknownSku { .. });
        let keys = self.keys(names).await;
        if !keys.as_ref().is_err_and(is_unknown)
            || Box::pin(self.log_entries_of_request(id)).await?.is_empty()
        {
            return keys;
        }
        // A SKU was unknown, yet the request id is already in the log. Look the SKUs up again
        // before reporting a conflict. Between the two reads above, the SKU may have been created,
        // and a concurrent retry of this same request may have succeeded.
        match self.keys(names).await {
            Err(error) if is_unknown(&error) => Err(Rejection::Conflict {
                request_id: id.clone(),
            }
            .into()),
            keys => keys,
        }
    }

    /// Returns the variants of these SKUs, which may be former ones. Unknown SKUs are left out.
    ///
    /// # Examples
    ///
    /// ```
    /// use stock::Sku;
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// let shirts = inventory.create("TEE-M", 10).await?;
    ///
    /// let variants = inventory.variants_of(&[Sku::new("TEE-M")?, Sku::new("CAP")?]).await?;
    /// assert_eq!(variants.get("TEE-M"), Some(&shirts.key.variant_id));
    /// assert_eq!(variants.get("CAP"), None);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn variants_of(&self, skus: &[Sku]) -> Result<HashMap<Sku, Id>, Error> {
        let cache = &self.shared.skus.variants;
        let invalidations = self.record_cache_clear_count();
        let renames = self.sku_invalidation_count();
        let (mut found, missing) = cache.look_up(skus, invalidations);
        for skus in missing.chunks(MAX_PAGE as usize) {
            let bindings = async { Ok(self.store().bindings_of_skus(skus).await?) };
            for (sku, binding) in Box::pin(self.with_timeout(bindings)).await? {
                cache.insert(sku.clone(), binding.variant_id, invalidations);
                found.insert(sku, binding.variant_id);
                // Cache the variant's current SKU too, because the response will need it.
                self.shared
                    .skus
                    .skus
                    .insert(binding.variant_id, binding.sku, renames);
            }
        }
        Ok(found)
    }

    /// Returns the SKUs of these variants. Variants without one are left out.
    ///
    /// # Examples
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// let variant_id = inventory.create("TEE-M", 10).await?.key.variant_id;
    ///
    /// let skus = inventory.skus_of(&[variant_id]).await?;
    /// assert_eq!(skus[&variant_id].as_str(), "TEE-M");
    /// # Ok(())
    /// # }
    /// ```
    pub async fn skus_of(&self, variant_ids: &[Id]) -> Result<HashMap<Id, Sku>, Error> {
        let cache = &self.shared.skus.skus;
        let invalidations = self.sku_invalidation_count();
        let (mut found, missing) = cache.look_up(variant_ids, invalidations);
        for variant_ids in missing.chunks(MAX_PAGE as usize) {
            let bindings = async { Ok(self.store().bindings_of_variants(variant_ids).await?) };
            for binding in Box::pin(self.with_timeout(bindings)).await? {
                cache.insert(binding.variant_id, binding.sku.clone(), invalidations);
                found.insert(binding.variant_id, binding.sku);
            }
        }
        Ok(found)
    }

    /// Like [`skus_of`](Self::skus_of), for the response to a change, whose outcome is already
    /// decided. So a SKU that cannot be read in time is left out.
    ///
    /// It also caches the absence of a SKU, which saves a query per response. As a result, a SKU
    /// that another instance assigns may be missing for up to five minutes.
    pub(crate) async fn skus_for_response(&self, variant_ids: &[Id]) -> HashMap<Id, Sku> {
        let cache = &self.shared.skus;
        let invalidations = self.sku_invalidation_count();
        let (mut found, missing) = cache.skus.look_up(variant_ids, invalidations);
        let (_, unknown) = cache.without_sku.look_up(&missing, invalidations);
        if unknown.is_empty() {
            return found;
        }
        if let Ok(Ok(read)) = timeout(RESPONSE_SKU_LOOKUP_TIMEOUT, self.skus_of(&unknown)).await {
            found.extend(read);
            for variant_id in unknown.into_iter().filter(|id| !found.contains_key(id)) {
                cache.without_sku.insert(variant_id, (), invalidations);
            }
        }
        found
    }

    /// Adds the current SKUs of its record and of its short lines to an error.
    pub(super) async fn add_sku(&self, error: Error) -> Error {
        let Some(key) = error.key() else {
            return error;
        };
        let further = error.short().iter().skip(1).map(|short| short.key);
        let variant_ids = Vec::from_iter(further.chain([key]).map(|key| key.variant_id));
        error.with_skus(&self.skus_for_response(&variant_ids).await)
    }

    /// Pairs each element with the SKU of its record.
    pub(crate) async fn with_skus<T>(
        &self,
        items: Vec<T>,
        key: fn(&T) -> StockKey,
    ) -> Result<Vec<WithSku<T>>, Error> {
        let variant_ids: Vec<_> = items.iter().map(|item| key(item).variant_id).collect();
        let skus = self.skus_of(&variant_ids).await?;
        let with_sku = |item| WithSku {
            sku: skus.get(&key(&item).variant_id).cloned(),
            item,
        };
        Ok(items.into_iter().map(with_sku).collect())
    }

    /// How many times the cached SKUs of variants were invalidated, by a rename or by clearing the
    /// cache.
    fn sku_invalidation_count(&self) -> u64 {
        self.record_cache_clear_count() + self.shared.skus.renames.load(Ordering::SeqCst)
    }

    /// How many times the record cache has been cleared.
    fn record_cache_clear_count(&self) -> u64 {
        self.instance.cache().map_or(0, Cached::clear_count)
    }
}

/// Checks and returns the SKUs among these names.
fn skus_in(names: &[RecordName]) -> Result<Vec<Sku>, Error> {
    let mut skus = Vec::new();
    for (index, name) in names.iter().enumerate() {
        if let Some(sku) = name.named_sku() {
            skus.push(Sku::new(sku).map_err(|error| Error::from(error).at_line_index(index))?);
        }
    }
    Ok(skus)
}

fn key_of(name: &RecordName, variants: &HashMap<Sku, Id>) -> Result<StockKey, Error> {
    let variant_id = match &name.variant {
        VariantName::Id(id) => Id::new(*id)?,
        VariantName::Sku(sku) => match variants.get(sku.as_str()) {
            Some(variant_id) => *variant_id,
            None => return Err(ErrorKind::UnknownSku { sku: sku.parse()? }.into()),
        },
    };
    Ok(StockKey {
        variant_id,
        warehouse_id: Id::new(name.warehouse_id)?,
    })
}

/// The cached bindings in one direction.
struct BindingCache<K, V>(Mutex<Cache<K, CacheEntry<V>>>);

#[derive(Clone)]
struct CacheEntry<V> {
    value: V,
    /// The invalidation count from before the value was read. The entry is stale once that count
    /// changes.
    invalidations: u64,
    expires: Instant,
}

impl<K: Clone + Hash + Ord, V: Clone> BindingCache<K, V> {
    fn new() -> Self {
        Self(Mutex::new(Cache::new(MAX_CACHED_BINDINGS)))
    }

    /// Returns the bindings found in the cache, and the deduplicated keys that were not found.
    fn look_up(&self, keys: &[K], invalidations: u64) -> (HashMap<K, V>, Vec<K>) {
        let mut found = HashMap::new();
        let mut missing = Vec::new();
        let now = Instant::now();
        let cache = self.0.lock();
        for key in keys {
            match cache.get(key) {
                Some(entry) if entry.invalidations == invalidations && now < entry.expires => {
                    found.insert(key.clone(), entry.value.clone());
                }
                _ => missing.push(key.clone()),
            }
        }
        missing.sort_unstable();
        missing.dedup();
        (found, missing)
    }

    fn insert(&self, key: K, value: V, invalidations: u64) {
        let expires = Instant::now() + BINDING_CACHE_TTL;
        self.0.lock().insert(
            key,
            CacheEntry {
                value,
                invalidations,
                expires,
            },
        );
    }
}
