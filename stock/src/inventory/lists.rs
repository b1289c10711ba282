//! Pages of records, log entries and holds, with the SKU of each entry.

use std::borrow::Borrow;
use std::time::Instant;

use super::Inventory;
use super::error::Error;
use super::name::RecordName;
use super::reads::WriteBackScope;
use crate::domain::hold::Hold;
use crate::domain::log::LoggedEntry;
use crate::domain::operation::{Id, MAX_INTEGER, StockKey};
use crate::domain::record::StockRecord;
use crate::domain::request::OrderId;
use crate::domain::sku::{MAX_SKU, Sku, WithSku};
use crate::store::{Filter, Page, PageSize, RecordSearch, SkuPrefixSearch};

/// The records that [`Inventory::list`] returns. They are in all warehouses unless one is set.
///
/// An id can be a plain number, or an [`Id`] from a record.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Selection {
    criterion: Criterion,
    warehouse_id: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Criterion {
    AvailableBelow(u64),
    Skus(Vec<String>),
    SkuPrefix(String),
    Variant(u64),
    Variants(Vec<u64>),
    Product(u64),
}

impl Selection {
    /// All records.
    pub fn all() -> Self {
        Self::available_below(MAX_INTEGER + 1)
    }

    /// The records with fewer available units than this. The search for a page ends after half the
    /// [timeout](super::InventoryBuilder::timeout). Then the page can be short or empty
    /// although more follow.
    pub fn available_below(units: u64) -> Self {
        Self::from_criterion(Criterion::AvailableBelow(units))
    }

    /// The records of the variant with this SKU. An unknown SKU has none.
    pub fn sku(sku: impl Into<String>) -> Self {
        Self::skus([sku])
    }

    /// The records of the variants with these SKUs.
    pub fn skus(skus: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self::from_criterion(Criterion::Skus(skus.into_iter().map(Into::into).collect()))
    }

    /// The records whose current SKU starts with this text, compared byte by byte. They are sorted
    /// by SKU and warehouse. With a warehouse, a page can be short, as for
    /// [`available_below`](Self::available_below).
    pub fn sku_prefix(prefix: impl Into<String>) -> Self {
        Self::from_criterion(Criterion::SkuPrefix(prefix.into()))
    }

    /// The records of a variant.
    pub fn variant(variant_id: impl Borrow<u64>) -> Self {
        Self::from_criterion(Criterion::Variant(*variant_id.borrow()))
    }

    /// The records of these variants in one warehouse, which is 0 unless it is set.
    pub fn variants(variant_ids: impl IntoIterator<Item = impl Borrow<u64>>) -> Self {
        let ids = variant_ids.into_iter().map(|id| *id.borrow());
        Self::from_criterion(Criterion::Variants(ids.collect()))
    }

    /// The records of all variants of a product.
    pub fn product(product_id: impl Borrow<u64>) -> Self {
        Self::from_criterion(Criterion::Product(*product_id.borrow()))
    }

    /// Leaves out the records of other warehouses.
    pub fn warehouse(mut self, warehouse_id: impl Borrow<u64>) -> Self {
        self.warehouse_id = Some(*warehouse_id.borrow());
        self
    }

    fn from_criterion(criterion: Criterion) -> Self {
        Self {
            criterion,
            warehouse_id: None,
        }
    }
}

impl Inventory {
    /// Returns a page of records from the database, oldest first unless the selection has another
    /// order. `cursor` is the `next` of the previous page.
    ///
    /// # Examples
    ///
    /// Keep passing `next` as the cursor until it is `None`.
    ///
    /// ```
    /// use stock::{PageSize, Selection};
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// for sku in ["TEE-M", "TEE-L", "MUG"] {
    ///     inventory.create(sku, 10).await?;
    /// }
    /// let size = PageSize::clamped(2);
    ///
    /// let first = inventory.list(&Selection::all(), None, size).await?;
    /// assert_eq!(first.items.len(), 2);
    ///
    /// let second = inventory.list(&Selection::all(), first.next, size).await?;
    /// assert_eq!(second.items[0].sku.as_deref(), Some("MUG"));
    /// assert_eq!(second.items[0].item.available(), 10);
    /// assert_eq!(second.next, None);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn list(
        &self,
        selection: &Selection,
        cursor: Option<u64>,
        size: PageSize,
    ) -> Result<Page<WithSku<StockRecord>>, Error> {
        self.with_timeout(self.read_list(selection, cursor, size))
            .await
    }

    /// Like [`list`](Self::list), except that the timeout only ends the search for a page.
    pub(crate) async fn read_list(
        &self,
        selection: &Selection,
        cursor: Option<u64>,
        size: PageSize,
    ) -> Result<Page<WithSku<StockRecord>>, Error> {
        let warehouse_id = selection.warehouse_id.map(Id::new).transpose()?;
        let filter = match &selection.criterion {
            Criterion::AvailableBelow(units) if *units > MAX_INTEGER => Filter::All,
            Criterion::AvailableBelow(units) => Filter::AvailableBelow(*units),
            Criterion::Variant(id) => Filter::Variant(Id::new(*id)?),
            Criterion::Product(id) => Filter::Product(Id::new(*id)?),
            Criterion::Variants(ids) => Filter::Variants {
                variant_ids: ids.iter().copied().map(Id::new).collect::<Result<_, _>>()?,
                warehouse_id: warehouse_id.unwrap_or_default(),
            },
            Criterion::Skus(skus) => {
                return self.list_by_skus(skus, warehouse_id, cursor, size).await;
            }
            Criterion::SkuPrefix(prefix) => {
                return self
                    .list_by_prefix(prefix, warehouse_id, cursor, size)
                    .await;
            }
        };
        let search = RecordSearch {
            filter: &filter,
            warehouse_id,
            until: self.search_deadline(),
        };
        let page = self.store().search(&search, cursor, size);
        self.write_back_then_read(WriteBackScope::Nothing, page)
            .await
    }

    async fn list_by_skus(
        &self,
        skus: &[String],
        warehouse_id: Option<Id>,
        cursor: Option<u64>,
        size: PageSize,
    ) -> Result<Page<WithSku<StockRecord>>, Error> {
        let skus: Result<Vec<_>, _> = skus.iter().map(|sku| Sku::new(sku)).collect();
        let variants = self.variants_of(&skus?).await?;
        let ids: Vec<_> = variants.into_values().collect();
        let page = self
            .store()
            .list_records_of_variants(&ids, warehouse_id, cursor, size);
        self.write_back_then_read(WriteBackScope::Nothing, page)
            .await
    }

    async fn list_by_prefix(
        &self,
        prefix: &str,
        warehouse_id: Option<Id>,
        cursor: Option<u64>,
        size: PageSize,
    ) -> Result<Page<WithSku<StockRecord>>, Error> {
        if !(1..=MAX_SKU).contains(&prefix.len()) || prefix.contains(char::is_control) {
            return Err(Error::invalid(format!(
                "sku_prefix: expected 1 to {MAX_SKU} bytes without control characters"
            )));
        }
        let search = SkuPrefixSearch {
            prefix,
            warehouse_id,
            until: self.search_deadline(),
        };
        let Some(page) = self
            .store()
            .search_by_prefix_if_cursor_matches(&search, cursor, size)
            .await?
        else {
            let reason = "the cursor belongs to another list, or its SKU was renamed; \
                          start again without a cursor";
            return Err(Error::invalid(reason));
        };
        self.write_back_then_read(WriteBackScope::Nothing, async { Ok(page) })
            .await
    }

    fn search_deadline(&self) -> Instant {
        Instant::now() + self.instance.config().request_timeout / 2
    }

    /// Returns a page of the changes of a record, newest first.
    ///
    /// # Examples
    ///
    /// ```
    /// use stock::{Operation, PageSize};
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("MUG", 10).await?;
    /// inventory.add("MUG", 6).await?;
    ///
    /// let page = inventory.log("MUG", None, PageSize::default()).await?;
    /// let newest = &page.items[0].item.entry;
    /// assert_eq!(newest.action, Operation::Add);
    /// assert_eq!((newest.before.stock(), newest.after.stock()), (10, 16));
    /// # Ok(())
    /// # }
    /// ```
    pub async fn log(
        &self,
        name: impl Into<RecordName>,
        cursor: Option<u64>,
        size: PageSize,
    ) -> Result<Page<WithSku<LoggedEntry>>, Error> {
        self.read_record(name.into(), |key| async move {
            let page = self.store().logs(key, cursor, size);
            let page = self
                .write_back_then_read(WriteBackScope::Record(key), page)
                .await?;
            if page.items.is_empty() {
                // Read the record to fail with `not_found` if it does not exist. An empty page
                // alone could also mean that the log was pruned.
                self.repository().get(key).await?;
            }
            self.page_with_skus(page, |logged| logged.entry.key).await
        })
        .await
    }

    /// Returns a page of the open holds of a record, newest first.
    ///
    /// # Examples
    ///
    /// ```
    /// use stock::PageSize;
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("MUG", 10).await?;
    /// inventory.order("42").lock([("MUG", 2)]).await?;
    ///
    /// let page = inventory.open_holds("MUG", None, PageSize::default()).await?;
    /// let hold = &page.items[0].item;
    /// assert_eq!((hold.order_id.as_str(), hold.held.locked), ("42", 2));
    /// # Ok(())
    /// # }
    /// ```
    pub async fn open_holds(
        &self,
        name: impl Into<RecordName>,
        cursor: Option<u64>,
        size: PageSize,
    ) -> Result<Page<WithSku<Hold>>, Error> {
        self.read_record(name.into(), |key| async move {
            let record = self.repository().get(key).await?;
            let page = self.store().open_holds_of_record(record.id, cursor, size);
            let page = self
                .write_back_then_read(WriteBackScope::Record(key), page)
                .await?;
            self.page_with_skus(page, |hold| hold.key).await
        })
        .await
    }

    /// Returns a page of the holds of an order, newest first, including closed and expired ones. If
    /// `warehouse_id` is set, returns only the holds in that warehouse.
    ///
    /// # Examples
    ///
    /// ```
    /// use stock::{HoldState, PageSize};
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("MUG", 10).await?;
    /// let order = inventory.order("42");
    /// order.lock([("MUG", 2)]).await?;
    /// order.cancel().await?;
    ///
    /// let page = inventory.order_holds("42", None, None, PageSize::default()).await?;
    /// assert_eq!(page.items[0].item.state, HoldState::Closed);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn order_holds(
        &self,
        order_id: &str,
        warehouse_id: Option<u64>,
        cursor: Option<u64>,
        size: PageSize,
    ) -> Result<Page<WithSku<Hold>>, Error> {
        let order_id = OrderId::new(order_id)?;
        let warehouse_id = warehouse_id.map(Id::new).transpose()?;
        let page = self
            .store()
            .order_holds(&order_id, warehouse_id, cursor, size);
        self.with_timeout(async {
            let page = self.write_back_then_read(WriteBackScope::All, page).await?;
            self.page_with_skus(page, |hold| hold.key).await
        })
        .await
    }

    async fn page_with_skus<T>(
        &self,
        page: Page<T>,
        key: fn(&T) -> StockKey,
    ) -> Result<Page<WithSku<T>>, Error> {
        Ok(Page {
            items: self.with_skus(page.items, key).await?,
            next: page.next,
        })
    }
}
