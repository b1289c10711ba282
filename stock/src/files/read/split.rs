//! Splits lines into cells, in each of the quoting styles that programs use.
//!
//! CSV libraries support only one style and accept any input, so an unclosed quote would swallow
//! all the remaining rows.

/// How a program writes quotes. Spaces around a quoted cell are padding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum QuoteStyle {
    /// RFC 4180: a quote inside a quoted cell is written twice.
    Csv,
    /// A quote inside a cell may also be escaped with a backslash, as PHP and MySQL do.
    Backslash,
    /// A quote inside a cell is not escaped. Only a quote before a delimiter or at the end of a
    /// line closes the cell.
    Undoubled,
    /// A cell is plain text unless it is quoted properly within its line.
    Mixed,
    /// Every cell is plain text.
    Text,
}

/// Why a line does not end its row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SplitError {
    /// A quoted cell goes on in the next line.
    Open,
    /// Text follows a closing quote.
    Broken,
}

/// Collects the cells of one row.
#[derive(Debug)]
pub(super) struct RowSplitter {
    delimiter: char,
    style: QuoteStyle,
    /// The cells so far, including any padding inside their quotes.
    pub(super) cells: Vec<String>,
    /// The start of a quoted cell that earlier lines have left open.
    open: Option<String>,
}

impl RowSplitter {
    pub(super) fn new(delimiter: char, style: QuoteStyle) -> Self {
        Self {
            delimiter,
            style,
            cells: Vec::new(),
            open: None,
        }
    }

    /// Adds the cells of a line. This never fails with [`QuoteStyle::Mixed`] and
    /// [`QuoteStyle::Text`].
    pub(super) fn add_line(&mut self, line: &str) -> Result<(), SplitError> {
        let mut rest = self.take_cell(line)?;
        while let Some(next) = rest.strip_prefix(self.delimiter) {
            rest = self.take_cell(next)?;
        }
        Ok(())
    }

    /// Consumes the first cell of `text`. Returns the rest, which is either empty or starts with
    /// the delimiter.
    fn take_cell<'a>(&mut self, text: &'a str) -> Result<&'a str, SplitError> {
        let inside = match (&self.open, self.unpadded(text).strip_prefix('"')) {
            (Some(_), _) => text,
            (None, Some(inside)) if self.style != QuoteStyle::Text => inside,
            (None, _) => return Ok(self.take_plain_cell(text)),
        };
        let start = self.open.take().unwrap_or_default();
        let joined = |more: &str| start + more.replace("\"\"", "\"").as_str();
        match self.find_closing_quote(inside) {
            Ok(quote) => {
                self.cells.push(joined(&inside[..quote]));
                Ok(self.unpadded(&inside[quote + 1..]))
            }
            Err(_) if self.style == QuoteStyle::Mixed => Ok(self.take_plain_cell(text)),
            Err(stop) => {
                self.open = Some(joined(inside) + "\n");
                Err(stop)
            }
        }
    }

    fn take_plain_cell<'a>(&mut self, text: &'a str) -> &'a str {
        let (cell, rest) = text.split_at(text.find(self.delimiter).unwrap_or(text.len()));
        self.cells.push(cell.to_owned());
        rest
    }

    /// The position of the quote that closes a cell, in the text after the opening one.
    fn find_closing_quote(&self, inside: &str) -> Result<usize, SplitError> {
        let mut bytes = inside.bytes().enumerate().peekable();
        while let Some((position, byte)) = bytes.next() {
            if byte == b'\\' && self.style == QuoteStyle::Backslash {
                bytes.next();
            }
            if byte != b'"' {
                continue;
            }
            let rest = self.unpadded(&inside[position + 1..]);
            if rest.is_empty() || rest.starts_with(self.delimiter) {
                return Ok(position);
            }
            let is_doubled = |(_, next): &(usize, u8)| *next == b'"';
            if self.style != QuoteStyle::Undoubled && bytes.next_if(is_doubled).is_none() {
                return Err(SplitError::Broken);
            }
        }
        Err(SplitError::Open)
    }

    fn unpadded<'a>(&self, text: &'a str) -> &'a str {
        text.trim_start_matches(|first: char| first.is_whitespace() && first != self.delimiter)
    }
}
