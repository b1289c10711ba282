//! Decides what a valid row does to its record, and what happens to records that no row names.

use std::fmt;

use super::applied_counts::AppliedCounts;
use super::batches::ResolvedRow;
use super::own_changes::OwnChanges;
use crate::domain::operation::{Id, Quantity, StockKey};
use crate::domain::plural::count_of;
use crate::domain::record::StockRecord;
use crate::files::error::RowProblem;
use crate::files::read::columns::{ColumnRole, Columns};
use crate::files::read::file::StockFile;
use crate::files::read::options::BelowCommitted;
use crate::files::read::rows::{RecordName, Row};
use crate::inventory::{Error, Inventory};

/// What the import does with a row, or with a record that is absent from the file.
#[derive(Debug)]
pub(crate) enum RowOutcome {
    Changed(Box<RowPlan>),
    /// The record has this stock already.
    Unchanged,
    /// Another import of the same delivery has already added this row's units.
    Booked,
    /// The row has no quantity, and leaves its record alone.
    Blank,
    /// The row is the total of all rows above it, and is skipped.
    ClosingTotal,
    /// The row duplicates an earlier one, or its units were summed into an earlier one.
    Repeated,
    /// The record exists, and the import only creates records.
    Existing,
    /// No row names the record, and its available units are removed.
    Removed(AbsentRecordRemoval),
    Invalid(RowProblem),
    /// The row is valid, but the present stock does not allow it.
    Refused(RowProblem),
}

impl RowOutcome {
    pub(super) fn plan(&self) -> Option<&RowPlan> {
        match self {
            Self::Changed(plan) => Some(plan),
            _ => None,
        }
    }
}

/// The changes of one row.
#[derive(Debug)]
pub(crate) struct RowPlan {
    pub(super) row: Row,
    /// The record as it was read. If `None`, a row with units creates the record.
    pub(super) record: Option<StockRecord>,
    /// The record's stock once the plan is applied.
    pub(super) stock: Quantity,
    /// Whether the variant gets the SKU of the row.
    pub(crate) assigns_sku: bool,
    /// Whether orders hold more than the row's quantity. If so, the writer removes whatever units
    /// are available at the time of writing.
    pub(super) has_shortage: bool,
    pub(crate) regroups: Option<Regrouping>,
    /// The delivered units, which are added to whatever stock the record has at the time of
    /// writing.
    pub(crate) adds: Option<Quantity>,
    /// The record's key. For a new record, this is `None` until the writer has created it.
    pub(super) key: Option<StockKey>,
}

/// The move of a variant to another product.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Regrouping {
    pub(super) variant_id: Id,
    from: Id,
    pub(super) to: Id,
}

impl Regrouping {
    fn of(resolved: &ResolvedRow) -> Option<Self> {
        Some(Self {
            variant_id: resolved.variant_id?,
            from: resolved.other_product?,
            to: resolved.row.product_id?,
        })
    }
}

impl RowPlan {
    pub(crate) fn creates_record(&self) -> bool {
        self.record.is_none() && self.row.has_quantity_or_expected()
    }

    /// Records what the plan has changed, once it is applied.
    pub(super) fn record_in(&self, own: &mut OwnChanges) {
        let created = self.key.filter(|_| self.creates_record());
        own.created_records.extend(created);
        let named = self.key.filter(|_| self.assigns_sku);
        own.named_variants.extend(named.map(|key| key.variant_id));
        let moved = self.regroups.map(|moved| (moved.variant_id, moved.from));
        own.former_products.extend(moved);
    }

    /// Warns if open orders hold more units than the file says exist.
    pub(crate) fn shortage_warning(&self, columns: &Columns) -> Option<RowProblem> {
        self.has_shortage.then(|| {
            let cause = format!(
                "orders hold more of {} than this quantity, and keep their units. If an order \
                 expires or is cancelled, its units go back on sale, so `unlock` or `release` the \
                 missing units in the same basket as a fresh count (see \"A shortage\" in \
                 docs/recipes.md)",
                self.row.name
            );
            self.row
                .problem_in_column(columns, ColumnRole::Quantity, cause)
        })
    }

    /// The record whose stock is reset, if there is one.
    pub(crate) fn record_to_reset(&self) -> Option<StockRecord> {
        let differs = |record: &StockRecord| record.levels.stock() != self.stock.get();
        self.record.filter(differs).filter(|_| self.adds.is_none())
    }
}

impl fmt::Display for RowPlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.row.name;
        let stock = self.stock.get();
        write!(f, "line {}: ", self.row.line)?;
        match (self.record, self.adds.map(Quantity::get)) {
            (Some(_), Some(units)) => {
                write!(
                    f,
                    "add {units} to {name}, from {} to {stock}",
                    stock - units
                )?;
            }
            (None, Some(units)) => write!(f, "create {name} and add {units}, from 0 to {stock}")?,
            (None, None) if self.creates_record() => write!(f, "create {name} with {stock}")?,
            (None, None) => write!(f, "leave out {name}")?,
            (Some(record), None) if self.record_to_reset().is_some() => {
                write!(f, "reset {name} from {} to {stock}", record.levels.stock())?;
            }
            (Some(_), None) => write!(f, "keep {name} at {stock}")?,
        }
        if let Some(record) = self.record.filter(|_| self.assigns_sku) {
            write!(f, ", and give variant {} this SKU", record.key.variant_id)?;
        }
        if let Some(Regrouping { from, to, .. }) = self.regroups {
            write!(f, ", and move its variant from product {from} to {to}")?;
        }
        Ok(())
    }
}

/// Decides a row's outcome by comparing it with its stored record.
pub(super) fn decide_row_outcome(
    counts: &AppliedCounts,
    file: &StockFile,
    resolved: ResolvedRow,
) -> Result<RowOutcome, Error> {
    let regroups = Regrouping::of(&resolved).filter(|_| file.options.regroup);
    let ResolvedRow { row, record, .. } = resolved;
    if let Some(record) = record
        && let Some(problem) = find_refusal(counts, file, &row, record)
    {
        return Ok(RowOutcome::Refused(problem));
    }
    let present = record.map(|record| record.levels.stock());
    let quantity = row.quantity.map(Quantity::get);
    let expected = row.expected.map(Quantity::get);
    let stock = quantity.or(present).or(expected).unwrap_or(0);
    let ordered = record.map_or(0, units_in_open_orders);
    let plan = RowPlan {
        assigns_sku: resolved.new_sku.is_some() && row.has_quantity_or_expected(),
        row,
        record,
        stock: Quantity::new(stock.max(ordered))?,
        has_shortage: stock < ordered,
        regroups,
        adds: None,
        key: record.map(|record| record.key),
    };
    let sets_stock = plan.creates_record() || plan.record_to_reset().is_some() || plan.has_shortage;
    let has_only_products = file.columns().position(ColumnRole::Quantity).is_none();
    Ok(if sets_stock || plan.assigns_sku || regroups.is_some() {
        RowOutcome::Changed(Box::new(plan))
    } else if quantity.is_some() || has_only_products {
        RowOutcome::Unchanged
    } else {
        RowOutcome::Blank
    })
}

/// Returns the reason why the database would reject the row's quantity, if there is one. The
/// database checks again when the change is written.
fn find_refusal(
    counts: &AppliedCounts,
    file: &StockFile,
    row: &Row,
    record: StockRecord,
) -> Option<RowProblem> {
    let quantity = row.quantity?;
    let columns = file.columns();
    let name = &row.name;
    let stock = record.levels.stock();
    if row.expected.is_some_and(|expected| expected.get() != stock) {
        if counts.contains(row, record) {
            return None;
        }
        let cause =
            format!("{name} now has a stock of {stock}: enter that here, and count it again");
        return Some(row.problem_in_column(columns, ColumnRole::Expected, cause));
    }
    let is_rejected = quantity.get() < units_in_open_orders(record)
        && file.options.below_committed == BelowCommitted::Refuse;
    let (locked, reserved) = (record.levels.locked(), record.levels.reserved());
    is_rejected.then(|| below_open_orders_problem(row, columns, locked, reserved))
}

/// Explains that a row is refused because open orders hold more than its quantity.
pub(super) fn below_open_orders_problem(
    row: &Row,
    columns: &Columns,
    locked: u64,
    reserved: u64,
) -> RowProblem {
    let cause = format!(
        "{} has {locked} locked and {}, which the quantity must include. \
         Its available units stay on sale; --below-committed zero removes them",
        row.name,
        count_of(reserved, "reserved unit")
    );
    row.problem_in_column(columns, ColumnRole::Quantity, cause)
}

pub(super) fn units_in_open_orders(record: StockRecord) -> u64 {
    record.levels.locked() + record.levels.reserved()
}

/// The removal of all available units of an absent record.
#[derive(Debug)]
pub(crate) struct AbsentRecordRemoval {
    pub(super) key: StockKey,
    name: RecordName,
    /// The number of available units when the record was read.
    pub(super) units: u64,
    /// All units of the record, including the ordered ones.
    pub(super) stock: u64,
}

impl fmt::Display for AbsentRecordRemoval {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, units, .. } = self;
        write!(f, "not in the file: remove {units} available of {name}")
    }
}

/// Plans a removal for each of these records that has available units.
pub(super) async fn plan_removals(
    inventory: &Inventory,
    keys: &[StockKey],
) -> Result<Vec<AbsentRecordRemoval>, Error> {
    let stored = inventory.stored_records(keys).await?;
    let records = keys.iter().filter_map(|key| stored.get(key).copied());
    let records: Vec<StockRecord> = records
        .filter(|record| record.levels.available() > 0)
        .collect();
    let records = inventory.with_skus(records, |record| record.key).await?;
    let removals = records.into_iter().map(|record| AbsentRecordRemoval {
        key: record.item.key,
        name: RecordName::of(record.item.key, record.sku),
        units: record.item.levels.available(),
        stock: record.item.levels.stock(),
    });
    Ok(removals.collect())
}
