//! Recognizes a retry by the log entries of its request id, and rebuilds its response from them.

use std::cmp::Reverse;

use super::rejection::Rejection;
use super::state::State;
use crate::domain::log::LogEntry;
use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;
use crate::domain::request::{Change, OrderKind, Request};

/// Rebuilds the records of the original response from the log entries that have this request's id,
/// sorted by position. An unchanged line of a cart has no entry, and gets its current record.
pub(super) fn rebuild_records(
    state: &State,
    request: &Request,
    entries: &[LogEntry],
) -> Result<Vec<StockRecord>, Rejection> {
    let conflict = || Rejection::Conflict {
        request_id: request.request_id.clone(),
    };
    if !is_retry(request, entries) {
        return Err(conflict());
    }
    if let Some(order) = &request.order {
        order.require_rows_locked(&request.keys(), entries.iter().map(|entry| entry.key))?;
    }
    let logged_record = |entry: &LogEntry| {
        let tracked = state.rows.get(&entry.key)?;
        Some(entry.record_after(tracked.current.record.product_id))
    };
    let mut entries = entries.iter().peekable();
    let mut records = Vec::new();
    for (position, line) in (0..).zip(&request.changes) {
        records.push(match entries.next_if(|entry| entry.position == position) {
            Some(entry) => logged_record(entry),
            None => current_record_of_line(state, line),
        });
    }
    records.extend(entries.map(logged_record));
    let records: Option<_> = records.into_iter().collect();
    records.ok_or_else(conflict)
}

/// Returns the current record of a cart's line. The log does not say which of several warehouses an
/// unchanged line has used, so this takes the one in which the order holds the most, or has held
/// any.
fn current_record_of_line(state: &State, line: &Change) -> Option<StockRecord> {
    let held_in = |key: StockKey| {
        let tracked = state.holds.get(&(line.order_id.clone()?, key))?;
        let held = tracked.row.hold.held;
        Some((held.locked, held.reserved))
    };
    let rows = line.candidate_keys().filter_map(|key| state.rows.get(&key));
    let records = rows.map(|tracked| tracked.current.record);
    records.min_by_key(|record| Reverse(held_in(record.key)))
}

/// Whether the request is identical to the one that wrote these log entries.
fn is_retry(request: &Request, entries: &[LogEntry]) -> bool {
    let fingerprint = request.fingerprint();
    let order = request.order.as_deref();
    let Some(order) = order.filter(|order| !matches!(order.kind, OrderKind::Lock { .. })) else {
        // The request lists its own changes, and the log has one entry for each change. So it is a
        // retry only if each change matches the entry at the same position.
        let mut both = entries.iter().zip(&request.changes);
        return entries.len() == request.changes.len()
            && both.all(|(entry, change)| entry.matches(change, fingerprint.as_deref()));
    };
    // The request acts on an existing order, as a payment does. Do not compare the records and
    // quantities of the log entries. They depend on what the order held when the first request ran,
    // and not only on the request.
    let Some(fingerprint) = fingerprint else {
        let change = |entry: &LogEntry| order.change_for_hold(entry.key, entry.quantity);
        return entries
            .iter()
            .all(|entry| entry.matches(&change(entry), None));
    };
    let is_logged = |fingerprint: String| {
        let mut asked = entries.iter().map(|entry| entry.note.asked.as_ref());
        asked.all(|asked| asked.is_some_and(|asked| asked.ends_with(&fingerprint)))
    };
    // A second notice of one payment may list its items in another sequence. As a conflict, it
    // would pass for a second payment, and the shop would refund the only one.
    let variants = entries.iter().map(|entry| entry.key.variant_id);
    is_logged(fingerprint)
        || order
            .fingerprint_with_lines_sorted_like(variants)
            .is_some_and(is_logged)
}
