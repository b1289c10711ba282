//! Pages of records, log entries and holds.

mod holds;
mod records;

use super::rows::Row;
use super::statement::Statement;
use super::{Page, PageSize, Store, StoreError, rows, statements};
use crate::domain::hold::Hold;
use crate::domain::log::{LoggedEntry, NotedEntry};
use crate::domain::operation::{MAX_INTEGER, StockKey};
use crate::domain::record::StockRow;

impl Store {
    /// A page of a record's log, newest first. The cursor is the version of the last entry. Empty if there is no such record.
    pub async fn logs(
        &self,
        key: StockKey,
        before: Option<u64>,
        size: PageSize,
    ) -> Result<Page<LoggedEntry>, StoreError> {
        let page = self.noted_logs(key, before, size).await?;
        Ok(Page {
            items: page.items.into_iter().map(Into::into).collect(),
            next: page.next,
        })
    }

    /// Like [`logs`](Self::logs), with the notes of the entries.
    pub(crate) async fn noted_logs(
        &self,
        key: StockKey,
        before: Option<u64>,
        size: PageSize,
    ) -> Result<Page<NotedEntry>, StoreError> {
        let Some(row) = self.read(key).await? else {
            return Ok(Page {
                items: Vec::new(),
                next: None,
            });
        };
        let statement = Statement::new(
            &statements::LOGS,
            [row.record.id.into(), before.unwrap_or(MAX_INTEGER).into()],
        );
        self.page(statement, size, rows::logged, |logged| logged.entry.version)
            .await
    }

    /// A page of the holds whose time is over by the database's clock, by number. The cursor is the number of the last hold.
    pub async fn expired_holds(
        &self,
        after: Option<u64>,
        size: PageSize,
    ) -> Result<Page<Hold>, StoreError> {
        let statement = Statement::new(&statements::EXPIRED_HOLDS, [after.unwrap_or(0).into()]);
        self.page(statement, size, rows::hold, |hold| {
            hold.id.unwrap_or_default()
        })
        .await
    }

    /// A page of resident records, by number. The cursor is the number of the last record.
    pub async fn residents(
        &self,
        after: Option<u64>,
        size: PageSize,
    ) -> Result<Page<StockRow>, StoreError> {
        let statement = Statement::new(&statements::RESIDENTS, [after.unwrap_or(0).into()]);
        self.page(statement, size, rows::stock, |row| row.record.id)
            .await
    }

    /// What a statement finds. Its last value is how many rows it may return: one more than fit, to see whether there is
    /// another page.
    async fn page<T>(
        &self,
        statement: Statement<'_>,
        size: PageSize,
        read: fn(&Row) -> Result<T, StoreError>,
        cursor: fn(&T) -> u64,
    ) -> Result<Page<T>, StoreError> {
        let found = self
            .find(statement.bind(u64::from(size.get()) + 1), read)
            .await?;
        Ok(Page::new(found, size, cursor))
    }
}
