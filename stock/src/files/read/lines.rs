//! The lines of a file as text. A reader can look ahead, because only later lines show where a row
//! ends.

use std::collections::VecDeque;
use std::io::{self, BufRead as _, BufReader};

use super::source::{RereadableFile, Utf8Reader};
use crate::files::error::FileError;

/// Large enough for rows with long product descriptions.
pub(super) const MAX_ROW_BYTES: usize = 4 * 1024 * 1024;

/// DOS programs end a file with this character.
const DOS_END_OF_FILE: char = '\x1A';

const BYTE_ORDER_MARK: char = '\u{FEFF}';

/// Reads lines, and strips their line endings.
#[derive(Debug)]
pub(super) struct LineReader {
    text: BufReader<Utf8Reader>,
    /// The lookahead buffer, starting with the next line.
    ahead: VecDeque<String>,
    /// The number of the next line, counted from 1.
    number: u64,
    /// Whether the previous line ended with `\r`. If so, a following `\n` is part of that line
    /// ending.
    is_after_return: bool,
    /// The number of the line that follows the last line ending, once it has been read.
    pub(super) unterminated_line: Option<u64>,
}

impl LineReader {
    pub(super) fn new(source: &RereadableFile) -> io::Result<Self> {
        Ok(Self {
            text: BufReader::new(source.utf8_reader_from_start()?),
            ahead: VecDeque::new(),
            number: 1,
            is_after_return: false,
            unterminated_line: None,
        })
    }

    /// The number of the next line.
    pub(super) fn next_line_number(&self) -> u64 {
        self.number
    }

    /// Looks ahead by `distance` lines, where 0 is the next line. Returns `None` past the end of
    /// the file.
    pub(super) fn peek(&mut self, distance: usize) -> Result<Option<&str>, FileError> {
        while self.ahead.len() <= distance {
            let number = self.number + self.ahead.len() as u64;
            let Some(bytes) = self.read_line(number)? else {
                return Ok(None);
            };
            let line = String::from_utf8_lossy(&bytes);
            // Strip a byte order mark from every line, because concatenated files have one at the
            // start of each part.
            let line = line.trim_start_matches(BYTE_ORDER_MARK);
            self.ahead
                .push_back(line.trim_end_matches(DOS_END_OF_FILE).to_owned());
        }
        Ok(Some(&self.ahead[distance]))
    }

    /// Consumes lines that [`peek`](Self::peek) has returned.
    pub(super) fn advance(&mut self, lines: usize) {
        self.ahead.drain(..lines);
        self.number += lines as u64;
    }

    /// The next line without its end, which is `\n`, `\r\n` or `\r`.
    fn read_line(&mut self, number: u64) -> Result<Option<Vec<u8>>, FileError> {
        if self.is_after_return && self.text.fill_buf()?.first() == Some(&b'\n') {
            self.text.consume(1);
        }
        let mut line = Vec::new();
        loop {
            let buffer = self.text.fill_buf()?;
            if buffer.is_empty() {
                self.unterminated_line.get_or_insert(number);
                return Ok(Some(line).filter(|line| !line.is_empty()));
            }
            let end = buffer.iter().position(|byte| matches!(byte, b'\n' | b'\r'));
            let taken = end.map_or(buffer.len(), |end| end + 1);
            line.extend_from_slice(&buffer[..taken]);
            self.text.consume(taken);
            if line.len() > MAX_ROW_BYTES {
                return Err(FileError::LongRow {
                    line: number,
                    limit: MAX_ROW_BYTES,
                });
            }
            if end.is_some() {
                self.is_after_return = line.pop() == Some(b'\r');
                return Ok(Some(line));
            }
        }
    }
}
