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
#[derive(Debug, Clone, Eq)]
#[must_use]
pub struct RecordName {
    pub(super) variant: VariantName,
    pub(super) warehouse_id: u64,
    /// Whether the caller has set the warehouse. A payment's line without one may mean any
    /// warehouse of the order.
    pub(super) has_warehouse: bool,
}

/// Two names are equal if they have the same SKU or variant, and the same warehouse. It does not
/// matter whether warehouse 0 was set or is the default.
impl PartialEq for RecordName {
    fn eq(&self, other: &Self) -> bool {
        self.variant == other.variant && self.warehouse_id == other.warehouse_id
    }
}

impl Hash for RecordName {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.variant.hash(state);
        self.warehouse_id.hash(state);
    }
}

/// A variant as the caller has named it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum VariantName {
    Id(u64),
    Sku(String),
}

impl RecordName {
    /// Names a record by its variant's SKU.
    pub fn sku(sku: impl Into<String>) -> Self {
        Self {
            variant: VariantName::Sku(sku.into()),
            warehouse_id: 0,
            has_warehouse: false,
        }
    }

    /// Names a record by its variant's id.
    pub fn variant(variant_id: u64) -> Self {
        Self {
            variant: VariantName::Id(variant_id),
            warehouse_id: 0,
            has_warehouse: false,
        }
    }

    /// Sets the warehouse. The default is 0.
    pub fn warehouse(mut self, warehouse_id: u64) -> Self {
        self.warehouse_id = warehouse_id;
        self.has_warehouse = true;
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

impl From<&&str> for RecordName {
    fn from(sku: &&str) -> Self {
        Self::sku(*sku)
    }
}

impl From<&Self> for RecordName {
    fn from(name: &Self) -> Self {
        name.clone()
    }
}

impl From<Sku> for RecordName {
    fn from(sku: Sku) -> Self {
        Self::from(&sku)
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
