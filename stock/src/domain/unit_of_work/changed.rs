//! One change of one row, and its log entry.

use std::borrow::Cow;

use crate::domain::hold::{self, Hold, RejectionReason};
use crate::domain::levels::LevelsError;
use crate::domain::log::LogEntry;
use crate::domain::note::Note;
use crate::domain::record::{StockRecord, StockRow};
use crate::domain::request::{Change, Intent, RequestId};

impl StockRow {
    /// Applies a change to this row and to the order's hold. With a `fence`, the row gets this
    /// token. Without one, it keeps its own.
    ///
    /// # Errors
    ///
    /// Returns a [`RejectionReason`] if the levels or the holds do not allow the change.
    pub fn change(
        &self,
        change: &Change,
        hold: Option<&Hold>,
        fence: Option<u64>,
        name: (&RequestId, u32),
    ) -> Result<Changed, RejectionReason> {
        let change = &*self.removal_as_reset(change)?;
        let keep_error = || RejectionReason::Kept {
            available: self.record.levels.available(),
            quantity: change.quantity.get(),
            keep: change.units_to_keep_available(),
        };
        let (after, held, hold) = match hold::apply_change(self, hold, change) {
            // The request has set `keep`, a number of units that must stay available after it.
            // Report the shortage with that number, because a plain "insufficient stock" would
            // suggest that the caller can have all available units.
            Err(RejectionReason::Levels(LevelsError::InsufficientStock { .. }))
                if change.units_to_keep_available() > 0 =>
            {
                return Err(keep_error());
            }
            applied => applied?,
        };
        if after.available() < change.units_to_keep_available() {
            return Err(keep_error());
        }
        let record = StockRecord {
            levels: after,
            version: self.record.version + 1,
            ..self.record
        };
        let entry = LogEntry {
            stock_id: record.id,
            key: record.key,
            request_id: name.0.clone(),
            position: name.1,
            order_id: change.order_id.clone(),
            expires_in: change.expires_in,
            action: change.operation,
            quantity: change.quantity,
            before: self.record.levels,
            after,
            fence,
            version: record.version,
            note: Note::default(),
            lost_lines: Vec::new(),
        };
        let row = Self {
            record,
            fence: fence.unwrap_or(self.fence),
            held,
            ..*self
        };
        Ok(Changed { row, hold, entry })
    }

    /// Converts a removal into the equivalent reset, which is what the log records. Other changes
    /// stay as they are.
    fn removal_as_reset<'a>(&self, change: &'a Change) -> Result<Cow<'a, Change>, RejectionReason> {
        if change.intent != Intent::Remove {
            return Ok(Cow::Borrowed(change));
        }
        Ok(Cow::Owned(Change {
            quantity: self.record.levels.stock_after_removing(change.quantity)?,
            intent: Intent::Plain,
            ..change.clone()
        }))
    }
}

/// The result of a change.
#[derive(Debug, Clone)]
pub struct Changed {
    /// The row after the change.
    pub row: StockRow,
    /// The order's hold after the change, if it names an order.
    pub hold: Option<Hold>,
    /// The log entry.
    pub entry: LogEntry,
}
