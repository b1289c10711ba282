//! The JSON form of a record, as used in responses, errors and the control room.

use serde::Serialize;
use utoipa::ToSchema;

use crate::domain::levels::StockLevels;
use crate::domain::record::StockRecord;
use crate::domain::sku::{Sku, WithSku};

/// The stock of a variant in a warehouse.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub(super) struct Record {
    /// The id of the record.
    id: u64,
    /// The product that the variant belongs to.
    product_id: u64,
    variant_id: u64,
    /// The variant's SKU. It is included in lists, and in other responses if the request named it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    sku: Option<String>,
    /// 0 is the default warehouse.
    warehouse_id: u64,
    #[serde(flatten)]
    levels: Levels,
    /// The number of times that the record has changed.
    version: u64,
}

impl Record {
    pub(super) fn new(record: StockRecord, sku: Option<&Sku>) -> Self {
        Self {
            id: record.id,
            product_id: record.product_id.get(),
            variant_id: record.key.variant_id.get(),
            sku: sku.map(Sku::to_string),
            warehouse_id: record.key.warehouse_id.get(),
            levels: record.levels.into(),
            version: record.version,
        }
    }
}

impl From<StockRecord> for Record {
    fn from(record: StockRecord) -> Self {
        Self::new(record, None)
    }
}

impl From<WithSku<StockRecord>> for Record {
    fn from(WithSku { item, sku }: WithSku<StockRecord>) -> Self {
        Self::new(item, sku.as_ref())
    }
}

/// A record's units, by state.
#[derive(Debug, Clone, Copy, Serialize, ToSchema)]
pub(super) struct Levels {
    /// The units on hand: the sum of the available, locked and reserved ones.
    stock: u64,
    /// Units that can be ordered.
    available_stock: u64,
    /// Units that are ordered but not yet paid for.
    locked_stock: u64,
    /// Units that are paid for but not yet shipped.
    reserved_stock: u64,
}

impl From<StockLevels> for Levels {
    fn from(levels: StockLevels) -> Self {
        Self {
            stock: levels.stock(),
            available_stock: levels.available(),
            locked_stock: levels.locked(),
            reserved_stock: levels.reserved(),
        }
    }
}
