//! Why a row is not applied, although each of its cells can be read. Every check of the first pass
//! raises its findings here, where `--accept` sets them aside.

use std::collections::HashMap;

use clap::ValueEnum as _;

use super::batches::ResolvedRow;
use crate::domain::sku::Sku;
use crate::files::error::RowProblem;
use crate::files::quoting::quoted;
use crate::files::read::columns::{ColumnRole, Columns};
use crate::files::read::options::{Doubt, Options};
use crate::files::read::rows::{Cell, Row, RowEntry};
use crate::files::read::sku_cell::SKU_LIST_ERROR;

const REPEATED_SKU_ADVICE: &str = "If these are different items, give each a SKU of its own. If \
    they are one item in several places, use --repeats add to sum the quantities";

const WRONG_TOTAL_ERROR: &str = "the row looks like a totals row, but does not end the file with \
    the sum of all others. Add any missing rows, and delete all that sum up others";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Objection {
    /// The quantity may include units that are not for sale.
    HeldBack,
    /// The quantity has only the available units, and the record has open orders.
    OrdersLeftOut,
    /// The row has a sign of totals, and the sum of other rows.
    Subtotal,
    /// The last row has a word for totals, but not the sum of the others.
    WrongTotal,
    /// The new SKU is a label such as `Total`.
    ReservedLabel,
    /// The new SKU resembles this stored one.
    Lookalike(Sku),
    SkuList,
    /// With `--absent zero`, the row has no quantity, and its record has available units.
    NotCounted,
    /// The list has been applied before, and the row raises its record.
    RepeatedList,
    /// The delivery has booked the item in a warehouse that the file does not name.
    BookedElsewhere,
    /// The row in the `other` line has another value in the column with this role.
    Contradiction {
        other: u64,
        role: ColumnRole,
    },
    /// The row in the `other` line has the same values, but differs in other cells.
    Similar {
        other: u64,
    },
    /// The row has no quantity, and its record's other rows are added up.
    Gap,
    /// The row has a negative number whose size is unknown.
    Unsummable,
    SumTooLarge,
    /// The row in this `line` is invalid, and may be about the same record.
    Incomplete {
        line: u64,
    },
}

/// The objections to a file and its rows, without those that the user has accepted.
#[derive(Debug)]
pub(super) struct Objections {
    accepted: Vec<Doubt>,
    /// The first objection to each row, by line number, unless another concerns the whole file.
    pub(super) to_rows: HashMap<u64, Objection>,
    pub(super) to_file: Vec<String>,
}

impl Objections {
    pub(super) fn new(options: &Options) -> Self {
        Self {
            accepted: options.accept.clone(),
            to_rows: HashMap::new(),
            to_file: Vec::new(),
        }
    }

    pub(super) fn is_accepted(&self, doubt: Doubt) -> bool {
        self.accepted.contains(&doubt)
    }

    pub(super) fn raise(&mut self, line: u64, objection: Objection) {
        match objection.doubt() {
            Some(doubt) if self.is_accepted(doubt) => {}
            _ if self.to_rows.contains_key(&line) && !objection.concerns_whole_file() => {}
            _ => {
                self.to_rows.insert(line, objection);
            }
        }
    }

    pub(super) fn raise_for_file(&mut self, doubt: Doubt, cause: &str) {
        if !self.is_accepted(doubt) {
            self.to_file.push(with_flag(cause, doubt));
        }
    }

    /// The rows that may be meant for a stored item under another SKU.
    pub(super) fn lines_with_doubtful_sku(&self) -> impl Iterator<Item = u64> {
        let rows = self.to_rows.iter();
        rows.filter_map(|(line, objection)| {
            (objection.doubt() == Some(Doubt::NewSkus)).then_some(*line)
        })
    }

    /// Whether skipping rows would not help, because the whole file is in doubt.
    pub(super) fn concern_whole_file(&self) -> bool {
        !self.to_file.is_empty() || self.to_rows.values().any(Objection::concerns_whole_file)
    }
}

impl Objection {
    /// Whether the row shows a fault that other rows may have too, without any sign.
    pub(super) fn concerns_whole_file(&self) -> bool {
        matches!(self, Self::Subtotal | Self::WrongTotal | Self::RepeatedList)
    }

    /// The name under which the user can accept the row. Without one, the row must be corrected.
    fn doubt(&self) -> Option<Doubt> {
        match self {
            Self::HeldBack | Self::OrdersLeftOut => Some(Doubt::HeldBack),
            Self::Subtotal | Self::WrongTotal => Some(Doubt::Totals),
            Self::Lookalike(_) | Self::SkuList => Some(Doubt::NewSkus),
            Self::NotCounted => Some(Doubt::Absent),
            Self::RepeatedList | Self::BookedElsewhere => Some(Doubt::Again),
            Self::ReservedLabel
            | Self::Contradiction { .. }
            | Self::Similar { .. }
            | Self::Gap
            | Self::Unsummable
            | Self::SumTooLarge
            | Self::Incomplete { .. } => None,
        }
    }

    /// The message about a row. `None` if the row has neither a name nor a quantity.
    pub(super) fn problem(
        &self,
        entry: &RowEntry<ResolvedRow>,
        columns: &Columns,
    ) -> Option<RowProblem> {
        let cause = self.cause(columns);
        let cause = self
            .doubt()
            .map_or(cause.clone(), |doubt| with_flag(&cause, doubt));
        let row = entry.valid_row().map(|resolved| &resolved.row);
        Some(match (self, row) {
            (_, Some(row)) if let Some(cell) = self.shown_cell(row) => {
                columns.cell_problem(entry.line, Some(cell.position), &cell.text, cause)
            }
            (Self::Contradiction { role, .. }, Some(row)) => {
                row.problem_in_column(columns, *role, cause)
            }
            _ if let Err(own) = &entry.content => RowProblem {
                cause,
                ..own.clone()
            },
            _ => entry.name.as_ref()?.problem(entry.line, columns, cause),
        })
    }

    /// The cell that gives rise to the objection, if it does not name the record.
    fn shown_cell<'a>(&self, row: &'a Row) -> Option<&'a Cell> {
        match self {
            Self::HeldBack => Some(&row.held_back.as_ref()?.cell),
            Self::Subtotal => row.totals_cell.as_ref(),
            _ => None,
        }
    }

    fn cause(&self, columns: &Columns) -> String {
        match self {
            Self::HeldBack if columns.lists_own_orders() => {
                "these units from open orders would go on sale again. Ship or cancel the orders \
                 first, or restore a backup instead"
                    .into()
            }
            Self::HeldBack => format!(
                "the cell shows that some units cannot be sold, but the quantity may include \
                 them. {}",
                columns.advice_for_available_units()
            ),
            Self::OrdersLeftOut => "the column has only available units, but becomes the whole \
                stock, so the item's open orders would be subtracted twice. Unless the other \
                system does not know these orders, read a column that includes their units \
                instead, with --column quantity=HEADER"
                .into(),
            Self::Subtotal => "the row has a word for totals or an empty cell, and the sum of \
                other rows. If it is a totals row, delete all such rows, or their units count twice"
                .into(),
            Self::WrongTotal => WRONG_TOTAL_ERROR.into(),
            Self::ReservedLabel => {
                format!("{WRONG_TOTAL_ERROR}. If its label is a SKU, put an apostrophe before it")
            }
            Self::Lookalike(stored) => format!(
                "this new SKU differs from {} only in ways that a typo, a spreadsheet or the wrong \
                 encoding could explain; if it is the same item, correct the SKU",
                quoted(stored.as_str())
            ),
            Self::SkuList => SKU_LIST_ERROR.into(),
            Self::NotCounted => "the row has no quantity, so --absent zero would leave the \
                record's units on sale; enter its quantity, or delete the row if it is sold out"
                .into(),
            Self::RepeatedList => {
                "apart from any new items, this list is the same as the last one \
                for these records, so the row may bring back units that have left since; import a \
                current list"
                    .into()
            }
            Self::BookedElsewhere => "this delivery has already booked the item in a warehouse \
                that the file does not name. If that was the wrong one, take the units back with a \
                `remove` operation, and book them under a new id"
                .into(),
            Self::Contradiction { other, role } => contradiction(*other, *role, columns),
            Self::Similar { other } => format!(
                "line {other} has the same record and quantity, but differs in other cells. \
                 {REPEATED_SKU_ADVICE}. If each row has the item's whole quantity, use --repeats \
                 agree"
            ),
            Self::Gap => "the row has no quantity, but is part of its record's sum; enter its \
                units, or 0"
                .into(),
            Self::Unsummable => "the negative number cannot be read as whole units; correct it, \
                or name the file's decimal mark with --decimal"
                .into(),
            Self::SumTooLarge => "the sum of this record's rows is too large".into(),
            Self::Incomplete { line } => format!(
                "the invalid line {line} may be about the same record, so none of the record's \
                 rows is applied"
            ),
        }
    }
}

fn contradiction(other: u64, role: ColumnRole, columns: &Columns) -> String {
    let (ids, what) = match role {
        ColumnRole::VariantId => (role, "gives this SKU another variant"),
        ColumnRole::Sku => (ColumnRole::VariantId, "gives this variant another SKU"),
        ColumnRole::ProductId => (role, "gives this variant another product or SKU"),
        _ => {
            let what = "has the same record with different values";
            return format!("line {other} {what}. {REPEATED_SKU_ADVICE}");
        }
    };
    columns.with_supplier_id_advice(ids, format_args!("line {other} {what}"))
}

fn with_flag(cause: &str, doubt: Doubt) -> String {
    let value = doubt.to_possible_value().unwrap_or_default();
    format!(
        "{cause}. If the file is right as it is, add --accept {}",
        value.get_name()
    )
}
