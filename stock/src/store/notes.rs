//! Log entries together with their notes. Transactions without a note use the shorter statements of plain entries.

use super::statement::Sql;
use super::transaction::{all_written, by_request, of_requests};
use super::{StoreError, Transaction, rows};
use crate::domain::log::{LogEntry, Notes};
use crate::domain::request::RequestId;
use crate::domain::unit_of_work::Writes;

/// How many entries are written at once. With the longest notes they have two megabytes, which every server accepts.
const AT_ONCE: usize = 1_000;

/// Adds log entries with their notes. On MySQL and MariaDB the rows follow as literals: an `INSERT … SELECT` would
/// skip numbers, which the change feed takes for gaps.
const APPEND_NOTED: Sql = Sql {
    mysql: "
        INSERT INTO product_stock_logs (
            stock_id, variant_id, warehouse_id, request_id, position, order_id, expires_in, action, quantity,
            before_stock, before_available, before_locked, before_reserved,
            after_stock, after_available, after_locked, after_reserved, fence, version, reason, reference, asked)
        VALUES ",
    sqlite: "
        INSERT INTO product_stock_logs (
            stock_id, variant_id, warehouse_id, request_id, position, order_id, expires_in, action, quantity,
            before_stock, before_available, before_locked, before_reserved,
            after_stock, after_available, after_locked, after_reserved, fence, version, reason, reference, asked)
        SELECT value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 4, value ->> 5, value ->> 6, value ->> 7,
            value ->> 8, value ->> 9, value ->> 10, value ->> 11, value ->> 12, value ->> 13, value ->> 14,
            value ->> 15, value ->> 16, value ->> 17, value ->> 18, value ->> 19, value ->> 20, value ->> 21
        FROM json_each(?)",
};

impl Transaction {
    /// Like [`put`](Self::put), and writes each log entry with its note.
    pub(crate) async fn put_with_notes(
        &mut self,
        writes: &Writes,
        notes: &Notes,
    ) -> Result<(), StoreError> {
        if notes.is_empty() {
            return self.put(writes).await;
        }
        self.write(&writes.rows).await?;
        for entries in writes.entries.chunks(AT_ONCE) {
            let rows: Vec<_> = entries
                .iter()
                .map(|entry| rows::of_noted_entry(entry, notes))
                .collect();
            all_written(self.session.insert(&APPEND_NOTED, &rows).await?, rows.len())?;
        }
        self.write_holds(&writes.holds).await
    }

    /// Like [`find_requests`](Self::find_requests), with the notes of the entries.
    pub(crate) async fn find_noted_requests(
        &mut self,
        ids: &[RequestId],
    ) -> Result<(Vec<LogEntry>, Notes), StoreError> {
        let (mut entries, mut notes) = (Vec::new(), Notes::default());
        for row in self.session.all(of_requests(ids)).await? {
            let entry = rows::entry(&row)?;
            notes.add(&entry, rows::note(&row)?);
            entries.push(entry);
        }
        Ok((by_request(entries), notes))
    }
}
