//! Changes a variant's SKU or product.

use std::collections::HashMap;

use super::Inventory;
use super::create::retry_on_conflict;
use super::error::{Error, ErrorKind};
use crate::domain::note::Reason;
use crate::domain::operation::{Id, StockKey};
use crate::domain::sku::{Sku, SkuBinding};

/// The reason written to the log for each record that moves to another product.
const REGROUP_LOG_REASON: &str = "regrouped";

impl Inventory {
    /// Gives the variant of `from` the SKU `to`, and returns its current SKU. Other processes show
    /// it within five minutes.
    ///
    /// `from` keeps naming the variant, and is never given to another one. The code of the error is
    /// `already_exists` if another variant has or had `to`.
    ///
    /// `from` must be the current SKU. But the call can be retried: if `from` is a former SKU and
    /// `to` names the same variant, nothing changes.
    ///
    /// # Cancel safety
    ///
    /// The variant may still be renamed, also after a timeout. Retry the call to be sure.
    ///
    /// # Examples
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("MUG", 10).await?;
    /// inventory.rename_sku("MUG", "MUG-BLUE").await?;
    ///
    /// assert_eq!(inventory.get("MUG-BLUE").await?, inventory.get("MUG").await?);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn rename_sku(&self, from: &str, to: &str) -> Result<Sku, Error> {
        let inventory = self.clone();
        let (from, to) = (from.to_owned(), to.to_owned());
        let rename = async move { inventory.rename_sku_returning_binding(&from, &to).await };
        Ok(self.write_with_timeout(rename).await?.sku)
    }

    /// Like [`rename_sku`](Self::rename_sku), without the timeout. Also returns the variant.
    pub(crate) async fn rename_sku_returning_binding(
        &self,
        from: &str,
        to: &str,
    ) -> Result<SkuBinding, Error> {
        let from = Sku::new(from)?;
        let to = Sku::new(to)?;
        let renamed = retry_on_conflict(|| self.try_to_rename(&from, &to)).await;
        // Invalidate the cached SKUs even after an error, because the commit may have taken effect.
        self.shared.skus.note_rename();
        renamed
    }

    async fn try_to_rename(&self, from: &Sku, to: &Sku) -> Result<SkuBinding, Error> {
        let both = [from.clone(), to.clone()];
        let stored = self.store().bindings_of_skus(&both).await?;
        let Some(present) = stored.get(from) else {
            return Err(ErrorKind::UnknownSku { sku: from.clone() }.into());
        };
        let owner = stored.get(to).map(|binding| binding.variant_id);
        if let Some(variant_id) = owner.filter(|owner| *owner != present.variant_id) {
            let sku = to.clone();
            return Err(ErrorKind::AlreadyBound { sku, variant_id }.into());
        }
        let is_former = present.sku != *from;
        if is_former && owner.is_none() {
            return Err(Error::invalid(format!(
                "`{from}` is a former SKU of variant {}; `from` must be the current SKU, `{}`",
                present.variant_id, present.sku
            )));
        }
        if is_former || from == to {
            return Ok(present.clone());
        }
        self.store().rename_variant_sku(present, to).await?;
        Ok(SkuBinding {
            sku: to.clone(),
            variant_id: present.variant_id,
        })
    }

    /// Atomically moves all records of each variant to the product that `products` maps the variant
    /// to. The call can be retried.
    pub(crate) async fn move_variants_to_products(
        &self,
        products: &HashMap<Id, Id>,
    ) -> Result<(), Error> {
        let variant_ids: Vec<_> = products.keys().copied().collect();
        let records = self.records_of_variants(&variant_ids).await?;
        let mut keys: Vec<_> = records.iter().map(|record| record.key).collect();
        keys.sort_unstable();
        let result = retry_on_conflict(|| self.try_to_move_variants(&keys, products)).await;
        // Refresh the cache even after an error, because the commit may have taken effect.
        if let Some(cache) = self.instance.cache() {
            cache.refresh_from_database(keys).await;
        }
        result
    }

    async fn try_to_move_variants(
        &self,
        keys: &[StockKey],
        products: &HashMap<Id, Id>,
    ) -> Result<(), Error> {
        let reason = Reason::new(REGROUP_LOG_REASON)?;
        let work = async {
            let result = self
                .store()
                .regroup_into_products(keys, products, &reason)
                .await?;
            result.map_err(Error::from)
        };
        match self.instance.resident() {
            Some(resident) => resident.with_records_moved_to_database(keys, work).await,
            None => work.await,
        }
    }
}
