//! The format in which the Redis stream stores an order that is accepted but not yet in the
//! database.

use std::collections::HashMap;
use std::fmt;

use crate::domain::operation::{Operation, Quantity, StockKey};
use crate::domain::request::{Change, ExpiresIn, OrderId, Request, RequestId, ResidentAccess};

/// The id of an order's entry in the Redis stream. Later orders have larger ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct StreamId {
    pub(super) milliseconds: u64,
    sequence: u64,
}

impl StreamId {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (milliseconds, sequence) = text.split_once('-')?;
        Some(Self {
            milliseconds: milliseconds.parse().ok()?,
            sequence: sequence.parse().ok()?,
        })
    }
}

impl fmt::Display for StreamId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.milliseconds, self.sequence)
    }
}

/// An order that was read from the stream.
#[derive(Debug, Clone)]
pub(super) struct PlacedOrder {
    pub(super) stream_id: StreamId,
    /// `None` if the entry cannot be read.
    pub(super) request: Option<Request>,
}

/// Variant, warehouse, quantity, order and expiry of each change.
type EncodedChanges = Vec<(u64, u64, u64, Option<String>, Option<u64>)>;

/// Serializes an order's changes for the stream. [`PlacedOrder::parse`] reads them back.
pub(super) fn encode_changes(request: &Request) -> String {
    let change = |change: &Change| {
        (
            change.key.variant_id.get(),
            change.key.warehouse_id.get(),
            change.quantity.get(),
            change.order_id.as_ref().map(OrderId::to_string),
            change.expires_in.map(ExpiresIn::get),
        )
    };
    let encoded: EncodedChanges = request.changes.iter().map(change).collect();
    serde_json::to_string(&encoded).unwrap_or_default()
}

/// Rebuilds the request from a stream entry's fields. Returns `None` if the entry is damaged.
fn parse_request(fields: &HashMap<String, String>) -> Option<Request> {
    let mut changes = Vec::with_capacity(1);
    let encoded: EncodedChanges = serde_json::from_str(fields.get("order")?).ok()?;
    for (variant, warehouse, quantity, order, expires_in) in encoded {
        let key = StockKey::new(variant, warehouse).ok()?;
        let mut change = Change::new(key, Operation::Lock, Quantity::new(quantity).ok()?);
        change.order_id = order.map(OrderId::new_unchecked);
        change.expires_in = expires_in.map(ExpiresIn::seconds).transpose().ok()?;
        changes.push(change);
    }
    // Read the epochs from the field names. `take.lua` adds one field for each record, named
    // `<Redis key> <epoch>`.
    let epoch = |name: &String| name.split_once(' ')?.1.parse().ok();
    Some(Request {
        resident_access: ResidentAccess::InEpochs(fields.keys().filter_map(epoch).collect()),
        ..Request::with_id(
            RequestId::new_unchecked(fields.get("request")?.clone()),
            changes,
        )
    })
}

impl PlacedOrder {
    /// Reads an entry of the stream.
    pub(super) fn parse(stream_id: StreamId, fields: &HashMap<String, String>) -> Self {
        let request = parse_request(fields);
        Self { stream_id, request }
    }

    /// Whether this order takes units from any of these records.
    pub(super) fn touches_any(&self, keys: &[StockKey]) -> bool {
        self.request
            .iter()
            .flat_map(|request| &request.changes)
            .any(|change| keys.contains(&change.key))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

    use super::*;

    #[test]
    fn an_order_round_trips_through_a_redis_stream_entry() {
        let (first, second) = (StockKey::new(7, 0).unwrap(), StockKey::new(8, 1).unwrap());
        let lock = |key, units| Change::new(key, Operation::Lock, Quantity::new(units).unwrap());
        let timed = lock(first, 2)
            .order(OrderId::new("o\"1").unwrap())
            .expires_in(ExpiresIn::seconds(60).unwrap());
        let request = Request::batch(vec![timed, lock(second, 1), lock(first, 3)]);

        let id = request.request_id.to_string();
        let share = ("product_stock:resident:7:0 42".into(), "5".into());
        let fields = HashMap::from([
            ("request".into(), id),
            ("order".into(), encode_changes(&request)),
            share,
        ]);
        let stream_id = StreamId::parse("1700000000000-2").unwrap();
        let read = PlacedOrder::parse(stream_id, &fields);
        assert!(read.touches_any(&[second]) && !read.touches_any(&[StockKey::new(7, 1).unwrap()]));
        assert_eq!(
            read.request,
            Some(Request {
                resident_access: ResidentAccess::InEpochs(vec![42]),
                ..request
            })
        );
        assert_eq!(stream_id.to_string(), "1700000000000-2");
        assert!(
            PlacedOrder::parse(stream_id, &HashMap::new())
                .request
                .is_none()
        );
    }

    #[test]
    fn redis_stream_ids_are_ordered_numerically_not_as_text() {
        assert!(StreamId::parse("9-10").unwrap() > StreamId::parse("9-9").unwrap());
        assert!(StreamId::parse("10-0").unwrap() > StreamId::parse("9-10").unwrap());
    }
}
