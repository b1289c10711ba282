//! The report at the end of the demo: all items in a table, and whether the protected sale was
//! correct.

use std::time::Duration;

use comfy_table::presets::UTF8_FULL_CONDENSED;
use comfy_table::{CellAlignment, Table};

use super::buyer::MAX_UNITS_PER_CUSTOMER;
use super::item::Item;
use super::screen::wrap;
use super::tally::{Figures, Tally};
use crate::domain::log::Audit;
use crate::instance::Instance;
use crate::inventory::Inventory;
use crate::store;

/// The titles of the two sales.
pub(super) const UNPROTECTED_TITLE: &str = "Unprotected";
pub(super) const PROTECTED_TITLE: &str = "Protected";

/// How long to wait for the database to catch up with resident records.
const WRITE_BACK_TIMEOUT: Duration = Duration::from_secs(10);

/// The result of the sale of one item.
#[derive(Debug, Clone)]
pub(super) struct ItemResult {
    pub(super) figures: Figures,
    tally: Tally,
    /// How long it was on sale.
    time: Duration,
    /// The state of the database after the sale, or the error of reading it.
    pub(super) audit: Result<Audit, String>,
}

/// The result of both sales.
#[derive(Debug, Clone)]
pub(super) struct Report {
    pub(super) unprotected: ItemResult,
    pub(super) protected: Vec<ItemResult>,
    pub(super) killed_instances: u64,
    pub(super) node_failures: u64,
}

impl ItemResult {
    /// Reads the result from the database.
    pub(super) async fn read(
        title: &'static str,
        item: &Item,
        time: Duration,
        inventory: &Inventory,
    ) -> Self {
        let tally = item.tally().clone();
        let audit = read_audit(item, inventory.instance()).await;
        Self {
            figures: Figures::new(title, &item.sku, item.units, &tally),
            tally,
            time,
            audit: audit.map_err(|error| format!("{error:#}")),
        }
    }

    /// Describes what went wrong in the unprotected sale.
    pub(super) fn unprotected_summary(&self) -> String {
        let Figures { units, sold, .. } = self.figures;
        let mut text = format!("Without protection, {sold} of {units} units were sold");
        if self.figures.oversold > 0 {
            text += &format!(": {} too many", self.figures.oversold);
        }
        match &self.audit {
            Ok(audit) => {
                let counted = audit.record.levels.reserved();
                format!("{text}. The database recorded {counted} of them.")
            }
            Err(_) => text + ".",
        }
    }

    /// Describes the first rule that a protected sale broke, if any.
    fn first_broken_rule(&self) -> Option<String> {
        let Figures { sku, sold, .. } = &self.figures;
        if self.figures.oversold > 0 {
            return Some(format!("{sku} was oversold."));
        }
        if self.tally.max_per_customer > MAX_UNITS_PER_CUSTOMER {
            let most = self.tally.max_per_customer;
            return Some(format!("One customer bought {most} units of {sku}."));
        }
        if self.tally.rejected_payments > 0 {
            let count = self.tally.rejected_payments;
            return Some(format!("{count} payments for {sku} were rejected."));
        }
        let audit = match &self.audit {
            Ok(audit) => audit,
            Err(reason) => return Some(format!("The database could not be queried: {reason}.")),
        };
        let paid = audit.record.levels.reserved();
        if !(*sold..=sold + self.tally.in_doubt).contains(&paid) {
            return Some(format!(
                "The database has {paid} paid units of {sku}, but buyers paid for {sold}."
            ));
        }
        let locked = audit.record.levels.locked();
        if locked > self.tally.in_doubt {
            return Some(format!(
                "The database has {locked} locked units of {sku}, but no buyer is waiting for them."
            ));
        }
        let discrepancy = audit.reconcile().err()?;
        Some(format!(
            "The database disagrees with its log: {discrepancy}."
        ))
    }
}

impl Report {
    /// Whether the protected sale stayed within the stock and the per-customer limit, and the
    /// database confirms it.
    pub(super) fn is_correct(&self) -> bool {
        self.first_broken_rule().is_none()
    }

    /// The result of the protected sale, in a sentence or two.
    pub(super) fn conclusion(&self) -> String {
        match self.first_broken_rule() {
            Some(violation) => violation,
            None if self.sum_over_protected_items(|tally| tally.orders) == 0 => {
                "With protection, nothing was sold.".to_owned()
            }
            None => format!(
                "With protection, nothing was oversold, and no customer got more than \
                 {MAX_UNITS_PER_CUSTOMER} units. The database agrees."
            ),
        }
    }

    /// The figures of the unprotected item, and of the last protected one.
    pub(super) fn unprotected_and_last_figures(&self) -> Vec<Figures> {
        let results = std::iter::once(&self.unprotected).chain(self.protected.last());
        results.map(|result| result.figures.clone()).collect()
    }

    /// Renders the whole report, wrapping its sentences at `width` columns.
    pub(super) fn render(&self, width: usize) -> String {
        let orders = self.sum_over_protected_items(|tally| tally.orders);
        let time = self.protected.iter().map(|result| result.time).sum();
        let figures = [
            ("paid orders", orders),
            ("paid orders a second", per_second(orders, time)),
            (
                "rejected by the limit",
                self.sum_over_protected_items(|tally| tally.over_limit),
            ),
            ("killed instances", self.killed_instances),
            ("failed lock nodes", self.node_failures),
            (
                "retried requests",
                self.sum_over_protected_items(|tally| tally.retries),
            ),
        ];
        let mut lines = vec![self.table().to_string()];
        lines.extend(wrap(&self.unprotected.unprotected_summary(), width));
        lines.extend(wrap(&self.conclusion(), width));
        lines.extend(figures.map(|(name, figure)| format!("  {name:<22}{figure:>8}")));
        lines.join("\n")
    }

    fn first_broken_rule(&self) -> Option<String> {
        self.protected
            .iter()
            .find_map(ItemResult::first_broken_rule)
    }

    fn sum_over_protected_items(&self, figure: impl Fn(&Tally) -> u64) -> u64 {
        self.protected
            .iter()
            .map(|result| figure(&result.tally))
            .sum()
    }

    fn table(&self) -> Table {
        let mut table = Table::new();
        let header = ["sale", "item", "stock", "sold", "left", "oversold"];
        table.load_style(UTF8_FULL_CONDENSED).set_header(header);
        for result in std::iter::once(&self.unprotected).chain(&self.protected) {
            let row = &result.figures;
            let mut cells = vec![row.title.to_owned(), row.sku.clone()];
            cells.extend(
                [row.units, row.sold, row.left, row.oversold].map(|units| units.to_string()),
            );
            table.add_row(cells);
        }
        for column in table.column_iter_mut().skip(2) {
            column.set_cell_alignment(CellAlignment::Right);
        }
        table
    }
}

/// A rate, rounded down.
pub(super) fn per_second(count: u64, time: Duration) -> u64 {
    let rate = u128::from(count) * 1_000 / time.as_millis().max(1);
    u64::try_from(rate).unwrap_or(u64::MAX)
}

/// Reads the record and its log from the database.
async fn read_audit(item: &Item, instance: &Instance) -> anyhow::Result<Audit> {
    if let Some(resident) = instance.resident() {
        resident.wait_for_write_back(WRITE_BACK_TIMEOUT).await?;
    }
    let audit = store::audit(instance.store().as_ref(), item.key).await?;
    audit.ok_or_else(|| anyhow::anyhow!("the item's record no longer exists"))
}
