//! Finds the columns of a file by their headers.

mod headers;
mod hints;
mod roles;

use std::fmt;

pub(super) use self::headers::HeldBack;
use self::headers::{
    AVAILABLE_HEADERS, COUNTED_UNITS_HEADERS, EXPECTED_STOCK_HEADERS, EXPORT_HEADERS,
    EXPORT_ONLY_HEADERS, FALLBACK_SKU_HEADERS, FALLBACK_STOCK_LEVEL_HEADERS, SKU_HEADERS,
    STOCK_LEVEL_HEADERS, VALUE_LIKE_HEADERS, WAREHOUSE_HEADERS, has_counted_units, held_back_kind,
    is_added_mid_file_by_woocommerce, simplify_header,
};
use self::roles::AVAILABLE_COLUMN_NAME;
pub(crate) use self::roles::{ColumnOverride, ColumnRole};
use super::number::is_number;
use crate::files::error::RowProblem;
use crate::files::quoting::quoted;

const MAX_LISTED_HEADERS: usize = 60;

/// What the rows of a file are for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ImportMode {
    /// The quantities replace the stock.
    Count,
    /// Like `Count`, but the quantity column is optional if there is a product column.
    Regrouping,
    /// The quantities are added to the stock, and a column of expected units is ignored.
    Delivery,
}

/// Why a row cannot be used as the header.
#[derive(Debug)]
pub(super) struct HeaderMismatch {
    /// How many of its cells are known headers.
    pub(super) known: usize,
    pub(super) cells: usize,
    pub(super) cause: String,
    /// The row's cells, quoted and joined for use in a message.
    pub(super) listed: String,
    /// Whether the row looks like data, because it contains a number and no known header.
    pub(super) is_data: bool,
    /// Whether the row contains a number, and its only known headers may also be values.
    pub(super) may_be_data: bool,
    /// Whether the row has characters that suggest another encoding.
    pub(super) is_garbled: bool,
}

/// The headers of a file, and the position of each role.
#[derive(Debug)]
pub(crate) struct Columns {
    mode: ImportMode,
    headers: Vec<String>,
    simplified: Vec<String>,
    positions: [Option<usize>; ColumnRole::ALL.len()],
    /// Whether the user has said that the quantity has only the available units.
    is_named_available: bool,
    /// The columns with units that are not for sale, and that the quantity may include.
    pub(super) held_back: Vec<(usize, HeldBack)>,
    /// The column of available units, if the quantity may include others.
    pub(super) available: Option<usize>,
    /// Magento's `status` or `is_in_stock`, where 0 means that none of the row's units is for
    /// sale.
    pub(super) sale_status: Option<usize>,
    /// The column that says whether the other system tracks an item's stock, and the value that
    /// means "no".
    pub(super) tracker: Option<(usize, &'static str)>,
    /// The positions of eBay's `Item number` and `Variation details`.
    pub(super) variations: Option<(usize, usize)>,
    /// Unread columns that may list warehouses. Empty if a warehouse column is read, or if the
    /// user passed `--column warehouse=`.
    pub(super) unread_locations: Vec<usize>,
}

impl Columns {
    pub(super) fn new(
        cells: &[&str],
        named: &[ColumnOverride],
        mode: ImportMode,
    ) -> Result<Self, HeaderMismatch> {
        let mut columns = Self {
            mode,
            headers: cells.iter().map(|cell| (*cell).to_owned()).collect(),
            simplified: cells.iter().map(|cell| simplify_header(cell)).collect(),
            positions: Default::default(),
            is_named_available: false,
            held_back: Vec::new(),
            available: None,
            sale_status: None,
            tracker: None,
            variations: None,
            unread_locations: Vec::new(),
        };
        if let Err(cause) = columns.assign_roles(named) {
            return Err(columns.into_mismatch(named, cause));
        }
        let is_named = named
            .iter()
            .any(|named| named.role == ColumnRole::Warehouse);
        if !is_named && columns.position(ColumnRole::Warehouse).is_none() {
            columns.unread_locations = columns.find_location_columns();
        }
        if !columns.quantity_is_available_units() {
            columns.held_back = columns.find_held_back_columns();
            columns.available = columns.find_available_column();
        }
        if mode != ImportMode::Delivery {
            columns.sale_status = columns.find_sale_status_column();
            columns.tracker = columns.find_stock_tracking_column();
            let item = columns.first_unassigned(&["itemnumber"]);
            columns.variations = item.zip(columns.first_unassigned(&["variationdetails"]));
        }
        Ok(columns)
    }

    /// False for a file that has only products.
    pub(crate) fn has_quantity(&self) -> bool {
        self.position(ColumnRole::Quantity).is_some()
    }

    pub(crate) fn position(&self, role: ColumnRole) -> Option<usize> {
        self.positions[role as usize]
    }

    /// The positions of all columns that have a role.
    pub(super) fn positions_in_use(&self) -> impl Iterator<Item = usize> {
        self.positions.iter().flatten().copied()
    }

    /// How many cells a row needs, up to the last one that is read.
    pub(super) fn min_cells_per_row(&self) -> usize {
        let needed = self
            .positions_in_use()
            .filter(|at| !self.is_count_beside_expected(*at));
        needed.max().map_or(0, |last| last + 1)
    }

    /// Whether a row with this many cells reaches every column that is read, and is no longer than
    /// the header.
    pub(super) fn accepts_cell_count(&self, cells: usize) -> bool {
        (self.min_cells_per_row()..=self.headers.len()).contains(&cells)
    }

    /// Like [`accepts_cell_count`](Self::accepts_cell_count), but any missing cells must also be
    /// ones that programs are known to omit.
    pub(super) fn is_expected_cell_count(&self, cells: usize) -> bool {
        let may_lack = |position: usize| {
            let header = &self.headers[position];
            header.is_empty()
                || self.is_count_beside_expected(position)
                || is_added_mid_file_by_woocommerce(header)
        };
        self.accepts_cell_count(cells) && (cells..self.headers.len()).all(may_lack)
    }

    /// The position of the column that the other system has filled in. If the file has two columns
    /// of units, the quantity is the user's own count.
    pub(super) fn stock_of_other_system(&self) -> Option<usize> {
        self.position(ColumnRole::Expected)
            .or(self.position(ColumnRole::Quantity))
    }

    /// Whether the file comes from `stock export`.
    pub(crate) fn is_export(&self) -> bool {
        self.has_any_header(EXPORT_HEADERS)
    }

    /// Whether the quantity leaves out the units of open orders.
    pub(crate) fn quantity_is_available_units(&self) -> bool {
        self.is_named_available || self.quantity_is_one_of(AVAILABLE_HEADERS)
    }

    /// Whether this row might be a title rather than the header. That is the case if the SKU or the
    /// quantity only matched a fallback header such as `Inventory`, which a title could also
    /// contain.
    pub(super) fn may_be_title(&self) -> bool {
        self.role_has_header(ColumnRole::Sku, FALLBACK_SKU_HEADERS)
            || self.quantity_is_one_of(FALLBACK_STOCK_LEVEL_HEADERS)
    }

    pub(super) fn has_known_sku_header(&self) -> bool {
        let roles = [ColumnRole::Sku, ColumnRole::VariantId];
        roles
            .into_iter()
            .any(|role| self.role_has_header(role, self.known_headers(role)))
    }

    pub(super) fn headers(&self) -> &[String] {
        &self.headers
    }

    /// Empty for a file that has only products.
    pub(super) fn quantity_header(&self) -> &str {
        let position = self.position(ColumnRole::Quantity);
        position.map_or("", |at| &self.headers[at])
    }

    /// Makes a message about the cell at this position.
    pub(crate) fn cell_problem(
        &self,
        line: u64,
        position: Option<usize>,
        value: impl fmt::Display,
        cause: impl fmt::Display,
    ) -> RowProblem {
        RowProblem {
            line,
            column: position.map(|position| self.headers[position].clone()),
            value: value.to_string(),
            cause: cause.to_string(),
        }
    }

    /// Whether this column holds a count next to an `expected` column. A row may omit that cell,
    /// because editors drop the delimiter before an export's empty `counted`.
    fn is_count_beside_expected(&self, position: usize) -> bool {
        self.position(ColumnRole::Quantity) == Some(position)
            && self.position(ColumnRole::Expected).is_some()
    }

    fn quantity_is_one_of(&self, headers: &[&str]) -> bool {
        self.role_has_header(ColumnRole::Quantity, headers)
    }

    fn role_has_header(&self, role: ColumnRole, headers: &[&str]) -> bool {
        let position = self.position(role);
        position.is_some_and(|position| headers.contains(&self.simplified[position].as_str()))
    }

    fn assign_roles(&mut self, named: &[ColumnOverride]) -> Result<(), String> {
        let quantities = || {
            named
                .iter()
                .filter(|named| named.role == ColumnRole::Quantity)
        };
        let is_contradicted = |available: &ColumnOverride| {
            quantities().any(|other| {
                !other.is_available
                    && simplify_header(&other.header) != simplify_header(&available.header)
            })
        };
        if quantities().any(|column| column.is_available && is_contradicted(column)) {
            return Err(format!(
                "--column has different headers for quantity= and {AVAILABLE_COLUMN_NAME}=; give \
                 only one of them"
            ));
        }
        for ColumnOverride { role, header, .. } in named {
            self.positions[*role as usize] = None;
            if !header.is_empty() {
                let missing = || format!("there is no column {}", quoted(header));
                let position =
                    self.find_only_column_for_role(*role, &[&simplify_header(header)])?;
                self.positions[*role as usize] = Some(position.ok_or_else(missing)?);
            }
        }
        self.is_named_available = named.iter().any(|named| {
            named.is_available && self.quantity_is_one_of(&[&simplify_header(&named.header)])
        });
        let is_chosen = quantities().next().is_some();
        if !is_chosen && !self.has_any_header(COUNTED_UNITS_HEADERS) {
            for (header, simplified) in self.headers.iter().zip(&mut self.simplified) {
                if has_counted_units(header) {
                    *simplified = "counted".into();
                }
            }
        }
        for role in ColumnRole::ALL {
            let is_read = self.mode != ImportMode::Delivery || role != ColumnRole::Expected;
            if is_read && named.iter().all(|named| named.role != role) {
                self.positions[role as usize] =
                    self.find_only_column_for_role(role, self.known_headers(role))?;
            }
        }
        let has = |role| self.position(role).is_some();
        if !has(ColumnRole::Sku) && !has(ColumnRole::VariantId) {
            let flags = "use --column sku=HEADER or variant_id=HEADER";
            let advice = self.with_missing_header_advice(ColumnRole::Sku, flags);
            return Err(format!("no column has SKUs: {advice}"));
        }
        let regroups = self.mode == ImportMode::Regrouping && has(ColumnRole::ProductId);
        if !has(ColumnRole::Quantity) && !regroups {
            let flags = self.advice_for_choosing_quantity();
            let advice = self.with_missing_header_advice(ColumnRole::Quantity, &flags);
            return Err(format!("no column has quantities: {advice}"));
        }
        let Some(position) = self.find_renamed_counted_column().filter(|_| !is_chosen) else {
            return Ok(());
        };
        let advice = match self.mode {
            ImportMode::Delivery => self.advice_for_delivered_units(position),
            _ => "choose it or `stock` with --column quantity=HEADER".to_owned(),
        };
        let header = quoted(&self.headers[position]);
        Err(format!(
            "{header} is where an export has `counted`: {advice}"
        ))
    }

    /// Finds an unknown header in the position where an export has `counted`. Falling back to the
    /// exported `stock` as the quantity would bring back units that were shipped since the export.
    fn find_renamed_counted_column(&self) -> Option<usize> {
        let position = 1 + self.first_unassigned(&["reservedstock"])?;
        let is_unknown = !self.positions.contains(&Some(position))
            && held_back_kind(self.headers.get(position)?).is_none();
        let is_export = self.has_any_header(&["stock"]) && self.has_any_header(&["availablestock"]);
        let has_header = !self.headers.get(position)?.is_empty();
        (is_export && is_unknown && has_header && !self.has_any_header(COUNTED_UNITS_HEADERS))
            .then_some(position)
    }

    fn has_any_header(&self, headers: &[&str]) -> bool {
        let mut simplified = self.simplified.iter();
        simplified.any(|header| headers.contains(&header.as_str()))
    }

    fn known_headers(&self, role: ColumnRole) -> &'static [&'static str] {
        let has = |headers: &[&str]| self.has_any_header(headers);
        match role {
            ColumnRole::Sku if has(SKU_HEADERS) || has(&["variantid"]) => SKU_HEADERS,
            ColumnRole::Sku => FALLBACK_SKU_HEADERS,
            // Ignore the id columns in a product list of Medusa, Shopify or BigCommerce, because
            // they hold the ids of that system.
            ColumnRole::VariantId | ColumnRole::ProductId
                if has(&["variantsku", "productcode/sku"]) =>
            {
                &[]
            }
            ColumnRole::VariantId => &["variantid"],
            ColumnRole::ProductId => &["productid"],
            ColumnRole::Warehouse => WAREHOUSE_HEADERS,
            ColumnRole::Quantity if has(COUNTED_UNITS_HEADERS) => COUNTED_UNITS_HEADERS,
            ColumnRole::Quantity if has(STOCK_LEVEL_HEADERS) => STOCK_LEVEL_HEADERS,
            ColumnRole::Quantity => FALLBACK_STOCK_LEVEL_HEADERS,
            ColumnRole::Expected if has(EXPECTED_STOCK_HEADERS) => EXPECTED_STOCK_HEADERS,
            // `Expected` is the stock that a record should have before the import overwrites it.
            // Use no column for it if the import reads only the available units from another
            // system's file. That system's total also includes units that are not for sale, so it
            // would not match the stock stored here.
            ColumnRole::Expected
                if self.quantity_is_available_units() && !has(EXPORT_ONLY_HEADERS) =>
            {
                &[]
            }
            ColumnRole::Expected if has(COUNTED_UNITS_HEADERS) => STOCK_LEVEL_HEADERS,
            // The file was written by `stock export`, so its column `stock` shows each record's
            // stock at the time of the export. If the new quantities come from another column, use
            // `stock` as the value that the record should still have. The import then notices if
            // the stock has changed since the export.
            ColumnRole::Expected if has(EXPORT_HEADERS) => &["stock"],
            ColumnRole::Expected => &["onhandcurrent"],
        }
    }

    /// The positions of the columns that have one of these headers, and no role yet.
    fn unassigned_with_header(&self, headers: &[&str]) -> Vec<usize> {
        (0..self.headers.len())
            .filter(|position| headers.contains(&self.simplified[*position].as_str()))
            .filter(|position| !self.positions.contains(&Some(*position)))
            .collect()
    }

    fn first_unassigned(&self, headers: &[&str]) -> Option<usize> {
        self.unassigned_with_header(headers).first().copied()
    }

    fn find_only_column_for_role(
        &self,
        role: ColumnRole,
        headers: &[&str],
    ) -> Result<Option<usize>, String> {
        match self.unassigned_with_header(headers)[..] {
            [] => Ok(None),
            [position] => Ok(Some(position)),
            [first, second, ..] => {
                let [first, second] = [first, second].map(|at| quoted(&self.headers[at]));
                let name = role.name();
                let advice = if self.mode == ImportMode::Delivery && role == ColumnRole::Quantity {
                    self.advice_for_choosing_quantity()
                } else {
                    format!("rename one, or choose with --column {name}=HEADER")
                };
                Err(format!(
                    "both {first} and {second} could be the {name}: {advice}"
                ))
            }
        }
    }

    fn into_mismatch(mut self, named: &[ColumnOverride], cause: String) -> HeaderMismatch {
        self.positions = Default::default();
        let known =
            ColumnRole::ALL.map(|role| self.unassigned_with_header(self.known_headers(role)).len());
        let is_there = |named: &&ColumnOverride| {
            !named.header.is_empty() && self.simplified.contains(&simplify_header(&named.header))
        };
        let headers: Vec<_> = self
            .headers
            .iter()
            .filter(|cell| !cell.is_empty())
            .collect();
        let listed: Vec<_> = headers
            .iter()
            .take(MAX_LISTED_HEADERS)
            .map(|cell| quoted(cell))
            .collect();
        let known = known.iter().sum::<usize>() + named.iter().filter(is_there).count();
        let has_number = headers.iter().any(|cell| is_number(cell));
        let value_like = self.unassigned_with_header(VALUE_LIKE_HEADERS).len();
        HeaderMismatch {
            known,
            cells: headers.len(),
            cause,
            listed: listed.join(", "),
            is_data: known == 0 && has_number,
            may_be_data: has_number && known <= value_like,
            is_garbled: headers.iter().any(|cell| cell.contains(['\0', '\u{FFFD}'])),
        }
    }
}

/// Lists the columns that are read, in the spelling of `--column`.
impl fmt::Display for Columns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let used = ColumnRole::ALL.into_iter().filter_map(|role| {
            let header = &self.headers[self.position(role)?];
            let name = match role {
                ColumnRole::Quantity if self.is_named_available => AVAILABLE_COLUMN_NAME,
                _ => role.name(),
            };
            Some(format!("{name}={}", quoted(header)))
        });
        f.write_str(&used.collect::<Vec<_>>().join(" "))
    }
}
