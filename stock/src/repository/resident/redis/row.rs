//! Parses the Redis hash of a resident record.

use redis::Value;

use crate::domain::levels::StockLevels;
use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;
use crate::redis::record;

/// The `run_id` of a record that is being released.
pub(super) const RELEASING_RUN_ID: &str = "leaving";

/// The hash fields that are read ahead of the record's own fields, in the order in which `take.lua`
/// returns them.
pub(super) const RESIDENCE_FIELDS: [&str; 3] = ["run_id", "epoch", "pending"];

/// The state of a record in Redis.
#[derive(Debug, Clone, Default)]
pub(crate) struct RedisRecordState {
    pub(crate) epoch: Option<u64>,
    /// Whether Redis may accept orders for the record, which it must have loaded since its last
    /// restart.
    pub(crate) accepts_orders: bool,
    /// Whether an instance is about to move the record back to the database.
    pub(crate) is_being_released: bool,
    /// The newest row that Redis got from the database.
    pub(crate) record: Option<StockRecord>,
    /// The units taken by orders that are still in the stream.
    pub(crate) pending: u64,
}

impl RedisRecordState {
    pub(super) fn parse(key: StockKey, run_id: &str, fields: &[Value]) -> Self {
        let [holder, epoch, pending, record @ ..] = fields else {
            return Self::default();
        };
        let number = |value| redis::from_redis_value_ref(value).ok();
        let holder: Option<String> = redis::from_redis_value_ref(holder).ok();
        // The field `pending` counts the units that were ordered in Redis but are not yet in the
        // database. The first version of this crate did not store it. Let a record without the
        // field take no orders, so that the next order loads it from the database again.
        let counts_pending = *pending != Value::Nil;
        Self {
            epoch: number(epoch),
            accepts_orders: holder.as_deref() == Some(run_id) && counts_pending,
            is_being_released: holder.as_deref() == Some(RELEASING_RUN_ID),
            record: record::parse_record(key, record),
            pending: number(pending).unwrap_or_default(),
        }
    }

    /// The record as callers see it: pending units are locked. The version is the one that was
    /// written last.
    pub(crate) fn with_pending_locked(&self) -> Option<StockRecord> {
        let record = self.record?;
        let levels = record.levels;
        // Show the pending units, which were ordered in Redis, as locked. They can exceed the
        // available units for a moment, if Redis gets a database row that already includes these
        // orders before it lowers `pending`. So move at most the available units.
        let taken = self.pending.min(levels.available());
        let levels = StockLevels::new(
            levels.available() - taken,
            levels.locked() + taken,
            levels.reserved(),
        )
        .ok()?;
        Some(StockRecord { levels, ..record })
    }
}
