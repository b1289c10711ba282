//! Reads an entry of the journal: the requests of one script call, and what became of each.

use std::collections::HashMap;
use std::time::{Duration, UNIX_EPOCH};

use crate::domain::operation::{Operation, Quantity, StockKey};
use crate::domain::request::{Change, ExpiresIn, OrderId, Request, RequestId, ResidentAccess};

/// The field `r`: variant, warehouse and epoch of each record.
type StoredRecords = Vec<(u64, u64, String)>;

/// The field `q`: id, an unused number, and the changes of each request.
type StoredRequests = Vec<(String, u64, Vec<StoredChange>)>;

/// One change, stored as: its index in [`StoredRecords`], its index in [`Operation::ALL`], the
/// quantity, the order id, the seconds until it expires, an unused number, and, if it unlocks an
/// expired hold, that hold's expiry time in microseconds.
type StoredChange = (
    usize,
    usize,
    u64,
    Option<String>,
    Option<u64>,
    Option<i64>,
    Option<u64>,
);

/// The letter in the field `v` for a request that was applied.
const APPLIED_FLAG: u8 = b'y';

/// The request id, the changes and the reason, as stored in the stream of rejected orders.
pub(super) type RejectedRequest = [String; 3];

/// A request that was applied in Redis, and acknowledged.
#[derive(Debug)]
pub(super) struct AcceptedRequest {
    /// The id of the stream entry that contains the request.
    pub(super) entry_id: String,
    pub(super) request: Request,
    /// The epoch of each of its records.
    pub(super) epochs: Vec<(StockKey, u64)>,
}

impl AcceptedRequest {
    /// Keeps only the changes to `record`, which is given as `VARIANT:WAREHOUSE`. Returns `None` if
    /// there are none.
    pub(super) fn restrict_to_record(mut self, record: &str) -> Option<Self> {
        let name = |key: StockKey| format!("{}:{}", key.variant_id, key.warehouse_id);
        self.request
            .changes
            .retain(|change| name(change.key) == record);
        (!self.request.changes.is_empty()).then_some(self)
    }

    pub(super) fn to_rejected(&self, reason: String) -> RejectedRequest {
        let describe = |change: &Change| {
            let what = format!(
                "{} {} of {}",
                change.operation,
                change.quantity.get(),
                change.key
            );
            match &change.order_id {
                Some(order) => format!("{what} for order {order}"),
                None => what,
            }
        };
        let changes: Vec<_> = self.request.changes.iter().map(describe).collect();
        let id = self.request.request_id.to_string();
        [id, changes.join("; "), reason]
    }
}

/// The accepted requests of an entry, in their order. `None` if the entry is damaged.
pub(super) fn parse_accepted_requests(
    entry_id: &str,
    fields: &HashMap<String, String>,
) -> Option<Vec<AcceptedRequest>> {
    let records: StoredRecords = serde_json::from_str(fields.get("r")?).ok()?;
    let requests: StoredRequests = serde_json::from_str(fields.get("q")?).ok()?;
    let outcomes = fields
        .get("v")
        .filter(|flags| flags.len() == requests.len())?;
    let mut versions = parse_versions_before_entry(fields.get("b")?)?;
    let mut accepted = |(id, _, stored): (String, u64, Vec<StoredChange>)| {
        let mut epochs = Vec::new();
        let mut changes = Vec::new();
        let before = versions.clone();
        for stored in stored {
            let (variant, warehouse, epoch) = records.get(stored.0)?;
            let key = StockKey::new(*variant, *warehouse).ok()?;
            epochs.push((key, epoch.parse().ok()?));
            *versions.get_mut(stored.0)? += 1;
            let version = before[stored.0];
            let mut change = parse_change(key, stored)?;
            // A reset overwrites the stock with an absolute number, and this one has waited in the
            // journal. The database row may have changed meanwhile, and the reset would undo that
            // change. So require the version that the record had when Redis accepted the reset.
            change.version = (change.operation == Operation::Reset).then_some(version);
            changes.push(change);
        }
        let request = Request {
            request_id: RequestId::new_unchecked(id),
            resident_access: ResidentAccess::AnyEpoch,
            ..Request::batch(changes)
        };
        Some(AcceptedRequest {
            entry_id: entry_id.to_owned(),
            request,
            epochs,
        })
    };
    requests
        .into_iter()
        .zip(outcomes.bytes())
        .filter(|(_, outcome)| *outcome == APPLIED_FLAG)
        .map(|(request, _)| accepted(request))
        .collect()
}

/// Turns a damaged entry into a rejection that preserves all of its fields.
pub(super) fn rejection_for_damaged_entry(
    entry_id: &str,
    fields: &HashMap<String, String>,
) -> RejectedRequest {
    let reason = format!("the entry {entry_id} of the journal cannot be read");
    [String::new(), serde_json::json!(fields).to_string(), reason]
}

/// The version of each record before the entry. The field `b` has seven numbers for each.
fn parse_versions_before_entry(before: &str) -> Option<Vec<u64>> {
    let versions = before.split(' ').skip(5).step_by(7);
    versions.map(|version| version.parse().ok()).collect()
}

fn parse_change(key: StockKey, stored: StoredChange) -> Option<Change> {
    let (_, operation, quantity, order, expires_in, _, ended_at) = stored;
    let operation = *Operation::ALL.get(operation)?;
    let mut change = Change::new(key, operation, Quantity::new(quantity).ok()?);
    change.order_id = order.map(OrderId::new_unchecked);
    change.expires_in = expires_in.map(ExpiresIn::seconds).transpose().ok()?;
    change.expired_at = ended_at.map(|micros| UNIX_EPOCH + Duration::from_micros(micros));
    Some(change)
}
