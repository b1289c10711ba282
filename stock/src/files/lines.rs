//! Prepares text for the CSV parser, one line at a time.
//!
//! The parser accepts anything: it reads a padded quote as text, and an unclosed quote takes all
//! further rows with it. So this reader removes padding around quotes, and refuses broken quotes and
//! broken characters. It also ends every line with `\n`, the only line end that the parser counts.

use std::io::{self, BufRead as _, BufReader, Cursor, Read};

use encoding_rs::{Encoding, UTF_8};

use super::error::FileError;
use super::source::{Source, Text};

/// The longest row, in bytes. It leaves room for long descriptions of products.
const MAX_ROW: usize = 4 * 1024 * 1024;

/// DOS programs end a file with this character.
const END_OF_FILE: char = '\x1A';

const BYTE_ORDER_MARK: char = '\u{FEFF}';

/// The lines of a file, as well-formed CSV in UTF-8.
#[derive(Debug)]
pub(super) struct Lines {
    text: BufReader<Text>,
    encoding: &'static Encoding,
    delimiter: char,
    place: Place,
    /// The number of the present line.
    line: u64,
    /// The line in which the present row begins.
    row_line: u64,
    row_length: usize,
    /// The line of the last opening quote.
    quote_line: u64,
    /// Whether the last line ended with `\r`, to which a following `\n` belongs.
    is_after_return: bool,
    prepared: Cursor<String>,
}

/// Where the next character is, within its cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    Start,
    Unquoted,
    Quoted,
    /// After a quote in a quoted cell: the closing one, or the first of two.
    AfterQuote,
    /// In the padding after the closing quote.
    Closed,
}

impl Lines {
    pub(super) fn new(source: &Source, delimiter: u8) -> io::Result<Self> {
        Ok(Self {
            text: BufReader::new(source.text()?),
            encoding: source.encoding(),
            delimiter: delimiter.into(),
            place: Place::Start,
            line: 0,
            row_line: 0,
            row_length: 0,
            quote_line: 0,
            is_after_return: false,
            prepared: Cursor::default(),
        })
    }

    /// The line in which the last row began. The parser takes no line beyond the row that it returns.
    pub(super) fn row_line(&self) -> u64 {
        self.row_line
    }

    /// The next line with its `\n`. Empty at the end of the file.
    fn prepare(&mut self) -> Result<String, FileError> {
        self.line += 1;
        let begins_row = self.place != Place::Quoted;
        if begins_row {
            self.row_line = self.line;
            self.row_length = 0;
        }
        let Some(bytes) = self.read_line()? else {
            if begins_row {
                return Ok(String::new());
            }
            let line = self.quote_line;
            return Err(FileError::OpenQuote { line });
        };
        // Files that were joined have a mark at each joint.
        let line = self.decoded(&bytes)?.trim_start_matches(BYTE_ORDER_MARK);
        let mut prepared = String::with_capacity(line.len() + 1);
        for character in line.trim_end_matches(END_OF_FILE).chars().chain(['\n']) {
            self.place = self.place_after(character)?;
            let is_padding = matches!(self.place, Place::Start | Place::Closed);
            if !is_padding || self.ends_cell(character) {
                prepared.push(character);
            }
        }
        Ok(prepared)
    }

    /// The next line without its end, which is `\n`, `\r\n` or `\r`.
    fn read_line(&mut self) -> Result<Option<Vec<u8>>, FileError> {
        if self.is_after_return && self.text.fill_buf()?.first() == Some(&b'\n') {
            self.text.consume(1);
        }
        let mut line = Vec::new();
        loop {
            let buffer = self.text.fill_buf()?;
            if buffer.is_empty() {
                return Ok(Some(line).filter(|line| !line.is_empty()));
            }
            let end = buffer.iter().position(|byte| matches!(byte, b'\n' | b'\r'));
            let taken = end.map_or(buffer.len(), |end| end + 1);
            line.extend_from_slice(&buffer[..taken]);
            self.text.consume(taken);
            self.row_length += taken;
            if self.row_length > MAX_ROW {
                let (line, limit) = (self.row_line, MAX_ROW);
                return Err(FileError::LongRow { line, limit });
            }
            if end.is_some() {
                self.is_after_return = line.pop() == Some(b'\r');
                return Ok(Some(line));
            }
        }
    }

    fn decoded<'a>(&self, bytes: &'a [u8]) -> Result<&'a str, FileError> {
        // A decoder has put U+FFFD in the place of bytes that it could not read.
        let is_whole =
            |text: &&str| self.encoding == UTF_8 || !text.contains(char::REPLACEMENT_CHARACTER);
        let text = str::from_utf8(bytes).ok().filter(is_whole);
        text.ok_or(FileError::Encoding {
            line: self.line,
            encoding: self.encoding.name(),
        })
    }

    fn ends_cell(&self, character: char) -> bool {
        character == self.delimiter || character == '\n'
    }

    fn place_after(&mut self, character: char) -> Result<Place, FileError> {
        Ok(match (self.place, character) {
            (Place::Quoted, '"') => Place::AfterQuote,
            (Place::Quoted, _) | (Place::AfterQuote, '"') => Place::Quoted,
            _ if self.ends_cell(character) => Place::Start,
            (Place::Start, '"') => {
                self.quote_line = self.line;
                Place::Quoted
            }
            (Place::Start, _) if character.is_whitespace() => Place::Start,
            (Place::Start | Place::Unquoted, _) => Place::Unquoted,
            (Place::AfterQuote | Place::Closed, _) if character.is_whitespace() => Place::Closed,
            (Place::AfterQuote | Place::Closed, _) => {
                let (line, opened) = (self.line, self.quote_line);
                return Err(FileError::TextAfterQuote { line, opened });
            }
        })
    }
}

impl Read for Lines {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.prepared.fill_buf()?.is_empty() {
            self.prepared = Cursor::new(self.prepare().map_err(io::Error::other)?);
        }
        self.prepared.read(buffer)
    }
}
