//! Turns the cells of a file into rows of checked values.

use std::fmt::{self, Display};
use std::str::FromStr;

use super::columns::{Columns, NamedColumn, Role};
use super::error::{FileError, Problem, shown};
use super::escape::sku_of;
use super::number::{NumberError, whole_number};
use super::source::Source;
use super::table::{Header, Table};
use crate::domain::operation::{Id, Quantity};
use crate::domain::sku::Sku;

/// What Shopify and WooCommerce write where a row has no stock of its own.
const NO_QUANTITY: [&str; 3] = ["", "not stocked", "parent"];

/// How many names of warehouses without a number are remembered for a message.
const MAX_UNNUMBERED: usize = 100;

/// The number that the user gives to a warehouse: `Berlin=1`. Without a name, it is for rows that
/// name no warehouse.
#[derive(Debug, Clone)]
pub(crate) struct NamedWarehouse {
    /// In lower case.
    name: String,
    id: Id,
}

impl FromStr for NamedWarehouse {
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

/// A file whose header has been found.
#[derive(Debug)]
pub(crate) struct StockFile {
    source: Source,
    header: Header,
    warehouses: Vec<NamedWarehouse>,
}

impl StockFile {
    pub(crate) fn new(
        source: Source,
        columns: &[NamedColumn],
        warehouses: &[NamedWarehouse],
    ) -> Result<Self, FileError> {
        let header = Header::find(&source, columns)?;
        let has_names = warehouses.iter().any(|named| !named.name.is_empty());
        if has_names && header.columns.position(Role::Warehouse).is_none() {
            return Err(FileError::NoWarehouses { line: header.line });
        }
        Ok(Self {
            header,
            source,
            warehouses: warehouses.to_vec(),
        })
    }

    pub(crate) fn source(&self) -> &Source {
        &self.source
    }

    pub(crate) fn columns(&self) -> &Columns {
        &self.header.columns
    }

    /// Starts to read at the first row. Earlier readers must not be used any more.
    pub(super) fn rows(&self) -> Result<Rows<'_>, FileError> {
        Ok(Rows {
            file: self,
            table: Table::new(&self.source, self.header.delimiter)?,
            unnumbered: Vec::new(),
        })
    }
}

/// A row below the header.
#[derive(Debug)]
pub(super) struct Entry<T> {
    pub(super) line: u64,
    /// `None` for a row without a quantity. The error is for an invalid row.
    pub(super) content: Result<Option<T>, Problem>,
}

impl<T> Entry<T> {
    pub(super) fn row(&self) -> Option<&T> {
        self.content.as_ref().ok()?.as_ref()
    }
}

/// The values of a row. It has a SKU or a variant, and a quantity or an expected stock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Row {
    pub(super) line: u64,
    pub(super) sku: Option<Sku>,
    pub(super) variant_id: Option<Id>,
    pub(super) warehouse_id: Id,
    pub(super) product_id: Option<Id>,
    pub(super) quantity: Option<Quantity>,
    pub(super) expected: Option<Quantity>,
    /// The position of the first column that shows units of open orders, and these units.
    pub(super) committed: Option<(usize, Quantity)>,
}

impl Row {
    /// Makes a message about the value that has this role.
    pub(super) fn problem(&self, columns: &Columns, role: Role, cause: impl Display) -> Problem {
        let units = |units: Quantity| units.get().to_string();
        let value = match role {
            Role::Sku => self.sku.as_ref().map(Sku::to_string),
            Role::VariantId => self.variant_id.as_ref().map(Id::to_string),
            Role::Warehouse => Some(self.warehouse_id.to_string()),
            Role::ProductId => self.product_id.as_ref().map(Id::to_string),
            Role::Quantity => self.quantity.map(units),
            Role::Expected => self.expected.map(units),
        };
        columns.problem(
            self.line,
            columns.position(role),
            value.unwrap_or_default(),
            cause,
        )
    }
}

/// Names the record of the row.
impl Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.sku {
            Some(sku) => f.write_str(&shown(sku.as_str()))?,
            None => write!(f, "variant {}", self.variant_id.unwrap_or_default())?,
        }
        write!(f, " in warehouse {}", self.warehouse_id)
    }
}

/// A reader of rows.
#[derive(Debug)]
pub(super) struct Rows<'a> {
    file: &'a StockFile,
    table: Table,
    /// The warehouses so far that are no number and were given none.
    pub(super) unnumbered: Vec<String>,
}

impl Rows<'_> {
    pub(super) fn next_entry(&mut self) -> Result<Option<Entry<Row>>, FileError> {
        let headers = self.file.columns().headers();
        while let Some((line, cells)) = self.table.next_row()? {
            // Printed lists and joined files repeat the header.
            if line <= self.file.header.line || cells == headers {
                continue;
            }
            let file = self.file;
            let cells = Cells { file, line, cells };
            let checked = cells.check_width();
            let content = checked.and_then(|()| cells.row(&mut self.unnumbered));
            return Ok(Some(Entry { line, content }));
        }
        Ok(None)
    }
}

/// The text of one row.
struct Cells<'a> {
    file: &'a StockFile,
    line: u64,
    cells: Vec<&'a str>,
}

impl Cells<'_> {
    /// Refuses a row with a delimiter too many or too few, because its cells are in wrong columns.
    fn check_width(&self) -> Result<(), Problem> {
        let (found, columns) = (self.cells.len(), self.file.columns());
        let expected = columns.headers().len();
        // Editors drop the delimiter before the empty `counted` of an export.
        let is_count = |position| {
            self.position(Role::Quantity) == Some(position)
                && self.position(Role::Expected).is_some()
        };
        let may_lack =
            |position: usize| columns.headers()[position].is_empty() || is_count(position);
        let unnamed = columns
            .headers()
            .iter()
            .rev()
            .take_while(|header| header.is_empty());
        let mut beyond = self.cells.iter().skip(expected - unnamed.count());
        let fault = if found > expected || !(found..expected).all(may_lack) {
            format!("expected {expected} cells, found {found}")
        } else if let Some(cell) = beyond.find(|cell| !cell.is_empty()) {
            format!("{} is in a column without a header", shown(cell))
        } else {
            return Ok(());
        };
        let delimiter = char::from(self.file.header.delimiter).to_string();
        let cause = format!("{fault}; a cell that contains the delimiter needs quotes");
        Err(columns.problem(self.line, None, self.cells.join(&delimiter), cause))
    }

    fn row(&self, unnumbered: &mut Vec<String>) -> Result<Option<Row>, Problem> {
        let quantity = self.units(self.position(Role::Quantity));
        let expected = self.units(self.position(Role::Expected));
        if quantity == Ok(None) && expected == Ok(None) {
            return Ok(None);
        }
        let row = Row {
            line: self.line,
            // NOTE: this must come first, so that the warehouses of all rows are listed.
            warehouse_id: self.warehouse(unnumbered)?,
            sku: self.sku()?,
            variant_id: self.id(Role::VariantId)?,
            product_id: self.id(Role::ProductId)?,
            quantity: quantity?,
            expected: expected?,
            committed: self.committed()?,
        };
        if row.sku.is_none() && row.variant_id.is_none() {
            let position = self.position(Role::Sku).or(self.position(Role::VariantId));
            return Err(self.problem(position, "the row has a quantity, but no SKU or variant_id"));
        }
        Ok(Some(row))
    }

    fn warehouse(&self, unnumbered: &mut Vec<String>) -> Result<Id, Problem> {
        let position = self.position(Role::Warehouse);
        let text = self.text(position);
        let name = text.to_lowercase();
        if let Some(named) = self
            .file
            .warehouses
            .iter()
            .rfind(|named| named.name == name)
        {
            return Ok(named.id);
        }
        if position.is_some() && text.is_empty() {
            let cause = "no warehouse; fill it in, or give all such rows one, as in --warehouse 0";
            return Err(self.problem(position, cause));
        }
        if position.is_some() && whole_number(text) == Err(NumberError::Text) {
            if unnumbered.len() < MAX_UNNUMBERED && !unnumbered.iter().any(|known| known == text) {
                unnumbered.push(text.to_owned());
            }
            return Err(self.problem(position, "no number; give it one with --warehouse"));
        }
        Ok(self.id(Role::Warehouse)?.unwrap_or_default())
    }

    fn sku(&self) -> Result<Option<Sku>, Problem> {
        let position = self.position(Role::Sku);
        match sku_of(self.text(position)).map_err(|cause| self.problem(position, cause))? {
            "" => Ok(None),
            text => match Sku::new(text) {
                Ok(sku) => Ok(Some(sku)),
                Err(error) => Err(self.problem(position, error)),
            },
        }
    }

    fn id(&self, role: Role) -> Result<Option<Id>, Problem> {
        let position = self.position(role);
        if self.text(position).is_empty() {
            return Ok(None);
        }
        let id = Id::new(self.number(position)?);
        id.map(Some).map_err(|error| self.problem(position, error))
    }

    fn units(&self, position: Option<usize>) -> Result<Option<Quantity>, Problem> {
        let text = self.text(position);
        if NO_QUANTITY
            .iter()
            .any(|none| none.eq_ignore_ascii_case(text))
        {
            return Ok(None);
        }
        let units = Quantity::new(self.number(position)?);
        units
            .map(Some)
            .map_err(|error| self.problem(position, error))
    }

    fn committed(&self) -> Result<Option<(usize, Quantity)>, Problem> {
        for &position in self.file.columns().committed() {
            if let Some(units) = self.units(Some(position))?.filter(|units| units.get() > 0) {
                return Ok(Some((position, units)));
            }
        }
        Ok(None)
    }

    fn number(&self, position: Option<usize>) -> Result<u64, Problem> {
        whole_number(self.text(position)).map_err(|error| self.problem(position, error))
    }

    fn position(&self, role: Role) -> Option<usize> {
        self.file.columns().position(role)
    }

    fn text(&self, position: Option<usize>) -> &str {
        let cell = position.and_then(|position| self.cells.get(position));
        cell.copied().unwrap_or_default()
    }

    fn problem(&self, position: Option<usize>, cause: impl Display) -> Problem {
        let columns = self.file.columns();
        columns.problem(self.line, position, self.text(position), cause)
    }
}
