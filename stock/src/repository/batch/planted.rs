//! Bugs that test suites must find. They exist only with the feature `failpoints`.

use crate::domain::unit_of_work::Writes;
use crate::failpoint::planted;
use crate::store::{StoreError, Transaction};

/// Whether to plant this bug: the process locks no row and compares no version, and compares fencing tokens only when
/// it writes.
pub(super) fn compares_at_write_time_only() -> bool {
    planted("redlocked-fence-at-write-only") || planted("redlocked-fence-ignored")
}

/// Changes the planned writes according to the planted bugs.
pub(super) async fn spoil(
    transaction: &mut Transaction,
    writes: &mut Writes,
) -> Result<(), StoreError> {
    if writes.entries.len() > 1 && planted("redlocked-log-shortened") {
        writes.entries.pop();
    }
    if !compares_at_write_time_only() {
        return Ok(());
    }
    // Overwrites any version whose token is not larger, like `UPDATE … WHERE fence <= ?`.
    let keys: Vec<_> = writes
        .rows
        .iter()
        .map(|write| write.row.record.key)
        .collect();
    for (stored, write) in transaction
        .lock_rows(&keys)
        .await?
        .into_iter()
        .zip(&mut writes.rows)
    {
        if stored.fence > write.row.fence && !planted("redlocked-fence-ignored") {
            return Err(StoreError::Conflict(None));
        }
        let missed = stored.record.version - write.version;
        (write.version, write.fence) = (stored.record.version, stored.fence);
        write.row.record.version += missed;
        let of_row = writes
            .entries
            .iter_mut()
            .filter(|entry| entry.stock_id == stored.record.id);
        of_row.for_each(|entry| entry.version += missed);
    }
    Ok(())
}
