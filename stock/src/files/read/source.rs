//! The bytes of a file, and their encoding.

use std::fs::File;
use std::io::{self, Read, Seek as _};
use std::path::Path;

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use encoding_rs_io::{DecodeReaderBytes, DecodeReaderBytesBuilder};

use crate::files::error::FileError;

/// How many bytes at the start of a file are examined to detect its encoding.
const ENCODING_SAMPLE_BYTES: u64 = 64 * 1024;

/// The first bytes of files that are mistaken for CSV.
const NON_CSV_SIGNATURES: [(&[u8], &str); 9] = [
    (b"PK\x03\x04", "a workbook or a ZIP archive"),
    (b"\xD0\xCF\x11\xE0", "an Excel workbook"),
    (b"<?xml", "an XML file or workbook"),
    (b"<html", "a web page or workbook"),
    (b"\x1F\x8B", "a file compressed with gzip"),
    (b"%PDF-", "a PDF document"),
    (b"SQLite format 3\0", "a SQLite database"),
    (b"\xFF\xFE\0\0", "text in UTF-32"),
    (b"\0\0\xFE\xFF", "text in UTF-32"),
];

/// A file that can be read several times, by one reader at a time.
#[derive(Debug)]
pub(crate) struct RereadableFile {
    file: File,
    length: u64,
    encoding: &'static Encoding,
}

/// The text of a file as UTF-8. If the file is in UTF-8, its bytes are passed on unchecked.
pub(super) type Utf8Reader = DecodeReaderBytes<File, Vec<u8>>;

impl RereadableFile {
    /// Opens a file. `named` is its encoding, unless it has a byte order mark.
    pub(crate) fn open(path: &Path, named: Option<&'static Encoding>) -> Result<Self, FileError> {
        let file = File::open(path)?;
        if file.metadata()?.is_file() {
            Self::new(file, named)
        } else {
            Self::copy_to_temp_file(file, named)
        }
    }

    /// Copies a stream into a temporary file, because a stream can be read only once.
    pub(crate) fn copy_to_temp_file(
        mut stream: impl Read,
        named: Option<&'static Encoding>,
    ) -> Result<Self, FileError> {
        let mut file = tempfile::tempfile().map_err(|error| {
            let cause = format!("cannot make a temporary copy of the input (set TMPDIR): {error}");
            io::Error::new(error.kind(), cause)
        })?;
        io::copy(&mut stream, &mut file)?;
        file.rewind()?;
        Self::new(file, named)
    }

    fn new(file: File, named: Option<&'static Encoding>) -> Result<Self, FileError> {
        let mut head = Vec::new();
        (&file).take(ENCODING_SAMPLE_BYTES).read_to_end(&mut head)?;
        Ok(Self {
            length: file.metadata()?.len(),
            encoding: detect_encoding(&head, named)?,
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

    pub(super) fn encoding(&self) -> &'static Encoding {
        self.encoding
    }

    /// Starts a reader at the first byte.
    pub(super) fn utf8_reader_from_start(&self) -> io::Result<Utf8Reader> {
        let mut file = self.file.try_clone()?;
        file.rewind()?;
        Ok(DecodeReaderBytesBuilder::new()
            .encoding(Some(self.encoding).filter(|encoding| *encoding != UTF_8))
            .utf8_passthru(true)
            .build(file))
    }
}

fn detect_encoding(
    head: &[u8],
    named: Option<&'static Encoding>,
) -> Result<&'static Encoding, FileError> {
    if let Some((_, kind)) = NON_CSV_SIGNATURES
        .iter()
        .find(|(start, _)| head.starts_with(start))
    {
        return Err(FileError::NotCsv(kind));
    }
    if let Some((encoding, _)) = Encoding::for_bom(head) {
        return Ok(encoding);
    }
    match named {
        // Reject a single-byte encoding for a file that is valid UTF-8. Such an encoding accepts
        // any bytes, and would turn `Ö` into `Ã–` without an error.
        Some(named) if named != UTF_8 && named.is_single_byte() && is_non_ascii_utf8(head) => {
            Err(FileError::IsUtf8(named.name()))
        }
        Some(named) => Ok(named),
        None => Ok(detect_utf16_without_bom(head).unwrap_or(UTF_8)),
    }
}

fn is_non_ascii_utf8(head: &[u8]) -> bool {
    match str::from_utf8(head) {
        Ok(text) => !text.is_ascii(),
        // Tolerate an incomplete last character, because `head` is only the start of the file.
        Err(error) => error.error_len().is_none() && !head[..error.valid_up_to()].is_ascii(),
    }
}

/// Recognises UTF-16 by its zero bytes: digits, delimiters and line ends all have one.
fn detect_utf16_without_bom(head: &[u8]) -> Option<&'static Encoding> {
    let zeros = |first| {
        head.iter()
            .skip(first)
            .step_by(2)
            .filter(|byte| **byte == 0)
    };
    let (even, odd) = (zeros(0).count(), zeros(1).count());
    if even.max(odd) <= head.len() / 8 + 4 * even.min(odd) {
        return None;
    }
    Some(if odd > even { UTF_16LE } else { UTF_16BE })
}
