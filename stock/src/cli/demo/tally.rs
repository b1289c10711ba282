//! Counts the responses that buyers received. This is the only part of a sale that the database
//! does not record.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;

/// The totals across all buyers of one item.
#[derive(Debug, Clone, Default)]
pub(super) struct Tally {
    /// Paid orders.
    pub(super) orders: u64,
    /// The units of these orders.
    pub(super) sold: u64,
    /// The units in orders that are still waiting for a response. The database may show them as
    /// locked or as paid.
    pub(super) in_doubt: u64,
    /// Payments that were rejected, although their units had been locked.
    pub(super) rejected_payments: u64,
    /// Orders that were rejected because of the limit.
    pub(super) over_limit: u64,
    /// Requests that had to be sent again.
    pub(super) retries: u64,
    /// The units that each bot has bought. Other customers order only once, so they need no entry.
    bots: BTreeMap<u32, u64>,
    /// The most units that one customer has bought.
    pub(super) max_per_customer: u64,
}

impl Tally {
    /// Counts a paid order, of a bot or of a new customer.
    pub(super) fn count_paid_order(&mut self, units: u64, bot: Option<u32>) {
        self.orders += 1;
        self.sold += units;
        let mut of_customer = units;
        if let Some(bot) = bot {
            of_customer += self.bots.get(&bot).unwrap_or(&0);
            self.bots.insert(bot, of_customer);
        }
        self.max_per_customer = self.max_per_customer.max(of_customer);
    }
}

/// The sales figures of one item. `units + oversold` always equals `sold + left`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct Figures {
    pub(super) title: &'static str,
    pub(super) sku: String,
    pub(super) units: u64,
    pub(super) sold: u64,
    pub(super) left: u64,
    /// Units that were sold beyond the stock.
    pub(super) oversold: u64,
    pub(super) orders: u64,
    pub(super) over_limit: u64,
    /// Included for programs that read `/v1/room`. The demo ships nothing, so this is 0, and all
    /// sold units count as `in_orders`.
    shipped: u64,
    in_orders: u64,
}

impl Figures {
    pub(super) fn new(title: &'static str, sku: &str, units: u64, tally: &Tally) -> Self {
        Self {
            title,
            sku: sku.to_owned(),
            units,
            sold: tally.sold,
            left: units.saturating_sub(tally.sold),
            oversold: tally.sold.saturating_sub(units),
            orders: tally.orders,
            over_limit: tally.over_limit,
            shipped: 0,
            in_orders: tally.sold,
        }
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}: {} of {} units sold, {} oversold",
            self.sku, self.sold, self.units, self.oversold
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_demo_counts_units_sold_beyond_the_stock_as_oversold() {
        let mut tally = Tally::default();
        tally.count_paid_order(2, None);
        let figures = Figures::new("", "A", 3, &tally);
        assert_eq!((figures.left, figures.oversold), (1, 0));
        tally.count_paid_order(2, None);
        let figures = Figures::new("", "A", 3, &tally);
        assert_eq!((figures.left, figures.oversold), (0, 1));
    }

    #[test]
    fn the_demo_sums_only_orders_of_the_same_bot_as_one_customer() {
        let mut tally = Tally::default();
        for bot in [None, None, Some(1), Some(2)] {
            tally.count_paid_order(2, bot);
        }
        assert_eq!(tally.max_per_customer, 2);
        tally.count_paid_order(1, Some(1));
        assert_eq!(tally.max_per_customer, 3);
    }
}
