//! What typists, spreadsheets and wrong encodings make of a SKU.

use encoding_rs::{Encoding, MACINTOSH, WINDOWS_1250, WINDOWS_1251, WINDOWS_1252};
use unicode_normalization::UnicodeNormalization as _;

use crate::files::read::escape::INVISIBLE;
use crate::files::read::number::{KEPT_DIGITS, is_digits};

/// Encodings in which programs open UTF-8 by mistake.
const MISTAKEN: [&Encoding; 4] = [WINDOWS_1252, WINDOWS_1250, WINDOWS_1251, MACINTOSH];

const DASHES: [char; 5] = ['\u{2010}', '\u{2012}', '–', '—', '−'];

/// Marks that cling to a SKU when it is copied from a sentence or a list. `+` is none of them,
/// because `S21+` is another article than `S21`.
const PUNCTUATION: [char; 10] = ['.', ',', ';', ':', '!', '*', '-', '_', '"', '\''];

/// How the months begin in English, and in German.
const MONTHS: [&[&str]; 12] = [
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

/// Two numbers of a date, the smaller one first: countries disagree on their order.
pub(super) type Date = [u64; 2];

/// What a new SKU may look like.
pub(super) enum Form {
    /// Its [`folded`] text.
    Text(String),
    /// Its [`form_of_date`].
    Date(Date),
}

/// The forms of the new SKUs that may be this one.
pub(super) fn damaged_forms(known: &str) -> Vec<Form> {
    let text = folded(known);
    let mut texts = Vec::new();
    // Add `12345` for the SKU `12.345`, because a spreadsheet may read the point or the comma as a
    // thousands separator.
    if let Some((whole, group)) = known.split_once(['.', ','])
        && is_digits(whole)
        && is_digits(group)
        && group.len() == 3
    {
        texts.push(folded(&format!("{whole}{group}")));
    }
    if is_digits(&text) && text.len() > KEPT_DIGITS {
        let digits = text.len();
        texts.push(format!("{:0<digits$}", &text[..KEPT_DIGITS]));
    }
    // Saving a file in an encoding that lacks a character replaces the character with a
    // placeholder. Add these spellings of the SKU too, such as `K?SE` for `KÄSE`.
    if !known.is_ascii() {
        for mark in ["?", "\u{FFFD}"] {
            let is_lost = |character: char| !character.is_ascii();
            texts.push(folded(&known.replace(is_lost, mark)));
        }
    }
    texts.push(text);
    let date = match parts_of_date(known).as_deref() {
        Some([first, second]) => Some(Form::Date(date(first.number, second.number))),
        _ => None,
    };
    texts.into_iter().map(Form::Text).chain(date).collect()
}

/// The same text for SKUs that differ only in case, encoding, invisible characters, punctuation
/// at their ends, or the spelling of a number.
pub(super) fn folded(sku: &str) -> String {
    let text = if sku.is_ascii() {
        sku.to_ascii_lowercase()
    } else {
        let repaired = decoded_again(sku);
        let normal: String = repaired.as_deref().unwrap_or(sku).nfkc().collect();
        let visible = normal.replace(INVISIBLE, "");
        visible.replace(DASHES, "-").to_lowercase()
    };
    let text = as_number(&text).unwrap_or_else(|| text.trim_matches(PUNCTUATION).to_owned());
    text.trim_start_matches('0').to_owned()
}

/// The date in a text like `01-Feb`, `2026-02-01` or `1.2.2026`, which a spreadsheet makes of `1-2`
/// or `FEB1`.
pub(super) fn form_of_date(sku: &str) -> Option<Date> {
    match parts_of_date(sku)?[..] {
        [first, second] if first.is_month || second.is_month => {
            Some(date(first.number, second.number))
        }
        [year, first, second] if year.number > 1900 => Some(date(first.number, second.number)),
        [first, second, _] => Some(date(first.number, second.number)),
        _ => None,
    }
}

/// Makes `KÄSE` of `KÃ„SE`.
fn decoded_again(text: &str) -> Option<String> {
    MISTAKEN.iter().find_map(|encoding| {
        let (bytes, _, is_lossy) = encoding.encode(text);
        let decoded = str::from_utf8(&bytes).ok().filter(|_| !is_lossy)?;
        Some(decoded.to_owned())
    })
}

/// The plain spelling of a number like `+90,750` or `12e3`. Plain digits stay as they are, however
/// many.
fn as_number(text: &str) -> Option<String> {
    let is_part = |byte: u8| byte.is_ascii_digit() || b"+-.,e".contains(&byte);
    if is_digits(text) || !text.bytes().all(is_part) {
        return None;
    }
    let number: f64 = text.replace(',', ".").parse().ok()?;
    number.is_normal().then(|| number.to_string())
}

#[derive(Clone, Copy)]
struct Part {
    number: u64,
    /// Whether it was the name of a month.
    is_month: bool,
}

/// The numbers and months of a short text that has nothing else.
fn parts_of_date(text: &str) -> Option<Vec<Part>> {
    if text.len() > "September 30, 2026".len() {
        return None;
    }
    let text = text.to_lowercase();
    let mut parts = Vec::new();
    for piece in text.split(['-', '/', '.', ',', ' ']) {
        let (name, digits) = piece.split_at(piece.find(char::is_numeric).unwrap_or(piece.len()));
        if !name.is_empty() {
            let is_it = |starts: &&[&str]| starts.iter().any(|start| name.starts_with(start));
            parts.push(Part {
                number: MONTHS.iter().position(is_it)? as u64 + 1,
                is_month: true,
            });
        }
        if !digits.is_empty() {
            parts.push(Part {
                number: digits.parse().ok().filter(|number| *number < 2_100)?,
                is_month: false,
            });
        }
    }
    let has_month = parts.iter().any(|part| (1..=12).contains(&part.number));
    has_month.then_some(parts)
}

/// A spreadsheet shows `1-2026` as `Jan-26`.
fn date(first: u64, second: u64) -> Date {
    let short = |number: u64| if number > 1900 { number % 100 } else { number };
    let mut date = [short(first), short(second)];
    date.sort_unstable();
    date
}
