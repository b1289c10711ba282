//! The ways in which a typo, a spreadsheet or the wrong encoding can change a SKU.

use encoding_rs::{Encoding, MACINTOSH, WINDOWS_1250, WINDOWS_1251, WINDOWS_1252};
use unicode_normalization::UnicodeNormalization as _;

use crate::files::read::number::{MAX_SPREADSHEET_DIGITS, is_digits};
use crate::files::read::sku_cell::INVISIBLE_CHARS;

/// Encodings that programs wrongly assume when they open a UTF-8 file.
const MISTAKEN_ENCODINGS: [&Encoding; 4] = [WINDOWS_1252, WINDOWS_1250, WINDOWS_1251, MACINTOSH];

const DASHES: [char; 5] = ['\u{2010}', '\u{2012}', '–', '—', '−'];

/// Punctuation that gets copied along with a SKU from a sentence or a list. `+` is not included,
/// because `S21+` and `S21` are different items.
const STRAY_PUNCTUATION: [char; 10] = ['.', ',', ';', ':', '!', '*', '-', '_', '"', '\''];

/// The first letters of each month's name in English and German.
const MONTH_PREFIXES: [&[&str]; 12] = [
    &["jan"],
    &["feb"],
    &["mar", "mär", "mrz"],
    &["apr"],
    &["may", "mai"],
    &["jun"],
    &["jul"],
    &["aug"],
    &["sep"],
    &["oct", "okt"],
    &["nov"],
    &["dec", "dez"],
];

/// Two numbers from a date, such as day and month. They are sorted, because countries write them in
/// different orders.
pub(super) type DateKey = [u64; 2];

/// A key under which similar SKUs compare equal.
pub(super) enum SkuComparisonKey {
    /// Its [`normalized`] text.
    Text(String),
    /// Its [`parse_date_key`].
    Date(DateKey),
}

/// Returns the forms that a mistyped or mangled copy of this SKU could have.
pub(super) fn damaged_forms(known: &str) -> Vec<SkuComparisonKey> {
    let text = normalized(known);
    let mut texts = Vec::new();
    // Add `12345` for the SKU `12.345`, because a spreadsheet may read the point or the comma as a
    // thousands separator.
    if let Some((whole, group)) = known.split_once(['.', ','])
        && is_digits(whole)
        && is_digits(group)
        && group.len() == 3
    {
        texts.push(normalized(&format!("{whole}{group}")));
    }
    if is_digits(&text) && text.len() > MAX_SPREADSHEET_DIGITS {
        let digits = text.len();
        texts.push(format!("{:0<digits$}", &text[..MAX_SPREADSHEET_DIGITS]));
    }
    // Add `4006380000000` for a barcode that was saved as `4.00638E+12`, and then as a number.
    if let Ok(number @ 1e11..) = text.parse::<f64>()
        && let Ok(rounded) = format!("{number:.5e}").parse::<f64>()
    {
        texts.push(rounded.to_string());
    }
    // Saving a file in an encoding that lacks a character replaces the character with a
    // placeholder. Add these spellings of the SKU too, such as `K?SE` for `KÄSE`.
    if !known.is_ascii() {
        for mark in ["?", "\u{FFFD}"] {
            let is_lost = |character: char| !character.is_ascii();
            texts.push(normalized(&known.replace(is_lost, mark)));
        }
    }
    texts.push(text);
    let date = match date_parts(known).as_deref() {
        Some([first, second]) => Some(SkuComparisonKey::Date(date_key(
            first.number,
            second.number,
        ))),
        _ => None,
    };
    texts
        .into_iter()
        .map(SkuComparisonKey::Text)
        .chain(date)
        .collect()
}

/// Normalizes a SKU, so that SKUs compare equal if they differ only in case, encoding, invisible
/// characters, punctuation at their ends, or the spelling of a number.
pub(super) fn normalized(sku: &str) -> String {
    let text = if sku.is_ascii() {
        sku.to_ascii_lowercase()
    } else {
        let repaired = repair_encoding(sku);
        let normal: String = repaired.as_deref().unwrap_or(sku).nfkc().collect();
        let visible = normal.replace(INVISIBLE_CHARS, "");
        visible.replace(DASHES, "-").to_lowercase()
    };
    let text = normalize_formatted_number(&text)
        .unwrap_or_else(|| text.trim_matches(STRAY_PUNCTUATION).to_owned());
    text.trim_start_matches('0').to_owned()
}

/// Extracts the date from text like `01-Feb`, `2026-02-01` or `1.2.2026`. Spreadsheets turn SKUs
/// such as `1-2` or `FEB1` into these dates.
pub(super) fn parse_date_key(sku: &str) -> Option<DateKey> {
    match date_parts(sku)?[..] {
        [first, second] if first.is_month || second.is_month => {
            Some(date_key(first.number, second.number))
        }
        [year, first, second] if year.number > 1900 => Some(date_key(first.number, second.number)),
        [first, second, _] => Some(date_key(first.number, second.number)),
        _ => None,
    }
}

/// Repairs UTF-8 that was decoded with the wrong encoding, turning `KÃ„SE` back into `KÄSE`.
fn repair_encoding(text: &str) -> Option<String> {
    MISTAKEN_ENCODINGS.iter().find_map(|encoding| {
        let (bytes, _, is_lossy) = encoding.encode(text);
        let decoded = str::from_utf8(&bytes).ok().filter(|_| !is_lossy)?;
        Some(decoded.to_owned())
    })
}

/// Rewrites a number like `+90,750` or `12e3` in plain notation. Returns `None` for plain digits,
/// which stay unchanged however long they are.
fn normalize_formatted_number(text: &str) -> Option<String> {
    let is_part = |byte: u8| byte.is_ascii_digit() || b"+-.,e".contains(&byte);
    if is_digits(text) || !text.bytes().all(is_part) {
        return None;
    }
    let number: f64 = text.replace(',', ".").parse().ok()?;
    number.is_normal().then(|| number.to_string())
}

#[derive(Clone, Copy)]
struct DatePart {
    number: u64,
    /// Whether this part was written as a month name.
    is_month: bool,
}

/// Splits a short text into numbers and month names. Returns `None` if it contains anything else.
fn date_parts(text: &str) -> Option<Vec<DatePart>> {
    if text.len() > "September 30, 2026".len() {
        return None;
    }
    let text = text.to_lowercase();
    let mut parts = Vec::new();
    for piece in text.split(['-', '/', '.', ',', ' ']) {
        let (name, digits) = piece.split_at(piece.find(char::is_numeric).unwrap_or(piece.len()));
        if !name.is_empty() {
            let is_this_month =
                |starts: &&[&str]| starts.iter().any(|start| name.starts_with(start));
            parts.push(DatePart {
                number: MONTH_PREFIXES.iter().position(is_this_month)? as u64 + 1,
                is_month: true,
            });
        }
        if !digits.is_empty() {
            parts.push(DatePart {
                number: digits.parse().ok().filter(|number| *number < 2_100)?,
                is_month: false,
            });
        }
    }
    let has_month = parts.iter().any(|part| (1..=12).contains(&part.number));
    has_month.then_some(parts)
}

/// Shortens years to two digits, because a spreadsheet shows `1-2026` as `Jan-26`.
fn date_key(first: u64, second: u64) -> DateKey {
    let short = |number: u64| if number > 1900 { number % 100 } else { number };
    let mut date = [short(first), short(second)];
    date.sort_unstable();
    date
}
