//! The rows and holds of a transaction, and the changes of one request until all of them have succeeded.

use std::collections::BTreeMap;

use super::changed::Changed;
use super::rejection::Rejection;
use crate::domain::hold::{Hold, HoldState, Refusal};
use crate::domain::log::Entry;
use crate::domain::operation::StockKey;
use crate::domain::record::{StockRecord, StockRow};
use crate::domain::request::{Change, Intent, OrderId, Request, WholeOrder};

/// The order of a hold, and the number of its record. So the holds of an order are next to each other.
type HoldKey = (OrderId, u64);

/// The rows and holds after the requests that have succeeded.
#[derive(Debug, Clone, Default)]
pub(super) struct State {
    pub(super) rows: BTreeMap<StockKey, RowSlot>,
    pub(super) holds: BTreeMap<HoldKey, HoldSlot>,
}

#[derive(Debug, Clone)]
pub(super) struct RowSlot {
    pub(super) read: StockRow,
    pub(super) now: StockRow,
    pub(super) fence: Option<u64>,
}

#[derive(Debug, Clone)]
pub(super) struct HoldSlot {
    pub(super) hold: Hold,
    pub(super) has_changed: bool,
}

impl State {
    pub(super) fn put_hold(&mut self, slot: HoldSlot) {
        let key = (slot.hold.order_id.clone(), slot.hold.stock_id);
        self.holds.insert(key, slot);
    }

    pub(super) fn holds_of(&self, order_id: &OrderId) -> impl Iterator<Item = &Hold> {
        let all = (order_id.clone(), 0)..=(order_id.clone(), u64::MAX);
        self.holds.range(all).map(|(_, slot)| &slot.hold)
    }
}

/// What one request has changed so far.
#[derive(Debug, Default)]
pub(super) struct Draft {
    rows: BTreeMap<StockKey, StockRow>,
    holds: BTreeMap<HoldKey, Hold>,
    entries: Vec<Entry>,
    records: Vec<StockRecord>,
}

impl Draft {
    /// Applies the next change of the request.
    pub(super) fn apply(
        &mut self,
        state: &State,
        request: &Request,
        change: &Change,
    ) -> Result<(), Rejection> {
        let Changed { row, hold, entry } = match change.intent {
            Intent::FirstOf(_) => self.lock_in_first_warehouse(state, request, change)?,
            _ => self.change(state, request, change)?,
        };
        self.records.push(row.record);
        self.entries.push(Entry {
            change: entry,
            note: change.note().unwrap_or_default(),
        });
        self.rows.insert(row.record.key, row);
        self.holds
            .extend(hold.map(|hold| ((hold.order_id.clone(), hold.stock_id), hold)));
        Ok(())
    }

    fn change(
        &self,
        state: &State,
        request: &Request,
        change: &Change,
    ) -> Result<Changed, Rejection> {
        let key = change.key;
        let slot = state.rows.get(&key).ok_or(Rejection::NotFound { key })?;
        let row = self.rows.get(&key).unwrap_or(&slot.now);
        if row
            .resident_epoch
            .is_some_and(|epoch| !request.resident_access.allows(epoch))
        {
            return Err(Rejection::Resident { key });
        }
        let hold = change.hold_of().and_then(|order_id| {
            let key = (order_id.clone(), row.record.id);
            self.holds
                .get(&key)
                .or_else(|| Some(&state.holds.get(&key)?.hold))
        });
        let position = u32::try_from(self.entries.len()).unwrap_or(u32::MAX);
        row.change(change, hold, slot.fence, (&request.request_id, position))
            .map_err(|reason| Rejection::refused(key, reason))
    }

    /// Passes over the warehouses that lack the record or the units.
    fn lock_in_first_warehouse(
        &self,
        state: &State,
        request: &Request,
        change: &Change,
    ) -> Result<Changed, Rejection> {
        let (mut first, mut most) = (None, 0);
        for key in change.candidates() {
            let Some(slot) = state.rows.get(&key) else {
                continue;
            };
            match self.change(
                state,
                request,
                &Change {
                    key,
                    ..change.clone()
                },
            ) {
                Err(Rejection::Refused { .. }) => {}
                decided => return decided,
            }
            let available = self
                .rows
                .get(&key)
                .unwrap_or(&slot.now)
                .record
                .levels
                .available();
            most = most.max(available.saturating_sub(change.kept()));
            first = first.or(Some(key));
        }
        let quantity = change.quantity.get();
        Err(match first {
            Some(key) => Rejection::refused(key, Refusal::NoWarehouse { quantity, most }),
            None => Rejection::NotFound { key: change.key },
        })
    }

    /// Completes the lock of a whole order. Its holds that have expired so far stop counting against its payment.
    pub(super) fn renew_order(
        &mut self,
        state: &State,
        request: &Request,
        order: &WholeOrder,
    ) -> Result<(), Rejection> {
        let key_of = |hold: &Hold| (hold.order_id.clone(), hold.stock_id);
        let others: Vec<_> = state
            .holds_of(&order.order_id)
            .filter(|hold| !self.holds.contains_key(&key_of(hold)))
            .collect();
        let open = others.iter().filter(|hold| hold.state == HoldState::Open);
        order.check_size(open.count() + self.holds.len())?;
        let lapsed: Vec<_> = others.into_iter().filter(|hold| hold.lapsed).collect();
        if lapsed.is_empty() {
            return Ok(());
        }
        order.require_locked(&request.keys(), lapsed.iter().map(|hold| hold.key))?;
        for hold in lapsed {
            let renewed = Hold {
                lapsed: false,
                ..hold.clone()
            };
            self.holds.insert(key_of(hold), renewed);
        }
        Ok(())
    }

    /// Makes the changes part of the state. Returns their log entries, and the record after each.
    pub(super) fn merge_into(self, state: &mut State) -> (Vec<Entry>, Vec<StockRecord>) {
        for (key, row) in self.rows {
            state.rows.entry(key).and_modify(|slot| slot.now = row);
        }
        for hold in self.holds.into_values() {
            state.put_hold(HoldSlot {
                hold,
                has_changed: true,
            });
        }
        (self.entries, self.records)
    }
}
