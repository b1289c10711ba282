//! Links an order to its customer, and enforces the customer's purchase limits.

use std::collections::{BTreeMap, BTreeSet};

use super::draft::{AppliedChange, Draft};
use super::rejection::{Rejection, RejectionWithLine};
use crate::domain::customer::{CustomerRow, LimitCheck};
use crate::domain::hold::RejectionReason;
use crate::domain::operation::{Id, Operation, Quantity};
use crate::domain::request::{Customer, OrderId, OrderKind, WholeOrder};

/// Maps a product's id to its purchase limit.
type LimitsByProduct = BTreeMap<Id, u64>;

impl Draft<'_> {
    /// Returns the order's customer: the stored one, or else the one that the request names. A
    /// request can assign a customer only if it is the order's first lock, or a replacement while
    /// nothing is paid. Must be called before any change is applied.
    pub(super) fn resolve_customer(
        &self,
        order: &WholeOrder,
    ) -> Result<Option<Customer>, Rejection> {
        let rows = self.state.customer_rows(&order.order_id);
        let stored = rows.first().map(|row| &row.customer);
        let Some(named) = order.kind.customer() else {
            return Ok(stored.cloned());
        };
        let may_get_one = || {
            // An order has one hold for each record that it uses. Look for a placed hold and for a
            // paid hold separately, because they can differ: a payment that arrives after the order
            // has expired can take its units from another warehouse.
            let holds = self.holds_of(&order.order_id);
            let is_placed = holds.iter().any(|row| row.is_placed);
            let is_paid = holds.iter().any(|row| row.may_have_been_paid());
            !is_placed || (matches!(order.kind, OrderKind::Replace { .. }) && !is_paid)
        };
        if stored.map_or_else(may_get_one, |stored| stored == named) {
            return Ok(Some(named.clone()));
        }
        Err(Rejection::OtherCustomer {
            order_id: order.order_id.clone(),
        })
    }

    /// Checks the limits of the products that the request has locked, and adds customer rows that
    /// record the checks.
    pub(super) fn check_and_record_purchase_limits(
        &mut self,
        order_id: &OrderId,
        customer: &Customer,
    ) -> Result<(), RejectionWithLine> {
        let stored = self.state.customer_rows(order_id);
        let limits = self.applicable_limits(&stored);
        let mut checks = Vec::new();
        if !limits.is_empty() {
            let mut customer_orders = self.state.orders_of(customer);
            customer_orders.orders.insert(order_id.clone());
            self.check_units_within_limits(&customer_orders.orders, &limits)?;
            for (turn, (product_id, limit)) in (customer_orders.turn + 1..).zip(limits) {
                checks.push(Some(LimitCheck {
                    turn,
                    product_id,
                    limit,
                }));
            }
        } else if stored.is_empty() || self.applied_locks().next().is_some() {
            // The order has no purchase limit to check, but add a row that links it to the customer
            // anyway. A concurrent request may be setting the order's first limit, and inserts its
            // row at the same position. One of the two transactions then fails on the duplicate key
            // and retries, so neither overlooks the other.
            checks.push(None);
        }
        let first = stored.last().map_or(0, |row| row.position + 1);
        for (position, check) in (first..).zip(checks) {
            self.edits.customer_rows.push(CustomerRow {
                order_id: order_id.clone(),
                position,
                customer: customer.clone(),
                check,
            });
        }
        Ok(())
    }

    /// Returns the limit of each product that the request locks: the smallest limit that a line
    /// names, or else the limit already stored for the order.
    fn applicable_limits(&self, stored: &[&CustomerRow]) -> LimitsByProduct {
        let mut limits = LimitsByProduct::new();
        for lock in self.applied_locks() {
            let change = self.request.changes.get(lock.line);
            if let Some(named) = change.and_then(|change| change.limit) {
                let limit = limits.entry(lock.record.product_id).or_insert(u64::MAX);
                *limit = named.get().min(*limit);
            }
        }
        let checks = stored.iter().filter_map(|row| row.check);
        let kept: LimitsByProduct = checks
            .map(|check| (check.product_id, check.limit))
            .collect();
        for product_id in self.applied_locks().map(|lock| lock.record.product_id) {
            if let Some(kept) = kept.get(&product_id) {
                limits.entry(product_id).or_insert(*kept);
            }
        }
        limits
    }

    /// Checks the combined units of these orders against the limits. The rejection names the first
    /// line that exceeds one.
    fn check_units_within_limits(
        &self,
        orders: &BTreeSet<OrderId>,
        limits: &LimitsByProduct,
    ) -> Result<(), RejectionWithLine> {
        let mut bought = BTreeMap::<Id, u64>::new();
        for row in orders.iter().flat_map(|order_id| self.holds_of(order_id)) {
            let units = bought.entry(row.product_id).or_default();
            *units = units.saturating_add(row.units_toward_limit());
        }
        // `bought` already includes all lines of this request. Walk backwards and subtract the
        // units of each line, which gives the total up to each line. The last rejection found then
        // belongs to the first line that exceeds a limit.
        let mut rejection = None;
        for lock in self.applied_locks().rev() {
            let product_id = lock.record.product_id;
            let units = bought.entry(product_id).or_default();
            if let Some(&limit) = limits.get(&product_id)
                && *units > limit
            {
                let reason = RejectionReason::LimitExceeded {
                    product_id,
                    limit,
                    units: *units,
                };
                rejection =
                    Some(Rejection::not_allowed(lock.record.key, reason).at_line(lock.line));
            }
            let asked = self
                .request
                .changes
                .get(lock.line)
                .map(|line| line.quantity);
            let quantity = asked.or_else(|| Some(lock.entry.as_ref()?.quantity));
            *units = units.saturating_sub(quantity.map_or(0, Quantity::get));
        }
        rejection.map_or(Ok(()), Err)
    }

    /// The changes that have locked units. In a replacement, every line counts as a lock, even if
    /// the order already held its units and the line is not logged.
    fn applied_locks(&self) -> impl DoubleEndedIterator<Item = &AppliedChange> {
        self.edits.applied.iter().filter(|applied| {
            if let Some(OrderKind::Replace { .. }) = self.request.order_kind() {
                return applied.line < self.request.changes.len();
            }
            let entry = applied.entry.as_ref();
            entry.is_some_and(|entry| entry.action == Operation::Lock && entry.quantity.get() > 0)
        })
    }
}
