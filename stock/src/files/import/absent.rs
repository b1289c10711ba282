//! Records that no row of a file names.

use std::fmt;

use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;
use crate::files::read::rows::RecordName;
use crate::inventory::{Error, Inventory};

/// The removal of all available units of an absent record.
#[derive(Debug)]
pub(crate) struct AbsentRemoval {
    pub(super) key: StockKey,
    name: RecordName,
    /// The number of available units when the record was read.
    pub(super) units: u64,
    /// All units of the record, including the ordered ones.
    pub(super) stock: u64,
}

impl fmt::Display for AbsentRemoval {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, units, .. } = self;
        write!(f, "not in the file: remove {units} available of {name}")
    }
}

/// Plans a removal for each of these records that has available units.
pub(super) async fn plan_removals(
    inventory: &Inventory,
    keys: &[StockKey],
) -> Result<Vec<AbsentRemoval>, Error> {
    let stored = inventory.stored_records(keys).await?;
    let records = keys.iter().filter_map(|key| stored.get(key).copied());
    let records: Vec<StockRecord> = records
        .filter(|record| record.levels.available() > 0)
        .collect();
    let records = inventory.with_skus(records, |record| record.key).await?;
    let removals = records.into_iter().map(|record| AbsentRemoval {
        key: record.item.key,
        name: RecordName::of(&record),
        units: record.item.levels.available(),
        stock: record.item.levels.stock(),
    });
    Ok(removals.collect())
}
