//! Collects the changes of one request apart from the state, until all of them have succeeded.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::changed::Changed;
use super::rejection::Rejection;
use super::state::{HoldKey, State, TrackedHold};
use crate::domain::customer::CustomerRow;
use crate::domain::hold::{Hold, RejectionReason};
use crate::domain::hold_row::HoldRow;
use crate::domain::log::LogEntry;
use crate::domain::operation::{Id, StockKey};
use crate::domain::record::{StockRecord, StockRow};
use crate::domain::request::{Change, Intent, OrderId, OrderKind, Request, ResidentAccess};

/// A view of the state with one request's tentative changes on top.
#[derive(Debug)]
pub(super) struct Draft<'a> {
    pub(super) state: &'a State,
    pub(super) request: &'a Request,
    fingerprint: Option<String>,
    pub(super) edits: Edits,
}

/// What one request changes.
#[derive(Debug, Default)]
pub(super) struct Edits {
    rows: BTreeMap<StockKey, StockRow>,
    holds: BTreeMap<HoldKey, HoldRow>,
    pub(super) customer_rows: Vec<CustomerRow>,
    pub(super) applied: Vec<AppliedChange>,
}

/// A change that was applied.
#[derive(Debug)]
pub(super) struct AppliedChange {
    /// The index of the request's change or line that led to this change.
    pub(super) line: usize,
    /// `None` for an unchanged line of a cart, which is not logged.
    pub(super) entry: Option<LogEntry>,
    /// The record after the change.
    pub(super) record: StockRecord,
}

impl<'a> Draft<'a> {
    pub(super) fn new(state: &'a State, request: &'a Request) -> Self {
        Self {
            state,
            request,
            fingerprint: request.fingerprint(),
            edits: Edits::default(),
        }
    }

    /// Applies the next change, which belongs to this line of the request. Returns the record that
    /// it has changed.
    pub(super) fn apply(&mut self, line: usize, change: &Change) -> Result<StockKey, Rejection> {
        let Changed { row, hold, entry } = match change.intent {
            Intent::FirstOf(_) => self.lock_in_first_warehouse_with_units(change)?,
            _ => self.compute_change(change)?,
        };
        let record = row.record;
        self.put_changed_hold(hold, record.product_id, change);
        self.edits.rows.insert(record.key, row);
        let entry = Some(LogEntry {
            note: change.note_with_fingerprint(self.fingerprint.as_deref()),
            ..entry
        });
        self.edits.applied.push(AppliedChange {
            line,
            entry,
            record,
        });
        Ok(record.key)
    }

    /// Like [`apply`](Self::apply), for a change that only sets a hold's expiry. The record keeps
    /// its row and its version, and the change takes a position without getting a log entry.
    ///
    /// NOTE: the hold is written even if it stays the same. On a database cluster, only that write
    /// makes this request conflict with a payment on another node.
    pub(super) fn apply_without_entry(
        &mut self,
        line: usize,
        change: &Change,
    ) -> Result<StockKey, Rejection> {
        debug_assert!(change.only_sets_expiry(), "{change:?} must be logged");
        let Changed { row, hold, .. } = self.compute_change(change)?;
        let record = StockRecord {
            version: row.record.version - 1,
            ..row.record
        };
        self.put_changed_hold(hold, record.product_id, change);
        self.edits.applied.push(AppliedChange {
            line,
            entry: None,
            record,
        });
        Ok(record.key)
    }

    /// Stores the hold that `change` has left, if there is one, with its new totals.
    fn put_changed_hold(&mut self, hold: Option<Hold>, product_id: Id, change: &Change) {
        if let Some(hold) = hold {
            let before = self.holds_of_variant(&hold.order_id, hold.key.variant_id);
            let mut after = HoldRow::after_change(&before, hold, product_id, change);
            after.is_placed |= self.may_be_whole_order_lock();
            self.put_hold(after);
        }
    }

    /// Whether the request may be the lock of a whole order. Any request from the Redis stream of
    /// resident orders may be one, because the stream stores such a lock as a basket.
    fn may_be_whole_order_lock(&self) -> bool {
        let request = self.request;
        let is_streamed = matches!(request.resident_access, ResidentAccess::InEpochs(_));
        is_streamed || request.order_kind().is_some_and(OrderKind::has_own_changes)
    }

    fn compute_change(&self, change: &Change) -> Result<Changed, Rejection> {
        let key = change.key;
        let tracked = self.state.rows.get(&key);
        let tracked = tracked.ok_or(Rejection::NotFound { key })?;
        let row = self.edits.rows.get(&key).unwrap_or(&tracked.current);
        if row
            .resident_epoch
            .is_some_and(|epoch| !self.request.resident_access.allows(epoch))
        {
            return Err(Rejection::Resident { key });
        }
        let hold = change.hold_of().and_then(|order| self.hold(order, key));
        let position = u32::try_from(self.edits.applied.len()).unwrap_or(u32::MAX);
        let name = (&self.request.request_id, position);
        row.change(change, hold.map(|row| &row.hold), tracked.fence, name)
            .map_err(|reason| Rejection::not_allowed(key, reason))
    }

    /// Tries the warehouses in order, skipping those that have no such record or too few units.
    fn lock_in_first_warehouse_with_units(&self, change: &Change) -> Result<Changed, Rejection> {
        let mut first = None;
        let mut most = 0;
        for key in change.candidate_keys() {
            let Some(available) = self.available(key) else {
                continue;
            };
            let here = Change {
                key,
                ..change.clone()
            };
            match self.compute_change(&here) {
                Err(Rejection::NotAllowed { .. }) => {}
                decided => return decided,
            }
            most = most.max(available.saturating_sub(change.units_to_keep_available()));
            first = first.or(Some(key));
        }
        let quantity = change.quantity.get();
        Err(match first {
            Some(key) => {
                Rejection::not_allowed(key, RejectionReason::NoWarehouse { quantity, most })
            }
            None => Rejection::NotFound { key: change.key },
        })
    }

    /// Returns the record's available units in this draft, or `None` if there is no such record.
    pub(super) fn available(&self, key: StockKey) -> Option<u64> {
        let tracked = self.state.rows.get(&key)?;
        let row = self.edits.rows.get(&key).unwrap_or(&tracked.current);
        Some(row.record.available())
    }

    pub(super) fn hold(&self, order_id: &OrderId, key: StockKey) -> Option<&HoldRow> {
        let key = (order_id.clone(), key);
        let stored = || Some(&self.state.holds.get(&key)?.row);
        self.edits.holds.get(&key).or_else(stored)
    }

    /// The holds of an order, sorted by record.
    pub(super) fn holds_of(&self, order_id: &OrderId) -> Vec<&HoldRow> {
        self.holds_in_variant_range(order_id, &(Id::default()..=Id::MAX))
    }

    /// The holds of an order in all warehouses of a variant, the lowest warehouse first.
    pub(super) fn holds_of_variant(&self, order_id: &OrderId, variant_id: Id) -> Vec<&HoldRow> {
        self.holds_in_variant_range(order_id, &(variant_id..=variant_id))
    }

    fn holds_in_variant_range(
        &self,
        order_id: &OrderId,
        variants: &RangeInclusive<Id>,
    ) -> Vec<&HoldRow> {
        let bound = |variant_id, warehouse_id| {
            let key = StockKey {
                variant_id,
                warehouse_id,
            };
            (order_id.clone(), key)
        };
        let all = bound(*variants.start(), Id::default())..=bound(*variants.end(), Id::MAX);
        let stored = self.state.holds.range(all.clone());
        let unchanged = stored.filter(|(key, _)| !self.edits.holds.contains_key(key));
        let mut holds: Vec<_> = unchanged.map(|(_, tracked)| &tracked.row).collect();
        holds.extend(self.edits.holds.range(all).map(|(_, row)| row));
        holds.sort_by_key(|row| row.hold.key);
        holds
    }

    /// NOTE: the request must have locked the record of the hold.
    pub(super) fn put_hold(&mut self, row: HoldRow) {
        let key = (row.hold.order_id.clone(), row.hold.key);
        self.edits.holds.insert(key, row);
    }
}

impl Edits {
    /// Makes the changes part of the state, and returns them.
    pub(super) fn merge_into(self, state: &mut State) -> Vec<AppliedChange> {
        for (key, row) in self.rows {
            state
                .rows
                .entry(key)
                .and_modify(|tracked| tracked.current = row);
        }
        for (key, row) in self.holds {
            let original = state.holds.get(&key).map(|tracked| tracked.original);
            state.put_hold(TrackedHold {
                row,
                has_changed: true,
                original: original.unwrap_or_default(),
            });
        }
        for row in self.customer_rows {
            state.put_customer_row(row.clone());
            state.new_customer_rows.push(row);
        }
        self.applied
    }
}
