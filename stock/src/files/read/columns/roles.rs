//! The roles that a column can have, and the `--column` flag that assigns them.

use std::str::FromStr;

/// The name in `--column` for a quantity that leaves out the units of open orders.
pub(super) const AVAILABLE_COLUMN_NAME: &str = "available";

/// The meaning of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ColumnRole {
    Sku,
    VariantId,
    Warehouse,
    ProductId,
    Quantity,
    Expected,
}

impl ColumnRole {
    pub(super) const ALL: [Self; 6] = [
        Self::Sku,
        Self::VariantId,
        Self::Warehouse,
        Self::ProductId,
        Self::Quantity,
        Self::Expected,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Sku => "sku",
            Self::VariantId => "variant_id",
            Self::Warehouse => "warehouse",
            Self::ProductId => "product_id",
            Self::Quantity => "quantity",
            Self::Expected => "expected",
        }
    }
}

/// A parsed `--column` value, such as `quantity=Bestand`. An empty header means that no column gets
/// this role.
#[derive(Debug, Clone)]
pub(crate) struct ColumnOverride {
    pub(super) role: ColumnRole,
    pub(super) header: String,
    /// Whether the column is a quantity that has only the available units.
    pub(super) is_available: bool,
}

impl ColumnOverride {
    pub(crate) fn is_quantity(&self) -> bool {
        self.role == ColumnRole::Quantity
    }

    pub(crate) fn names_expected_stock(&self) -> bool {
        self.role == ColumnRole::Expected && !self.header.is_empty()
    }
}

impl FromStr for ColumnOverride {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let named = text.split_once('=').and_then(|(name, header)| {
            let is_available = name.trim().eq_ignore_ascii_case(AVAILABLE_COLUMN_NAME);
            let is_meant = |role: &ColumnRole| role.name().eq_ignore_ascii_case(name.trim());
            let role = ColumnRole::ALL.into_iter().find(is_meant);
            Some(Self {
                role: role.or(is_available.then_some(ColumnRole::Quantity))?,
                header: header.trim().to_owned(),
                is_available,
            })
        });
        named.ok_or_else(|| {
            let names = ColumnRole::ALL.map(ColumnRole::name).join(", ");
            format!("expected NAME=HEADER, where NAME is one of {names}, {AVAILABLE_COLUMN_NAME}")
        })
    }
}
