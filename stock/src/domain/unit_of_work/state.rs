//! A transaction's in-memory copy of rows, holds and customers, including the changes of the
//! requests that have succeeded so far.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::domain::customer::CustomerRow;
use crate::domain::held::Held;
use crate::domain::hold_row::HoldRow;
use crate::domain::operation::StockKey;
use crate::domain::record::StockRow;
use crate::domain::request::{Customer, OrderId};

/// Identifies a hold by its order and then its record, so that an order's holds sort next to each
/// other, grouped by variant.
pub(super) type HoldKey = (OrderId, StockKey);

#[derive(Debug, Clone, Default)]
pub(super) struct State {
    pub(super) rows: BTreeMap<StockKey, TrackedRow>,
    pub(super) holds: BTreeMap<HoldKey, TrackedHold>,
    /// By order and position.
    customer_rows: BTreeMap<(OrderId, u64), CustomerRow>,
    /// Complete only for the customers whose limits may be checked.
    customers: HashMap<Customer, CustomerOrders>,
    pub(super) new_customer_rows: Vec<CustomerRow>,
}

#[derive(Debug, Clone)]
pub(super) struct TrackedRow {
    pub(super) original: StockRow,
    pub(super) current: StockRow,
    pub(super) fence: Option<u64>,
}

#[derive(Debug, Clone)]
pub(super) struct TrackedHold {
    pub(super) row: HoldRow,
    pub(super) has_changed: bool,
    /// The units that the hold had when it was read.
    pub(super) original: Held,
}

/// The orders of a customer.
#[derive(Debug, Clone, Default)]
pub(super) struct CustomerOrders {
    pub(super) orders: BTreeSet<OrderId>,
    /// The sequence number of the customer's latest limit check.
    pub(super) turn: u64,
}

impl State {
    pub(super) fn put_hold(&mut self, tracked: TrackedHold) {
        let key = (tracked.row.hold.order_id.clone(), tracked.row.hold.key);
        self.holds.insert(key, tracked);
    }

    pub(super) fn put_customer_row(&mut self, row: CustomerRow) {
        let customer_orders = self.customers.entry(row.customer.clone()).or_default();
        customer_orders.orders.insert(row.order_id.clone());
        customer_orders.turn = customer_orders
            .turn
            .max(row.check.map_or(0, |check| check.turn));
        self.customer_rows
            .insert((row.order_id.clone(), row.position), row);
    }

    /// The rows of an order, the earliest first.
    pub(super) fn customer_rows(&self, order_id: &OrderId) -> Vec<&CustomerRow> {
        let all = (order_id.clone(), 0)..=(order_id.clone(), u64::MAX);
        self.customer_rows.range(all).map(|(_, row)| row).collect()
    }

    pub(super) fn orders_of(&self, customer: &Customer) -> CustomerOrders {
        self.customers.get(customer).cloned().unwrap_or_default()
    }
}
