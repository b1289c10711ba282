//! Gives a variant another SKU.

use super::Inventory;
use super::create::retry_on_conflict;
use super::error::{Error, ErrorKind};
use crate::domain::sku::Sku;
use crate::store::Binding;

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
    /// The variant may still be renamed. Retry the call to be sure.
    pub async fn rename_sku(&self, from: &str, to: &str) -> Result<Sku, Error> {
        Ok(self.rename(from, to).await?.sku)
    }

    /// Like [`rename_sku`](Self::rename_sku), and also returns the variant.
    pub(crate) async fn rename(&self, from: &str, to: &str) -> Result<Binding, Error> {
        let from = Sku::new(from)?;
        let to = Sku::new(to)?;
        let renamed = retry_on_conflict(|| self.try_to_rename(&from, &to)).await;
        // Invalidate the cached SKUs even after an error, because the commit may have taken effect.
        self.skus.note_rename();
        renamed
    }

    async fn try_to_rename(&self, from: &Sku, to: &Sku) -> Result<Binding, Error> {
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
        self.store().rename(present, to).await?;
        Ok(Binding {
            sku: to.clone(),
            variant_id: present.variant_id,
        })
    }
}
