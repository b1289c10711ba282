//! Parses whole numbers in any regional spreadsheet format, and rejects ambiguous ones rather than
//! guessing. Also recognises the words that shops write in a quantity column.

use clap::ValueEnum;

/// The character before the decimals of a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Decimal {
    Point,
    Comma,
}

/// Characters that only ever separate thousands: four kinds of spaces, and the Swiss apostrophe.
const THOUSANDS_SEPARATORS: [char; 6] = [' ', '\u{A0}', '\u{202F}', '\u{2009}', '\'', '’'];

/// Characters that separate thousands in some countries, and decimals in others.
const DECIMAL_MARKS: [char; 2] = ['.', ','];

/// Spreadsheets keep this many significant digits of a number, and replace the rest with zeros.
pub(crate) const MAX_SPREADSHEET_DIGITS: usize = 15;

/// What Shopify writes for a location that does not carry an item.
pub(super) const NOT_STOCKED: &str = "not stocked";

/// What Shopify, WooCommerce, Wix and Squarespace write where a row has no stock of its own.
pub(super) const NO_QUANTITY_WORDS: [&str; 6] = [
    "",
    NOT_STOCKED,
    "parent",
    "instock",
    "in stock",
    "unlimited",
];

/// What Wix writes for 0.
pub(super) const SOLD_OUT_WORDS: [&str; 2] = ["outofstock", "out of stock"];

/// Why a cell cannot be parsed as a whole number.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum NumberError {
    #[error("not a number; expected digits, such as 1200")]
    Text,
    #[error("a negative number; expected 0 or more")]
    Negative,
    #[error("not a whole number")]
    Fraction,
    #[error(
        "the separator could mean thousands or decimals; name the file's decimal mark with \
         --decimal point or --decimal comma"
    )]
    Ambiguous,
    #[error("the number's decimal mark does not match --decimal")]
    OtherMark,
    #[error(
        "the last digits are missing, so a spreadsheet may have rounded this number; format the \
         column as plain numbers or text, and check it"
    )]
    Rounded,
    #[error("the number is too large")]
    TooLarge,
}

/// Reads `1200`, `1 200`, `1200.0`, `1200,00`, `1,200.00`, `1.200,00` and `1.200E+03`. `1,200`
/// needs the decimal mark.
pub(super) fn parse_whole_number(cell: &str, decimal: Option<Decimal>) -> Result<u64, NumberError> {
    if is_digits(cell) {
        return cell.parse().map_err(|_| NumberError::TooLarge);
    }
    if decimal.is_some_and(|named| infer_decimal_mark(cell).is_some_and(|mark| mark != named)) {
        return Err(NumberError::OtherMark);
    }
    let SignedText {
        magnitude,
        is_negative,
    } = SignedText::of(cell);
    match parse_unsigned(magnitude, decimal) {
        number @ (Ok(0) | Err(NumberError::Text)) => number,
        _ if is_negative => Err(NumberError::Negative),
        number => number,
    }
}

/// Reads a whole number that is written as a negative one, such as `-2` or `(2)`.
pub(super) fn parse_negative_number(cell: &str, decimal: Option<Decimal>) -> Option<i64> {
    let magnitude = parse_unsigned(SignedText::of(cell).magnitude, decimal).ok()?;
    0_i64.checked_sub_unsigned(magnitude)
}

/// Infers the decimal mark from a cell that is a valid number with only one of the two marks.
pub(super) fn infer_decimal_mark(cell: &str) -> Option<Decimal> {
    let magnitude = SignedText::of(cell).magnitude;
    let last = magnitude
        .chars()
        .rfind(|character| DECIMAL_MARKS.contains(character))?;
    if let Err(NumberError::Text | NumberError::Ambiguous) = parse_unsigned(magnitude, None) {
        return None;
    }
    let separates_thousands = magnitude.matches(last).count() > 1;
    Some(match (last, separates_thousands) {
        ('.', false) | (',', true) => Decimal::Point,
        _ => Decimal::Comma,
    })
}

/// Whether this is a number like `1.23457E+17`.
pub(super) fn is_scientific(text: &str) -> bool {
    ScientificNumber::of(text).is_some_and(|number| !number.is_below_one)
}

/// Whether this is a number like `+12`, which looks like a change and not like a count.
pub(super) fn has_plus_sign(cell: &str) -> bool {
    strip_spreadsheet_text_escape(cell).starts_with('+')
}

fn strip_spreadsheet_text_escape(cell: &str) -> &str {
    let text = formula_text(cell).or_else(|| cell.strip_prefix('\''));
    text.unwrap_or(cell)
}

pub(crate) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Extracts the text from a formula like `="007"`, which programs write to stop a spreadsheet from
/// treating it as a number.
pub(super) fn formula_text(cell: &str) -> Option<&str> {
    cell.strip_circumfix("=\"", '"')
}

/// Whether this text could appear in a quantity column, even if it is not a valid quantity.
pub(super) fn may_be_units(text: &str) -> bool {
    is_one_of(text, &NO_QUANTITY_WORDS) || is_one_of(text, &SOLD_OUT_WORDS) || is_number(text)
}

/// Whether a cell is a number, even if it is not a valid quantity.
pub(super) fn is_number(text: &str) -> bool {
    parse_whole_number(text, None) != Err(NumberError::Text)
}

/// Finds `12` in `12`, `12 pcs`, `12pcs` and `12 of 20`, but not in `12 Dec 2026`.
pub(super) fn leading_units(cell: &str) -> Option<&str> {
    let count = cell.split(" of ").next().unwrap_or_default();
    let count = count.trim_end_matches(char::is_alphabetic).trim_end();
    is_number(count).then_some(count)
}

/// Whether a cell has a number other than 0, or a mark such as `yes`.
pub(super) fn is_nonzero_or_yes(cell: &str) -> bool {
    let is_nonzero = |units: &str| units.contains(|digit| ('1'..='9').contains(&digit));
    leading_units(cell).is_some_and(is_nonzero) || is_one_of(cell, &["yes", "y", "x", "true"])
}

pub(super) fn is_one_of(text: &str, words: &[&str]) -> bool {
    words.iter().any(|word| word.eq_ignore_ascii_case(text))
}

/// A cell split into its sign and magnitude, with any text escape removed.
struct SignedText<'a> {
    magnitude: &'a str,
    is_negative: bool,
}

impl<'a> SignedText<'a> {
    /// Accountants write `(2)` and `2-` for `-2`.
    fn of(cell: &'a str) -> Self {
        let text = strip_spreadsheet_text_escape(cell);
        let negative = text.strip_prefix(['-', '−', '–']);
        let negative = negative.or_else(|| text.strip_suffix('-'));
        let negative = negative.or_else(|| text.strip_circumfix('(', ')'));
        Self {
            magnitude: negative.or(text.strip_prefix('+')).unwrap_or(text),
            is_negative: negative.is_some(),
        }
    }
}

/// The parts of `1.25E+02`.
struct ScientificNumber<'a> {
    first: &'a str,
    decimals: &'a str,
    power: usize,
    /// Whether the exponent has a minus.
    is_below_one: bool,
}

impl<'a> ScientificNumber<'a> {
    fn of(text: &'a str) -> Option<Self> {
        let (digits, exponent) = text.split_once(['E', 'e'])?;
        let power = exponent.strip_prefix(['+', '-'])?;
        let (first, decimals) = digits.split_once(DECIMAL_MARKS).unwrap_or((digits, ""));
        let has_digits = is_digits(first) && (digits == first || is_digits(decimals));
        (has_digits && first.len() == 1 && is_digits(power)).then(|| Self {
            first,
            decimals,
            power: power.parse().unwrap_or(usize::MAX),
            is_below_one: exponent.starts_with('-'),
        })
    }

    fn value(&self) -> Result<u64, NumberError> {
        if self.is_below_one {
            let is_zero = is_zeros(self.first) && is_zeros(self.decimals);
            return is_zero.then_some(0).ok_or(NumberError::Fraction);
        }
        // `1.2E+03` does not show its last digits.
        let parts = self.decimals.split_at_checked(self.power);
        let (whole, rest) = parts.ok_or(NumberError::Rounded)?;
        parse_if_whole(&format!("{}{whole}", self.first), rest)
    }
}

fn parse_unsigned(text: &str, decimal: Option<Decimal>) -> Result<u64, NumberError> {
    if let Some(number) = ScientificNumber::of(text) {
        return number.value();
    }
    let (whole, decimals) = split_decimals(text, decimal)?;
    let digits = strip_thousands_separators(whole).filter(|_| is_digits(decimals));
    parse_if_whole(&digits.ok_or(NumberError::Text)?, decimals)
}

fn parse_if_whole(digits: &str, decimals: &str) -> Result<u64, NumberError> {
    if !is_zeros(decimals) {
        return Err(NumberError::Fraction);
    }
    digits.parse().map_err(|_| NumberError::TooLarge)
}

fn is_zeros(digits: &str) -> bool {
    digits.bytes().all(|digit| digit == b'0')
}

/// Splits at the last point or comma, unless that character separates thousands.
fn split_decimals(text: &str, decimal: Option<Decimal>) -> Result<(&str, &str), NumberError> {
    let Some(position) = text.rfind(DECIMAL_MARKS) else {
        return Ok((text, "0"));
    };
    let (whole, decimals) = (&text[..position], &text[position + 1..]);
    let mark = &text[position..=position];
    if whole.contains(mark) {
        return Ok((text, "0"));
    }
    if !is_leading_digit_group(whole) || !is_digit_group(decimals) {
        return Ok((whole, decimals));
    }
    match (decimal, mark) {
        (None, _) => Err(NumberError::Ambiguous),
        (Some(Decimal::Point), ".") | (Some(Decimal::Comma), ",") => Ok((whole, decimals)),
        (Some(_), _) => Ok((text, "0")),
    }
}

/// Returns just the digits, provided that any separators are all the same character and split them
/// into groups of three.
fn strip_thousands_separators(whole: &str) -> Option<String> {
    let Some(separator) = whole.chars().find(|character| !character.is_ascii_digit()) else {
        return is_digits(whole).then(|| whole.to_owned());
    };
    let mut groups = whole.split(separator);
    let is_grouped = (THOUSANDS_SEPARATORS.contains(&separator)
        || DECIMAL_MARKS.contains(&separator))
        && groups.next().is_some_and(is_leading_digit_group)
        && groups.all(is_digit_group);
    is_grouped.then(|| whole.replace(separator, ""))
}

fn is_leading_digit_group(text: &str) -> bool {
    is_digits(text) && text.len() <= 3 && !text.starts_with('0')
}

fn is_digit_group(text: &str) -> bool {
    is_digits(text) && text.len() == 3
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn csv_import_parses_unambiguous_whole_numbers_in_regional_formats() {
        let cases: [(u64, &[&str]); 5] = [
            (0, &["0", "0.000", "0,0", "-0", "-0.00", "0E-10"]),
            (
                10,
                &[
                    "10", "010", "+10", "10.0", "10,00", "10.0000", "'10", "=\"10\"",
                ],
            ),
            (
                1_000,
                &[
                    "1 000",
                    "1\u{A0}000",
                    "1\u{202F}000,000",
                    "1'000",
                    "1000.000",
                ],
            ),
            (
                1_200,
                &[
                    "1,200.00",
                    "1.200,00",
                    "1,200.000",
                    "1 200.0",
                    "1.200E+03",
                    "1,200e+3",
                ],
            ),
            (
                1_000_000,
                &["1,000,000", "1.000.000", "1 000 000", "1.000.000,0"],
            ),
        ];
        for (number, cells) in cases {
            for cell in cells {
                assert_eq!(parse_whole_number(cell, None), Ok(number), "{cell}");
            }
        }
        assert_eq!(
            parse_whole_number("9223372036854775807.0", None),
            Ok(u64::MAX / 2)
        );
    }

    #[test]
    fn csv_import_rejects_invalid_or_ambiguous_numbers_with_the_cause() {
        let cases: [(NumberError, &[&str]); 7] = [
            (
                NumberError::Ambiguous,
                &["1,000", "1.000", "100.000", "12,345"],
            ),
            (
                NumberError::Fraction,
                &[
                    "10.55",
                    "10,1",
                    "0.001",
                    "1,200.5",
                    "1 000,001",
                    "1.25E+01",
                    "1E-01",
                ],
            ),
            (
                NumberError::Rounded,
                &[
                    "1.23457E+17",
                    "1,23457E+17",
                    "1.2E+03",
                    "1e+99999999999999999999",
                ],
            ),
            (
                NumberError::Negative,
                &["-1", "'-3", "−2", "-1.5", "(3)", "2-"],
            ),
            (
                NumberError::TooLarge,
                &["18446744073709551616", "18446744073709551616.0"],
            ),
            (
                NumberError::Text,
                &["", "-", "ten", "10 pcs", "NaN", "１０", "1E3", "=1+1"],
            ),
            (
                NumberError::Text,
                &["1 0", "10 00", "1.2.3", "1,00,000", "1 000'000", "5.", ".0"],
            ),
        ];
        for (error, cells) in cases {
            for cell in cells {
                assert_eq!(parse_whole_number(cell, None), Err(error.clone()), "{cell}");
            }
        }
    }
}
