//! A record to create, before and after validation.

use std::borrow::Borrow;

use crate::domain::operation::{Id, Quantity};
use crate::domain::sku::Sku;
use crate::inventory::error::Error;
use crate::inventory::name::{RecordName, VariantName};

/// The maximum number of records in one call of
/// [`Inventory::create_all`](crate::Inventory::create_all).
pub const MAX_NEW_RECORDS: usize = 1_000;

/// A record to create. It needs a SKU, a variant, or both.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
#[must_use]
pub struct NewRecord {
    /// The SKU. It is given to the variant, if that has none.
    pub sku: Option<String>,
    /// The variant. The default is the variant of the SKU, or a free id of eleven digits for a new
    /// SKU.
    pub variant_id: Option<u64>,
    /// The warehouse.
    pub warehouse_id: u64,
    /// The product. The default is the product of the variant's other records, or else the id of
    /// the variant.
    pub product_id: Option<u64>,
    /// The number of units. All of them are available.
    pub stock: u64,
}

impl NewRecord {
    /// Describes a new record with `stock` available units.
    pub fn new(name: impl Into<RecordName>, stock: u64) -> Self {
        let name = name.into();
        let (sku, variant_id) = match name.variant {
            VariantName::Id(id) => (None, Some(id)),
            VariantName::Sku(sku) => (Some(sku), None),
        };
        Self {
            sku,
            variant_id,
            warehouse_id: name.warehouse_id,
            product_id: None,
            stock,
        }
    }

    /// Sets the variant of a record that is named by its SKU.
    pub fn variant(mut self, variant_id: impl Borrow<u64>) -> Self {
        self.variant_id = Some(*variant_id.borrow());
        self
    }

    /// Sets the product.
    pub fn product(mut self, product_id: impl Borrow<u64>) -> Self {
        self.product_id = Some(*product_id.borrow());
        self
    }

    fn check(&self) -> Result<CheckedNewRecord, Error> {
        if self.sku.is_none() && self.variant_id.is_none() {
            return Err(Error::invalid("a record needs `sku` or `variant_id`"));
        }
        Ok(CheckedNewRecord {
            sku: self.sku.as_deref().map(Sku::new).transpose()?,
            variant_id: self.variant_id.map(Id::new).transpose()?,
            warehouse_id: Id::new(self.warehouse_id)?,
            product_id: self.product_id.map(Id::new).transpose()?,
            stock: Quantity::new(self.stock)?,
        })
    }
}

impl<N: Into<RecordName>> From<(N, u64)> for NewRecord {
    fn from((name, stock): (N, u64)) -> Self {
        Self::new(name, stock)
    }
}

impl<N: Into<RecordName> + Clone> From<&(N, u64)> for NewRecord {
    fn from(record: &(N, u64)) -> Self {
        record.clone().into()
    }
}

impl From<&Self> for NewRecord {
    fn from(record: &Self) -> Self {
        record.clone()
    }
}

/// A checked [`NewRecord`].
pub(super) struct CheckedNewRecord {
    pub(super) sku: Option<Sku>,
    pub(super) variant_id: Option<Id>,
    pub(super) warehouse_id: Id,
    pub(super) product_id: Option<Id>,
    pub(super) stock: Quantity,
}

/// Checks everything that does not depend on the database.
pub(super) fn check_all(records: &[NewRecord]) -> Result<Vec<CheckedNewRecord>, Error> {
    let lines = records.iter().enumerate();
    lines
        .map(|(index, record)| record.check().map_err(|error| error.at_line_index(index)))
        .collect()
}
