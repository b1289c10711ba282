//! Rows to records, and back. Each column is a signed 64-bit integer or a text.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use sqlx::Row as _;
use sqlx::mysql::MySqlRow;
use sqlx::sqlite::SqliteRow;

use super::statement::Value;
use super::{LockNodes, StoreError};
use crate::domain::hold::{Expiry, Held, Hold, HoldState};
use crate::domain::levels::StockLevels;
use crate::domain::log::{LogEntry, NotedEntry, Notes};
use crate::domain::note::{Note, Reason, Reference};
use crate::domain::operation::{Id, Quantity, StockKey};
use crate::domain::record::{RowWrite, StockRecord, StockRow};
use crate::domain::request::{ExpiresIn, OrderId, RequestId};

/// A row that was read.
pub(super) enum Row {
    MySql(MySqlRow),
    Sqlite(SqliteRow),
}

impl Row {
    pub(super) fn number(&self, column: &str) -> Result<Option<i64>, sqlx::Error> {
        match self {
            Self::MySql(row) => row.try_get(column),
            Self::Sqlite(row) => row.try_get(column),
        }
    }

    pub(super) fn text(&self, column: &str) -> Result<Option<String>, sqlx::Error> {
        match self {
            Self::MySql(row) => row.try_get(column),
            Self::Sqlite(row) => row.try_get(column),
        }
    }

    /// A number that is not negative; `None` for NULL.
    pub(super) fn optional(&self, column: &str) -> Result<Option<u64>, StoreError> {
        let number = self.number(column)?;
        number
            .map(|number| u64::try_from(number).map_err(|_| damaged(column, &number)))
            .transpose()
    }

    pub(super) fn unsigned(&self, column: &str) -> Result<u64, StoreError> {
        self.optional(column)?
            .ok_or_else(|| damaged(column, &"NULL"))
    }

    pub(super) fn string(&self, column: &str) -> Result<String, StoreError> {
        self.text(column)?.ok_or_else(|| damaged(column, &"NULL"))
    }

    /// A time in microseconds since the beginning of 1970.
    pub(super) fn time(&self, column: &str) -> Result<Option<SystemTime>, StoreError> {
        Ok(self
            .optional(column)?
            .map(|micros| UNIX_EPOCH + Duration::from_micros(micros)))
    }

    fn id(&self, column: &str) -> Result<Id, StoreError> {
        Id::new(self.unsigned(column)?).map_err(|error| damaged(column, &error))
    }

    fn levels(&self, columns: [&str; 4]) -> Result<StockLevels, StoreError> {
        let [stock, available, locked, reserved] = columns.map(|column| self.unsigned(column));
        let (stock, available, locked, reserved) = (stock?, available?, locked?, reserved?);
        let sum = || {
            format!(
                "{stock} is not {available} available + {locked} locked + {reserved} reserved, or too large"
            )
        };
        StockLevels::from_figures(stock, available, locked, reserved)
            .ok_or_else(|| damaged(columns[0], &sum()))
    }
}

fn damaged(column: &str, found: &dyn std::fmt::Display) -> StoreError {
    StoreError::Damaged {
        reason: format!("{column}: {found}"),
    }
}

/// The record that a row belongs to.
pub(super) fn key(row: &Row) -> Result<StockKey, StoreError> {
    Ok(StockKey {
        variant_id: row.id("variant_id")?,
        warehouse_id: row.id("warehouse_id")?,
    })
}

/// The number of a row.
pub(super) fn id(row: &Row) -> Result<u64, StoreError> {
    row.unsigned("id")
}

/// The record in a row of `product_stocks`.
pub(super) fn record(row: &Row) -> Result<StockRecord, StoreError> {
    Ok(StockRecord {
        id: id(row)?,
        product_id: row.id("product_id")?,
        key: key(row)?,
        levels: row.levels(["stock", "available_stock", "locked_stock", "reserved_stock"])?,
        version: row.unsigned("version")?,
    })
}

/// A row of `product_stocks`.
pub(super) fn stock(row: &Row) -> Result<StockRow, StoreError> {
    Ok(StockRow {
        record: record(row)?,
        fence: row.unsigned("fence")?,
        held: Held {
            locked: row.unsigned("held_locked")?,
            reserved: row.unsigned("held_reserved")?,
        },
        pruned_version: row.unsigned("pruned_version")?,
        resident_epoch: row.optional("resident_epoch")?,
    })
}

/// What is written over a row: its new values, then its number and the version and the fence that were read.
pub(super) fn of_write(write: &RowWrite) -> [Value<'static>; 13] {
    let StockRow {
        record,
        fence,
        held,
        resident_epoch,
        ..
    } = write.row;
    [
        record.levels.stock().into(),
        record.levels.available().into(),
        record.levels.locked().into(),
        record.levels.reserved().into(),
        record.version.into(),
        fence.into(),
        held.locked.into(),
        held.reserved.into(),
        resident_epoch.into(),
        // Not used any more, but the table wants both or none.
        resident_epoch.map(|_| 0).into(),
        record.id.into(),
        write.version.into(),
        write.fence.into(),
    ]
}

/// A row of `product_stock_logs`.
pub(super) fn entry(row: &Row) -> Result<LogEntry, StoreError> {
    let (expires_in, action) = (
        row.optional("expires_in")?
            .map(ExpiresIn::seconds)
            .transpose(),
        row.string("action")?,
    );
    Ok(LogEntry {
        stock_id: row.unsigned("stock_id")?,
        key: key(row)?,
        request_id: RequestId::stored(row.string("request_id")?),
        position: u32::try_from(row.unsigned("position")?)
            .map_err(|error| damaged("position", &error))?,
        order_id: row.text("order_id")?.map(OrderId::stored),
        expires_in: expires_in.map_err(|error| damaged("expires_in", &error))?,
        action: action.parse().map_err(|_| damaged("action", &action))?,
        quantity: Quantity::new(row.unsigned("quantity")?)
            .map_err(|error| damaged("quantity", &error))?,
        before: row.levels([
            "before_stock",
            "before_available",
            "before_locked",
            "before_reserved",
        ])?,
        after: row.levels([
            "after_stock",
            "after_available",
            "after_locked",
            "after_reserved",
        ])?,
        fence: row.optional("fence")?,
        version: row.unsigned("version")?,
    })
}

/// A row of `product_stock_logs`, with its number, its time and its note.
pub(super) fn logged(row: &Row) -> Result<NotedEntry, StoreError> {
    let created_at = row
        .time("created_at")?
        .ok_or_else(|| damaged("created_at", &"NULL"))?;
    Ok(NotedEntry {
        id: id(row)?,
        created_at,
        entry: entry(row)?,
        note: note(row)?.unwrap_or_default(),
    })
}

/// The values of a log entry, in the order of `entry_columns`.
pub(super) fn of_entry(entry: &LogEntry) -> [Value<'_>; 19] {
    [
        entry.stock_id.into(),
        entry.key.variant_id.get().into(),
        entry.key.warehouse_id.get().into(),
        entry.request_id.as_str().into(),
        u64::from(entry.position).into(),
        entry.order_id.as_ref().map(OrderId::as_str).into(),
        entry.expires_in.map(ExpiresIn::get).into(),
        entry.action.name().into(),
        entry.quantity.get().into(),
        entry.before.stock().into(),
        entry.before.available().into(),
        entry.before.locked().into(),
        entry.before.reserved().into(),
        entry.after.stock().into(),
        entry.after.available().into(),
        entry.after.locked().into(),
        entry.after.reserved().into(),
        entry.fence.into(),
        entry.version.into(),
    ]
}

/// The note in a row of `product_stock_logs`, if it has one.
pub(super) fn note(row: &Row) -> Result<Option<Note>, StoreError> {
    let note = Note {
        reason: row.text("reason")?.map(Reason::stored),
        reference: row.text("reference")?.map(Reference::stored),
        asked: row.text("asked")?,
    };
    Ok(note.unless_empty())
}

/// The values of a log entry, followed by `reason`, `reference` and `asked`.
pub(super) fn of_noted_entry<'a>(entry: &'a LogEntry, notes: &'a Notes) -> Vec<Value<'a>> {
    let note = notes.of(entry);
    let texts = [
        note.and_then(|note| note.reason.as_ref())
            .map(Reason::as_str),
        note.and_then(|note| note.reference.as_ref())
            .map(Reference::as_str),
        note.and_then(|note| note.asked.as_deref()),
    ];
    of_entry(entry)
        .into_iter()
        .chain(texts.map(Value::from))
        .collect()
}

/// A row of `stock_holds`.
pub(super) fn hold(row: &Row) -> Result<Hold, StoreError> {
    let name = row.string("state")?;
    let state = HoldState::ALL
        .into_iter()
        .find(|state| state.name() == name);
    Ok(Hold {
        id: Some(id(row)?),
        order_id: OrderId::stored(row.string("order_id")?),
        stock_id: row.unsigned("stock_id")?,
        key: key(row)?,
        held: held(row)?,
        state: state.ok_or_else(|| damaged("state", &name))?,
        expiry: row.time("expires_at")?.map_or(Expiry::Never, Expiry::At),
        lapsed: row.unsigned("lapsed")? != 0,
    })
}

/// The values of a hold, in the order of `hold_fields`: also whether it keeps its end, or else in how many seconds it
/// ends.
pub(super) fn of_hold(hold: &Hold) -> [Value<'_>; 11] {
    let expires_in = match hold.expiry {
        Expiry::In(expires_in) => Some(expires_in.get()),
        Expiry::Never | Expiry::At(_) => None,
    };
    [
        hold.id.into(),
        hold.order_id.as_str().into(),
        hold.stock_id.into(),
        hold.key.variant_id.get().into(),
        hold.key.warehouse_id.get().into(),
        hold.held.locked.into(),
        hold.held.reserved.into(),
        hold.state.name().into(),
        u64::from(hold.ends_at().is_some()).into(),
        expires_in.into(),
        u64::from(hold.lapsed).into(),
    ]
}

/// The units of one hold, or of several together.
pub(super) fn held(row: &Row) -> Result<Held, StoreError> {
    Ok(Held {
        locked: row.unsigned("locked")?,
        reserved: row.unsigned("reserved")?,
    })
}

/// The row of `stock_lock_nodes`.
pub(super) fn lock_nodes(row: &Row) -> Result<LockNodes, StoreError> {
    Ok(LockNodes {
        nodes: row.string("nodes")?,
        max_ttl_ms: row.unsigned("max_ttl_ms")?,
    })
}
