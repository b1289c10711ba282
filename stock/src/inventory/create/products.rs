//! Decides the product of a new record whose line names none.

use std::collections::HashMap;

use super::new_record::CheckedLine;
use crate::domain::operation::{Id, StockKey};
use crate::domain::record::StockRecord;

/// Maps each variant to the product that its new records get by default.
pub(super) struct VariantProducts(HashMap<Id, Id>);

impl VariantProducts {
    /// Takes the first product of each variant: from its `stored` records, oldest first, or else
    /// from the lines.
    ///
    /// A product id equal to the variant id is just the default. If a variant's records disagree, a
    /// product that the shop chose explicitly wins over that default.
    pub(super) fn new(stored: &[StockRecord], lines: &[CheckedLine], keys: &[StockKey]) -> Self {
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

    pub(super) fn product_of(&self, variant_id: Id) -> Id {
        self.0.get(&variant_id).copied().unwrap_or(variant_id)
    }
}
