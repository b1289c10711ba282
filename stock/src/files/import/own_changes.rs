//! What an import has written so far. Its later batches disregard these changes, so that a row gets
//! the verdict of the dry run, wherever a batch ends.

use std::collections::{HashMap, HashSet};

use crate::domain::operation::{Id, StockKey};

#[derive(Debug, Default)]
pub(super) struct OwnChanges {
    pub(super) created_records: HashSet<StockKey>,
    /// The variants that have received their SKU.
    pub(super) named_variants: HashSet<Id>,
    /// For each regrouped variant, the product that it has left.
    pub(super) former_products: HashMap<Id, Id>,
}
