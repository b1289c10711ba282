//! Fills the caches of an inventory before the first reads by SKU.

use super::Inventory;
use super::error::Error;
use crate::instance::warm_up;
use crate::settings::WarmList;

impl Inventory {
    /// Loads the records of the list into the cache, together with the variants of its SKUs.
    pub(crate) async fn warm_up(self, list: WarmList) {
        let Some(cache) = self.instance.cache().filter(|_| !list.is_empty()) else {
            return;
        };
        let load = async {
            self.variants_of(&list.skus).await?;
            Ok::<_, Error>(cache.warm_list(&list).await?)
        };
        warm_up(cache, load).await;
    }
}
