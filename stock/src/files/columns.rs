//! Finds the columns of a file by their headers.

use std::fmt;
use std::str::FromStr;

use super::error::{Problem, shown};

// Known headers, in the form that `simplified` gives them.
const SKUS: &[&str] = &["sku", "variantsku"];
const WAREHOUSES: &[&str] = &["warehouse", "warehouseid", "sourcecode", "location"];
/// Units that were counted. Beside such a column, a level is the stock before the count.
const COUNTS: &[&str] = &["counted", "onhandnew"];
const LEVELS: &[&str] = &[
    "stock",
    "quantity",
    "qty",
    "onhand",
    "onhandcurrent",
    "stockonhand",
    "variantinventoryquantity",
    "variantinventoryqty",
];
const EXPECTED: &[&str] = &["expected", "expectedstock"];
/// Headers that show a file of `stock export`, also if some of its columns were deleted.
const OF_EXPORT: &[&str] = &["availablestock", "lockedstock", "reservedstock"];
/// Units of open orders.
const COMMITTED: &[&str] = &[
    "locked",
    "lockedstock",
    "reserved",
    "reservedstock",
    "committed",
    "committednoteditable",
];

/// How many headers a message lists.
const LISTED: usize = 60;

/// The meaning of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Sku,
    VariantId,
    Warehouse,
    ProductId,
    Quantity,
    Expected,
}

impl Role {
    const ALL: [Self; 6] = [
        Self::Sku,
        Self::VariantId,
        Self::Warehouse,
        Self::ProductId,
        Self::Quantity,
        Self::Expected,
    ];

    fn name(self) -> &'static str {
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

/// A column that the user names: `quantity=Bestand`. Without a header, no column has this role.
#[derive(Debug, Clone)]
pub(crate) struct NamedColumn {
    role: Role,
    header: String,
}

impl FromStr for NamedColumn {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let named = text.split_once('=').and_then(|(name, header)| {
            let is_meant = |role: &Role| role.name().eq_ignore_ascii_case(name.trim());
            let role = Role::ALL.into_iter().find(is_meant)?;
            let header = header.trim().to_owned();
            Some(Self { role, header })
        });
        named.ok_or_else(|| {
            let names = Role::ALL.map(Role::name).join(", ");
            format!("expected NAME=HEADER, where NAME is one of {names}")
        })
    }
}

/// Why a row is no usable header.
#[derive(Debug)]
pub(super) struct Mismatch {
    /// How many of its cells are known headers.
    pub(super) known: usize,
    cells: usize,
    pub(super) cause: String,
}

impl Mismatch {
    pub(super) fn is_closer_than(&self, other: &Self) -> bool {
        (self.known, self.cells) > (other.known, other.cells)
    }
}

/// The headers of a file, and the position of each role.
#[derive(Debug)]
pub(crate) struct Columns {
    headers: Vec<String>,
    simplified: Vec<String>,
    positions: [Option<usize>; Role::ALL.len()],
    committed: Vec<usize>,
}

impl Columns {
    pub(super) fn new(cells: &[&str], named: &[NamedColumn]) -> Result<Self, Mismatch> {
        let mut columns = Self {
            headers: cells.iter().map(|cell| (*cell).to_owned()).collect(),
            simplified: cells.iter().map(|cell| simplified(cell)).collect(),
            positions: Default::default(),
            committed: Vec::new(),
        };
        columns.committed = columns.with_header(COMMITTED);
        match columns.assign(named) {
            Ok(()) => Ok(columns),
            Err(cause) => Err(columns.mismatch(named, &cause)),
        }
    }

    pub(super) fn position(&self, role: Role) -> Option<usize> {
        self.positions[role as usize]
    }

    /// The positions of the columns that show units of open orders.
    pub(super) fn committed(&self) -> &[usize] {
        &self.committed
    }

    pub(super) fn headers(&self) -> &[String] {
        &self.headers
    }

    /// Makes a message about the cell at this position.
    pub(super) fn problem(
        &self,
        line: u64,
        position: Option<usize>,
        value: impl fmt::Display,
        cause: impl fmt::Display,
    ) -> Problem {
        Problem {
            line,
            column: position.map(|position| self.headers[position].clone()),
            value: value.to_string(),
            cause: cause.to_string(),
        }
    }

    fn assign(&mut self, named: &[NamedColumn]) -> Result<(), String> {
        for NamedColumn { role, header } in named {
            self.positions[*role as usize] = None;
            if !header.is_empty() {
                let missing = || format!("there is no column {}", shown(header));
                let position = self.only(*role, &[&simplified(header)])?;
                self.positions[*role as usize] = Some(position.ok_or_else(missing)?);
            }
        }
        for role in Role::ALL {
            if named.iter().all(|named| named.role != role) {
                self.positions[role as usize] = self.only(role, self.known_headers(role))?;
            }
        }
        let has = |role| self.position(role).is_some();
        if !has(Role::Sku) && !has(Role::VariantId) {
            return Err("no column has SKUs: use --column sku=HEADER or variant_id=HEADER".into());
        }
        if !has(Role::Quantity) {
            return Err("no column has quantities: use --column quantity=HEADER".into());
        }
        let is_chosen = named.iter().any(|named| named.role == Role::Quantity);
        match self.renamed_count() {
            Some(header) if !is_chosen => Err(format!(
                "{} is where an export has `counted`: choose it or `stock` with --column \
                 quantity=HEADER",
                shown(header)
            )),
            _ => Ok(()),
        }
    }

    /// The unknown header in the place of an export's `counted`. To take the exported `stock` for
    /// the quantity would bring back the units that were shipped since.
    fn renamed_count(&self) -> Option<&str> {
        let place = 1 + self.with_header(&["reservedstock"]).first()?;
        let is_unknown = !self.positions.contains(&Some(place)) && !self.committed.contains(&place);
        let is_export = self.has(&["stock"]) && self.has(&["availablestock"]);
        let header = self
            .headers
            .get(place)
            .filter(|header| !header.is_empty())?;
        (is_export && is_unknown && !self.has(COUNTS)).then_some(header)
    }

    fn has(&self, headers: &[&str]) -> bool {
        let mut simplified = self.simplified.iter();
        simplified.any(|header| headers.contains(&header.as_str()))
    }

    fn known_headers(&self, role: Role) -> &'static [&'static str] {
        let has = |headers: &[&str]| self.has(headers);
        match role {
            Role::Sku => SKUS,
            // In the product lists of Medusa and Shopify, these are the ids of that system.
            Role::VariantId | Role::ProductId if has(&["variantsku"]) => &[],
            Role::VariantId => &["variantid"],
            Role::ProductId => &["productid"],
            Role::Warehouse => WAREHOUSES,
            Role::Quantity if has(COUNTS) => COUNTS,
            Role::Quantity => LEVELS,
            Role::Expected if has(EXPECTED) => EXPECTED,
            Role::Expected if has(COUNTS) => LEVELS,
            // An exported level that is not the quantity is the stock before the count.
            Role::Expected if has(OF_EXPORT) => &["stock"],
            Role::Expected => &["onhandcurrent"],
        }
    }

    /// The positions of the columns that have one of these headers, and no role yet.
    fn with_header(&self, headers: &[&str]) -> Vec<usize> {
        (0..self.headers.len())
            .filter(|position| headers.contains(&self.simplified[*position].as_str()))
            .filter(|position| !self.positions.contains(&Some(*position)))
            .collect()
    }

    fn only(&self, role: Role, headers: &[&str]) -> Result<Option<usize>, String> {
        match self.with_header(headers)[..] {
            [] => Ok(None),
            [position] => Ok(Some(position)),
            [first, second, ..] => Err(format!(
                "both {} and {} could be the {name}: rename one, or choose with --column \
                 {name}=HEADER",
                shown(&self.headers[first]),
                shown(&self.headers[second]),
                name = role.name(),
            )),
        }
    }

    fn mismatch(mut self, named: &[NamedColumn], cause: &str) -> Mismatch {
        self.positions = Default::default();
        let known = Role::ALL.map(|role| self.with_header(self.known_headers(role)).len());
        let is_there = |named: &&NamedColumn| {
            !named.header.is_empty() && self.simplified.contains(&simplified(&named.header))
        };
        let headers: Vec<_> = self
            .headers
            .iter()
            .filter(|cell| !cell.is_empty())
            .collect();
        let listed: Vec<_> = headers
            .iter()
            .take(LISTED)
            .map(|cell| shown(cell))
            .collect();
        Mismatch {
            known: known.iter().sum::<usize>() + named.iter().filter(is_there).count(),
            cells: headers.len(),
            cause: format!("{cause}. The line has {}", listed.join(", ")),
        }
    }
}

/// Lists the columns that are read, in the spelling of `--column`.
impl fmt::Display for Columns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let used = Role::ALL.into_iter().filter_map(|role| {
            let header = &self.headers[self.position(role)?];
            Some(format!("{}={}", role.name(), shown(header)))
        });
        f.write_str(&used.collect::<Vec<_>>().join(" "))
    }
}

/// Makes `On hand (new)`, `on_hand_new` and `OnHandNew*` the same.
fn simplified(header: &str) -> String {
    let matters = |character: &char| !character.is_whitespace() && !"_-().:*".contains(*character);
    let characters = header.chars().filter(matters);
    characters.flat_map(char::to_lowercase).collect()
}
