//! The JSON responses. Their names and numbers are part of the public API.

use std::time::SystemTime;

use serde::Serialize;
use utoipa::ToSchema;

use crate::domain::hold::Hold;
use crate::domain::log::LoggedEntry;
use crate::domain::record::StockRecord;
use crate::domain::sku::{Sku, WithSku};
use crate::inventory::{ChangePage, EarlierAnswer};
use crate::service::record::{Levels, Record};
use crate::store::Page;
use crate::timestamp::timestamp;

/// The records after a request.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Records {
    /// The record after each operation, in the order of the operations.
    records: Vec<Record>,
    #[serde(flatten)]
    replay: Replay,
}

impl Records {
    /// Builds the response to a request. For a retry, `holds` contains the current holds of its
    /// orders.
    pub(super) fn new(
        records: Vec<StockRecord>,
        sku_of: impl Fn(&StockRecord) -> Option<Sku>,
        holds: Option<Vec<WithSku<Hold>>>,
    ) -> Self {
        let record = |record| Record::new(record, sku_of(&record).as_ref());
        Self {
            records: records.into_iter().map(record).collect(),
            replay: holds.map(Replay::new).unwrap_or_default(),
        }
    }
}

impl From<EarlierAnswer> for Records {
    fn from(answer: EarlierAnswer) -> Self {
        Self {
            records: answer.records.into_iter().map(Record::from).collect(),
            replay: Replay::new(answer.holds),
        }
    }
}

/// The record after an operation.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Changed {
    #[serde(flatten)]
    record: Record,
    #[serde(flatten)]
    replay: Replay,
}

impl Changed {
    pub(super) fn new(answer: Records) -> Option<Self> {
        let Records {
            mut records,
            replay,
        } = answer;
        Some(Self {
            record: records.pop()?,
            replay,
        })
    }
}

/// Fields that appear only in the response to a retry. Its records are those of the original
/// response.
#[derive(Debug, Default, Serialize, ToSchema)]
pub(super) struct Replay {
    /// Always `true`: the request had already been applied, and this is its original response.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = true)]
    replayed: Option<bool>,
    /// The current holds of the request's orders, which may have changed since the original
    /// response.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    holds: Option<Vec<HoldItem>>,
}

impl Replay {
    fn new(holds: Vec<WithSku<Hold>>) -> Self {
        Self {
            replayed: Some(true),
            holds: Some(holds.into_iter().map(HoldItem::from).collect()),
        }
    }
}

/// An entry of the change log.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct LogItem {
    id: u64,
    variant_id: u64,
    /// The SKU of the variant, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    sku: Option<String>,
    warehouse_id: u64,
    /// The id of the request.
    request_id: String,
    /// The order, if the change was for one.
    order_id: Option<String>,
    /// `lock`, `unlock`, `reserve`, `release`, `deduct`, `add` or `reset`. A `remove` is logged as
    /// a `reset` to the lower stock, and an `extend` as a `lock` of quantity 0.
    action: &'static str,
    quantity: u64,
    /// The reason for the change, if the request gave one. For `remove`, it defaults to `removed`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    reason: Option<String>,
    /// The document number, if the request gave one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    reference: Option<String>,
    before: Levels,
    after: Levels,
    /// The fencing token of the lease under which the change was made.
    fence: Option<u64>,
    /// The version of the record after the change.
    version: u64,
    /// The time of the change, by the database's clock.
    #[schema(format = DateTime)]
    created_at: String,
}

impl From<WithSku<LoggedEntry>> for LogItem {
    fn from(WithSku { item: logged, sku }: WithSku<LoggedEntry>) -> Self {
        let entry = logged.entry;
        Self {
            id: logged.id,
            variant_id: entry.key.variant_id.get(),
            sku: sku.as_ref().map(Sku::to_string),
            warehouse_id: entry.key.warehouse_id.get(),
            request_id: entry.request_id.to_string(),
            order_id: entry.order_id.as_ref().map(ToString::to_string),
            action: entry.action.name(),
            quantity: entry.quantity.get(),
            reason: entry.note.reason.as_ref().map(ToString::to_string),
            reference: entry.note.reference.as_ref().map(ToString::to_string),
            before: entry.before.into(),
            after: entry.after.into(),
            fence: entry.fence,
            version: entry.version,
            created_at: format_timestamp(logged.created_at),
        }
    }
}

/// A page of the change feed.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct ChangeList {
    /// Sorted by `id`. The changes of one record are in `version` order.
    pub(super) items: Vec<LogItem>,
    /// Pass this as `after` in the next request.
    #[schema(example = "1200,1187-1190,0-1799418637123456")]
    pub(super) next_cursor: String,
}

impl From<ChangePage> for ChangeList {
    fn from(page: ChangePage) -> Self {
        Self {
            items: page.items.into_iter().map(Into::into).collect(),
            next_cursor: page.next.to_string(),
        }
    }
}

/// The units of a record that are locked or reserved for an order.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct HoldItem {
    id: u64,
    order_id: String,
    variant_id: u64,
    /// The SKU of the variant, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    sku: Option<String>,
    warehouse_id: u64,
    /// Units that are ordered but not yet paid for.
    locked: u64,
    /// Units that are paid for but not yet shipped.
    reserved: u64,
    /// `open`, `closed` (cancelled or shipped), or `expired` (not paid in time).
    state: &'static str,
    /// When the locked units expire, by the database's clock, or null if they never do.
    #[schema(format = DateTime)]
    expires_at: Option<String>,
}

impl From<WithSku<Hold>> for HoldItem {
    fn from(WithSku { item: hold, sku }: WithSku<Hold>) -> Self {
        Self {
            // The default is never used, because listed holds come from the database and so have an
            // id.
            id: hold.id.unwrap_or_default(),
            variant_id: hold.key.variant_id.get(),
            sku: sku.as_ref().map(Sku::to_string),
            warehouse_id: hold.key.warehouse_id.get(),
            locked: hold.held.locked,
            reserved: hold.held.reserved,
            state: hold.state.name(),
            expires_at: hold.ends_at().map(format_timestamp),
            order_id: hold.order_id.to_string(),
        }
    }
}

/// A page of a list.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct List<T> {
    /// Up to `limit` results.
    items: Vec<T>,
    /// The `cursor` for the next page, or null on the last page.
    next_cursor: Option<u64>,
}

impl<T, U: From<T>> From<Page<T>> for List<U> {
    fn from(page: Page<T>) -> Self {
        Self {
            items: page.items.into_iter().map(U::from).collect(),
            next_cursor: page.next,
        }
    }
}

/// Formats a time as RFC 3339, in UTC and with microseconds.
pub(super) fn format_timestamp(time: SystemTime) -> String {
    format!("{:.6}", timestamp(time))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_timestamps_are_rfc_3339_with_microseconds() {
        let later = SystemTime::UNIX_EPOCH + std::time::Duration::from_micros(1_000_001);
        assert_eq!(format_timestamp(later), "1970-01-01T00:00:01.000001Z");
    }
}
