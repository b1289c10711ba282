//! The bytes of a file, and their encoding.

use std::fs::File;
use std::io::{self, Read, Seek as _};
use std::path::Path;

use encoding_rs::Encoding;
use encoding_rs_io::{DecodeReaderBytes, DecodeReaderBytesBuilder};

use crate::files::error::FileError;

/// What to do about text with U+FFFD, which the decoder puts in place of bytes that it cannot read.
pub(super) const ENCODING_ADVICE: &str = "save the file as CSV in UTF-8, or name its encoding, \
    such as --encoding windows-1252";

/// Whether the wrong encoding has left no letter of a cell, so that it cannot even be compared.
pub(super) fn is_illegible(cell: &str) -> bool {
    cell.contains(char::REPLACEMENT_CHARACTER) && !cell.contains(char::is_alphabetic)
}

/// The first bytes of files that are mistaken for CSV.
const NON_CSV_SIGNATURES: [(&[u8], &str); 7] = [
    (b"PK\x03\x04", "a workbook or a ZIP archive"),
    (b"\xD0\xCF\x11\xE0", "an Excel workbook"),
    (b"<?xml", "an XML file or workbook"),
    (b"<html", "a web page or workbook"),
    (b"\x1F\x8B", "a file compressed with gzip"),
    (b"%PDF-", "a PDF document"),
    (b"SQLite format 3\0", "a SQLite database"),
];

/// A file that can be read several times, by one reader at a time.
#[derive(Debug)]
pub(crate) struct RereadableFile {
    file: File,
    length: u64,
    encoding: &'static Encoding,
}

/// The text of a file as UTF-8.
pub(super) type Utf8Reader = DecodeReaderBytes<File, Vec<u8>>;

impl RereadableFile {
    /// Opens a file. A byte order mark overrides the `encoding`.
    pub(crate) fn open(path: &Path, encoding: &'static Encoding) -> Result<Self, FileError> {
        let file = File::open(path)?;
        if file.metadata()?.is_file() {
            Self::new(file, encoding)
        } else {
            Self::copy_to_temp_file(file, encoding)
        }
    }

    /// Copies a stream into a temporary file, because a stream can be read only once.
    pub(crate) fn copy_to_temp_file(
        mut stream: impl Read,
        encoding: &'static Encoding,
    ) -> Result<Self, FileError> {
        let mut file = tempfile::tempfile().map_err(|error| {
            let cause = format!("cannot make a temporary copy of the input (set TMPDIR): {error}");
            io::Error::new(error.kind(), cause)
        })?;
        io::copy(&mut stream, &mut file)?;
        file.rewind()?;
        Self::new(file, encoding)
    }

    fn new(file: File, encoding: &'static Encoding) -> Result<Self, FileError> {
        let mut head = Vec::new();
        (&file).take(16).read_to_end(&mut head)?;
        let mut signatures = NON_CSV_SIGNATURES.iter();
        if let Some((_, kind)) = signatures.find(|(start, _)| head.starts_with(start)) {
            return Err(FileError::NotCsv(kind));
        }
        Ok(Self {
            length: file.metadata()?.len(),
            encoding,
            file,
        })
    }

    /// The size in bytes.
    pub(crate) fn length(&self) -> u64 {
        self.length
    }

    /// How many bytes the current reader has consumed.
    pub(crate) fn position(&self) -> u64 {
        (&self.file).stream_position().unwrap_or_default()
    }

    /// Starts a reader at the first byte.
    pub(super) fn utf8_reader_from_start(&self) -> io::Result<Utf8Reader> {
        let mut file = self.file.try_clone()?;
        file.rewind()?;
        Ok(DecodeReaderBytesBuilder::new()
            .encoding(Some(self.encoding))
            .bom_override(true)
            .build(file))
    }
}
