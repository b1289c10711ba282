//! The flags that say how a file is read, and what its rows do.

use std::str::FromStr;

use clap::{Args, ValueEnum};

use super::columns::{ColumnOverride, ImportMode};
use super::number::Decimal;
use crate::domain::note::{MAX_REFERENCE, Reference};
use crate::domain::operation::Id;

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct Options {
    /// Add the quantities to the stock instead of replacing it, as a delivery with this id. Each
    /// id adds to a record only once, so you can safely repeat the import.
    #[arg(long, value_name = "ID", value_parser = parse_delivery_id)]
    #[arg(conflicts_with_all = ["negative", "repeats", "absent", "below_committed", "create_only", "regroup"])]
    pub(crate) add: Option<Reference>,
    /// Choose the column for sku, variant_id, warehouse, product_id, quantity or expected. NAME=
    /// ignores that column, and available=HEADER reads a quantity that excludes units in open
    /// orders.
    #[arg(long, value_name = "NAME=HEADER")]
    pub(crate) column: Vec<ColumnOverride>,
    /// Map a warehouse name in the file to a number. A bare number applies to rows without a
    /// warehouse.
    #[arg(long, value_name = "NAME=NUMBER")]
    pub(super) warehouse: Vec<WarehouseMapping>,
    /// Decimal mark for ambiguous numbers such as 1.200: point or comma.
    #[arg(long, value_name = "MARK", hide_possible_values = true)]
    pub(super) decimal: Option<Decimal>,
    /// How to read ambiguous quotes: csv (they enclose cells) or text.
    #[arg(long, value_name = "KIND", hide_possible_values = true)]
    pub(super) quotes: Option<Quotes>,
    /// How to treat a negative quantity: invalid or zero.
    #[arg(long, value_name = "RULE", hide_possible_values = true)]
    #[arg(default_value = "invalid")]
    pub(super) negative: Negative,
    /// How to treat several rows for one record: add, or agree (they repeat one quantity). Without
    /// this, they must be the same in every cell.
    #[arg(long, value_name = "RULE", hide_possible_values = true)]
    pub(super) repeats: Option<Repeats>,
    /// What to do with the available units of unlisted records in the file's warehouses: keep or
    /// zero.
    #[arg(long, value_name = "RULE", hide_possible_values = true)]
    #[arg(default_value = "keep")]
    pub(crate) absent: Absent,
    /// What to do if a quantity is less than open orders hold: refuse the row, or zero the
    /// available units.
    #[arg(long, value_name = "RULE", hide_possible_values = true)]
    #[arg(default_value = "refuse")]
    pub(crate) below_committed: BelowCommitted,
    /// Create new records, but leave existing ones unchanged.
    #[arg(long, conflicts_with = "absent")]
    pub(crate) create_only: bool,
    /// Move existing variants to the product_id in their rows, in all warehouses. Quantities are
    /// then optional.
    #[arg(long)]
    pub(crate) regroup: bool,
    /// Take the rows as written despite this doubt: held-back, totals, new-skus, absent, again
    /// or short-rows. Can be repeated.
    #[arg(long, value_name = "NAME", hide_possible_values = true)]
    pub(crate) accept: Vec<Doubt>,
}

impl Options {
    pub(super) fn mode(&self) -> ImportMode {
        match (&self.add, self.regroup) {
            (Some(_), _) => ImportMode::Delivery,
            (None, true) => ImportMode::Regrouping,
            (None, false) => ImportMode::Count,
        }
    }

    /// Whether the file is a delivery and the user did not choose its quantity column.
    pub(super) fn guesses_delivery_quantity_column(&self) -> bool {
        self.add.is_some() && !self.column.iter().any(ColumnOverride::is_quantity)
    }

    /// Looks up the number that `--warehouse` maps this name to. Rows without a warehouse use the
    /// empty name.
    pub(super) fn warehouse_id_for_name(&self, name: &str) -> Option<Id> {
        let name = name.to_lowercase();
        Some(self.warehouse.iter().rfind(|named| named.name == name)?.id)
    }

    /// Whether the rows of one record are added up.
    pub(crate) fn sums_repeated_rows(&self) -> bool {
        self.add.is_some() || self.repeats == Some(Repeats::Add)
    }

    /// Whether the user has said that each row of a record has its whole quantity.
    pub(crate) fn expects_repeated_quantities(&self) -> bool {
        self.repeats == Some(Repeats::Agree)
    }
}

/// Trims the id, because stray spaces would make it count as a different delivery.
fn parse_delivery_id(id: &str) -> Result<Reference, String> {
    let expected =
        |_| format!("expected 1 to {MAX_REFERENCE} characters without control characters");
    Reference::new(id.trim()).map_err(expected)
}

/// The doubts that only someone who has looked at the file can settle.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Doubt {
    HeldBack,
    Totals,
    NewSkus,
    Absent,
    Again,
    ShortRows,
}

/// What a quote at the start of a cell means.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Quotes {
    Csv,
    Text,
}

/// What a negative quantity is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub(super) enum Negative {
    #[default]
    Invalid,
    Zero,
}

/// What several rows of one record do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Repeats {
    Agree,
    Add,
}

/// What happens to the available units of a record that no row names.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Absent {
    #[default]
    Keep,
    Zero,
}

/// What a row does whose quantity is less than open orders hold.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum BelowCommitted {
    #[default]
    Refuse,
    Zero,
}

/// A parsed `--warehouse` value, such as `Berlin=1`. With an empty name, it applies to rows without
/// a warehouse.
#[derive(Debug, Clone)]
pub(super) struct WarehouseMapping {
    /// In lower case.
    pub(super) name: String,
    pub(super) id: Id,
}

impl FromStr for WarehouseMapping {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, number) = text.rsplit_once('=').unwrap_or(("", text));
        let number = number.trim().parse();
        let number = number.map_err(|_| "expected NAME=NUMBER, such as Berlin=1")?;
        Ok(Self {
            name: name.trim().to_lowercase(),
            id: Id::new(number).map_err(|error| error.to_string())?,
        })
    }
}
