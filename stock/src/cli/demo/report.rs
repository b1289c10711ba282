//! The report at the end of the demo: both sales in a table, and whether the second one was correct.

use std::fmt;

use comfy_table::presets::UTF8_FULL_CONDENSED;
use comfy_table::{CellAlignment, Table};

use super::sale::{GRACE, Sale};
use super::tally::{Figures, Told};
use crate::domain::log::Audit;
use crate::instance::Instance;
use crate::store::{self, StoreError};

/// The outcome of a sale.
#[derive(Debug, Clone)]
pub(super) struct SaleResult {
    pub(super) figures: Figures,
    pub(super) told: Told,
    /// The state of the database after the sale, or the error of reading it.
    pub(super) audit: Result<Audit, String>,
}

/// The outcome of both sales. Shown, it is the table at the end of the demo.
#[derive(Debug, Clone)]
pub(super) struct Report {
    pub(super) without: SaleResult,
    pub(super) with: SaleResult,
    /// How often a lock node failed; `None` if the sale needed none.
    pub(super) node_failures: Option<u64>,
}

impl SaleResult {
    /// Reads the outcome from the database.
    pub(super) async fn of(sale: &Sale, instance: &Instance) -> Self {
        let told = sale.tally.told();
        Self {
            figures: told.figures(sale.title),
            told,
            audit: audit(sale, instance).await,
        }
    }

    /// The result of the sale in a sentence.
    pub(super) fn summary(&self) -> String {
        let Figures {
            title,
            units,
            sold,
            shipped,
            oversold,
            ..
        } = self.figures;
        if oversold == 0 {
            return format!("{title}, nothing was oversold: {sold} of {units} units were sold.");
        }
        let mut text = format!("{title}, {sold} of {units} units were sold: {oversold} too many.");
        if let Ok(audit) = &self.audit {
            let less = units.saturating_sub(audit.record.levels.stock());
            text += &format!(
                "\n{shipped} of them were shipped, but the stock only went down by {less}."
            );
        }
        text
    }

    /// How the database contradicts its own log, or the answers that buyers got.
    fn disagreement(&self) -> Option<String> {
        let audit = match &self.audit {
            Ok(audit) => audit,
            Err(reason) => return Some(format!("The database could not be queried: {reason}.")),
        };
        let (least, most) = self.told.expected_stock();
        let stock = audit.record.levels.stock();
        if !(least..=most).contains(&stock) {
            return Some(format!(
                "The database has {stock} units in stock, and should have {most}."
            ));
        }
        audit
            .reconcile()
            .err()
            .map(|discrepancy| format!("The database disagrees with its log: {discrepancy}."))
    }
}

impl Report {
    /// Whether the sale with locks oversold nothing, and the database confirms it.
    pub(super) fn is_right(&self) -> bool {
        self.with.figures.oversold == 0 && self.with.disagreement().is_none()
    }

    /// The figures of both sales.
    pub(super) fn sales(&self) -> [Figures; 2] {
        [self.without.figures, self.with.figures]
    }

    /// The outcome of the sale with locks, in a sentence or two.
    pub(super) fn verdict(&self) -> String {
        let mut text = self.with.summary();
        if let Some(failures @ 1..) = self.node_failures {
            text += &format!(" Failures of lock nodes meanwhile: {failures}.");
        }
        match self.with.disagreement() {
            None => text + " The database agrees.",
            Some(reason) => format!("{text} {reason}"),
        }
    }

    fn rows(&self) -> Vec<[String; 3]> {
        let sales = [&self.without, &self.with];
        let row = |name: &str, value: &dyn Fn(&SaleResult) -> String| {
            [name.into(), value(sales[0]), value(sales[1])]
        };
        let mut rows = vec![
            row("units", &|sale| sale.figures.units.to_string()),
            row("sold", &|sale| sale.figures.sold.to_string()),
            row("  shipped", &|sale| sale.figures.shipped.to_string()),
            row("  in unfinished orders", &|sale| {
                sale.figures.in_orders.to_string()
            }),
            row("left", &|sale| sale.figures.left.to_string()),
            row("oversold", &|sale| sale.figures.oversold.to_string()),
            row("refused requests", &|sale| sale.told.refused.to_string()),
            row("failed requests", &failures),
        ];
        if let Some(failures) = self.node_failures {
            rows.push([
                "lock node failures".into(),
                String::new(),
                failures.to_string(),
            ]);
        }
        rows
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut table = Table::new();
        table.load_style(UTF8_FULL_CONDENSED).set_header([
            "",
            self.without.figures.title,
            self.with.figures.title,
        ]);
        self.rows().into_iter().for_each(|row| {
            table.add_row(row);
        });
        for column in table.column_iter_mut().skip(1) {
            column.set_cell_alignment(CellAlignment::Right);
        }
        write!(f, "{table}\n{}\n{}", self.without.summary(), self.verdict())
    }
}

/// How many requests failed, and why.
fn failures(sale: &SaleResult) -> String {
    let reasons: Vec<_> = sale
        .told
        .failed
        .iter()
        .map(|(code, count)| format!("{count} {code}"))
        .collect();
    if reasons.is_empty() {
        "0".into()
    } else {
        reasons.join(", ")
    }
}

/// Reads the record and its log from the database.
async fn audit(sale: &Sale, instance: &Instance) -> Result<Audit, String> {
    if let Some(resident) = instance.resident() {
        resident
            .settle(GRACE)
            .await
            .map_err(|error| error.to_string())?;
    }
    match store::audit(instance.store().as_ref(), sale.key).await {
        Ok(Some(audit)) => Ok(audit),
        Ok(None) => Err("the record is gone".into()),
        Err(error) => Err(explain(error)),
    }
}

/// An error and what led to it, on one line.
fn explain(error: StoreError) -> String {
    format!("{:#}", anyhow::Error::from(error))
}
