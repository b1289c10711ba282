//! Decides which variant each new record belongs to, and which SKUs have to be bound.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use super::new_record::CheckedNewRecord;
use crate::domain::operation::{Id, StockKey};
use crate::domain::sku::{Sku, SkuBinding};
use crate::inventory::error::{Error, ErrorKind};
use crate::store::Store;

/// The bindings between SKUs and variants that a request needs, both stored and new.
#[derive(Default)]
pub(super) struct Bindings {
    variants: HashMap<Sku, Id>,
    skus: HashMap<Id, Sku>,
    new: Vec<SkuBinding>,
}

impl Bindings {
    /// Reads the bindings from the database, never from a cache. Then adds a binding for each line
    /// that names both a SKU and a variant.
    pub(super) async fn read(store: &Store, lines: &[CheckedNewRecord]) -> Result<Self, Error> {
        let with_sku = || lines.iter().filter(|line| line.sku.is_some());
        let mut skus: Vec<_> = with_sku().filter_map(|line| line.sku.clone()).collect();
        // Sort the SKUs, so that the database reads each page of its index only once.
        skus.sort_unstable();
        let variant_ids: Vec<_> = with_sku().filter_map(|line| line.variant_id).collect();
        let mut bindings = Self::default();
        for binding in store.bindings_of_variants(&variant_ids).await? {
            bindings.remember(binding);
        }
        for (sku, present) in store.bindings_of_skus(&skus).await? {
            bindings.variants.insert(sku, present.variant_id);
            bindings.remember(present);
        }
        for (index, line) in lines.iter().enumerate() {
            if let (Some(sku), Some(variant_id)) = (&line.sku, line.variant_id) {
                let bound = bindings.bind(sku, variant_id);
                bound.map_err(|error| error.at_line_index(index))?;
            }
        }
        Ok(bindings)
    }

    /// How many SKUs of these lines have no variant yet.
    pub(super) fn count_unbound_skus(&self, lines: &[CheckedNewRecord]) -> usize {
        let skus = lines.iter().filter_map(|line| line.sku.as_ref());
        let unbound = skus.filter(|sku| !self.variants.contains_key(*sku));
        unbound.collect::<HashSet<_>>().len()
    }

    /// Returns the record key of each line. A SKU that has no variant yet is bound to the next id
    /// from `free`, which must have enough ids for all of them.
    pub(super) fn assign_record_keys(
        &mut self,
        lines: &[CheckedNewRecord],
        free: Range<u64>,
    ) -> Result<Vec<StockKey>, Error> {
        let mut next = free.start;
        let mut keys = Vec::with_capacity(lines.len());
        for line in lines {
            let bound = line.sku.as_ref().and_then(|sku| self.variants.get(sku));
            let variant_id = match line.variant_id.or(bound.copied()) {
                Some(variant_id) => variant_id,
                None => {
                    next += 1;
                    Id::new(next - 1)?
                }
            };
            if let Some(sku) = &line.sku {
                self.bind(sku, variant_id)?;
            }
            keys.push(StockKey {
                variant_id,
                warehouse_id: line.warehouse_id,
            });
        }
        Ok(keys)
    }

    /// Takes the bindings that still have to be inserted, sorted by SKU.
    pub(super) fn take_new(&mut self) -> Vec<SkuBinding> {
        self.new.sort_unstable_by(|a, b| a.sku.cmp(&b.sku));
        std::mem::take(&mut self.new)
    }

    /// Returns a variant's current SKU, for a line that identified the variant by SKU.
    pub(super) fn sku_of(&self, variant_id: Id) -> Option<Sku> {
        self.skus.get(&variant_id).cloned()
    }

    fn bind(&mut self, sku: &Sku, variant_id: Id) -> Result<(), Error> {
        let (sku, variant_id) = match (self.variants.get(sku), self.skus.get(&variant_id)) {
            (Some(bound), _) if *bound == variant_id => return Ok(()),
            (Some(other_variant), _) => (sku.clone(), *other_variant),
            (None, Some(other_sku)) => (other_sku.clone(), variant_id),
            (None, None) => {
                let sku = sku.clone();
                let binding = SkuBinding { sku, variant_id };
                self.new.push(binding.clone());
                self.remember(binding);
                return Ok(());
            }
        };
        Err(ErrorKind::AlreadyBound { sku, variant_id }.into())
    }

    fn remember(&mut self, SkuBinding { sku, variant_id }: SkuBinding) {
        self.variants.insert(sku.clone(), variant_id);
        self.skus.insert(variant_id, sku);
    }
}
