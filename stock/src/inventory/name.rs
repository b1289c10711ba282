//! How callers name a record: by SKU or by variant, and by warehouse.

use std::hash::{Hash, Hasher};

use crate::domain::operation::StockKey;
use crate::domain::sku::Sku;

/// Names a record. The warehouse is 0 unless it is set. The call that takes the name checks it.
///
/// Methods take a SKU or a [`StockKey`] in its place:
///
/// ```
/// use stock::RecordName;
///
/// assert_eq!(RecordName::from("TEE-M"), RecordName::sku("TEE-M").warehouse(0));
/// let by_ids = RecordName::variant(42).warehouse(3);
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[must_use]
pub struct RecordName {
    pub(super) variant: VariantName,
    pub(super) warehouse_id: u64,
    pub(super) has_warehouse: IsSet,
}

/// Whether the caller has set the warehouse. It does not change which record is named, so comparisons ignore it.
#[derive(Debug, Clone, Copy)]
pub(super) struct IsSet(pub(super) bool);

impl PartialEq for IsSet {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for IsSet {}

impl Hash for IsSet {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// A variant as the caller has named it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum VariantName {
    Id(u64),
    Sku(String),
}

impl RecordName {
    /// The variant with this SKU.
    pub fn sku(sku: impl Into<String>) -> Self {
        Self {
            variant: VariantName::Sku(sku.into()),
            warehouse_id: 0,
            has_warehouse: IsSet(false),
        }
    }

    /// The variant with this id.
    pub fn variant(variant_id: u64) -> Self {
        Self {
            variant: VariantName::Id(variant_id),
            warehouse_id: 0,
            has_warehouse: IsSet(false),
        }
    }

    /// Sets the warehouse. The default is 0.
    pub fn warehouse(mut self, warehouse_id: u64) -> Self {
        self.warehouse_id = warehouse_id;
        self.has_warehouse = IsSet(true);
        self
    }

    /// The SKU, if the record is named by one.
    pub(crate) fn named_sku(&self) -> Option<&str> {
        match &self.variant {
            VariantName::Id(_) => None,
            VariantName::Sku(sku) => Some(sku),
        }
    }
}

impl From<&str> for RecordName {
    fn from(sku: &str) -> Self {
        Self::sku(sku)
    }
}

impl From<String> for RecordName {
    fn from(sku: String) -> Self {
        Self::sku(sku)
    }
}

impl From<&String> for RecordName {
    fn from(sku: &String) -> Self {
        Self::sku(sku)
    }
}

impl From<&Sku> for RecordName {
    fn from(sku: &Sku) -> Self {
        Self::sku(sku.as_str())
    }
}

impl From<StockKey> for RecordName {
    fn from(key: StockKey) -> Self {
        Self::variant(key.variant_id.get()).warehouse(key.warehouse_id.get())
    }
}
