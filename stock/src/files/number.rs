//! Reads whole numbers as spreadsheets of any country write them, and guesses nothing.

/// Characters that only ever separate thousands: four kinds of spaces, and the Swiss apostrophe.
const GROUPING: [char; 6] = [' ', '\u{A0}', '\u{202F}', '\u{2009}', '\'', '’'];

/// Characters that separate thousands in some countries, and decimals in others.
const MARKS: [char; 2] = ['.', ','];

/// Why a cell is no whole number.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum NumberError {
    #[error("not a number; expected digits, such as 1200")]
    Text,
    #[error("a negative number; expected 0 or more")]
    Negative,
    #[error("not a whole number")]
    Fraction,
    #[error("the separator could mean thousands or decimals; write the number without it")]
    Ambiguous,
    #[error("a spreadsheet has rounded this number; format the column as text, and enter it again")]
    Rounded,
    #[error("the number is too large")]
    TooLarge,
}

/// Reads `1200`, `1 200`, `1200.0`, `1200,00`, `1,200.00` and `1.200,00`, but not `1,200`.
pub(super) fn whole_number(cell: &str) -> Result<u64, NumberError> {
    if is_digits(cell) {
        return cell.parse().map_err(|_| NumberError::TooLarge);
    }
    let text = without_text_marker(cell);
    if let Some(size) = text.strip_prefix(['-', '−']) {
        return match unsigned(size) {
            Err(NumberError::Text) => Err(NumberError::Text),
            Ok(0) => Ok(0),
            _ => Err(NumberError::Negative),
        };
    }
    unsigned(text.strip_prefix('+').unwrap_or(text))
}

/// Whether this is a number like `1.23457E+17`.
pub(super) fn is_scientific(text: &str) -> bool {
    text.split_once(['E', 'e']).is_some_and(|(digits, power)| {
        let (first, decimals) = digits.split_once(MARKS).unwrap_or((digits, "0"));
        let has_power = power.strip_prefix('+').is_some_and(is_digits);
        has_power && first.len() == 1 && is_digits(first) && is_digits(decimals)
    })
}

pub(super) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The text in `="007"`, with which programs keep a spreadsheet from reading a number.
pub(super) fn text_of_formula(cell: &str) -> Option<&str> {
    cell.strip_prefix("=\"")?.strip_suffix('"')
}

fn without_text_marker(cell: &str) -> &str {
    let text = text_of_formula(cell).or_else(|| cell.strip_prefix('\''));
    text.unwrap_or(cell)
}

fn unsigned(text: &str) -> Result<u64, NumberError> {
    if is_scientific(text) {
        return Err(NumberError::Rounded);
    }
    let (whole, decimals) = split_decimals(text)?;
    let digits = ungrouped(whole).filter(|_| is_digits(decimals));
    let digits = digits.ok_or(NumberError::Text)?;
    if decimals.bytes().any(|digit| digit != b'0') {
        return Err(NumberError::Fraction);
    }
    digits.parse().map_err(|_| NumberError::TooLarge)
}

/// Splits at the last point or comma, unless that character occurs twice and so separates thousands.
fn split_decimals(text: &str) -> Result<(&str, &str), NumberError> {
    let Some(position) = text.rfind(MARKS) else {
        return Ok((text, "0"));
    };
    let (whole, decimals) = (&text[..position], &text[position + 1..]);
    if whole.contains(&text[position..=position]) {
        return Ok((text, "0"));
    }
    if is_first_group(whole) && is_group(decimals) {
        return Err(NumberError::Ambiguous);
    }
    Ok((whole, decimals))
}

/// The digits of a number whose groups of three are separated by one kind of character.
fn ungrouped(whole: &str) -> Option<String> {
    let Some(separator) = whole.chars().find(|character| !character.is_ascii_digit()) else {
        return is_digits(whole).then(|| whole.to_owned());
    };
    let mut groups = whole.split(separator);
    let is_grouped = (GROUPING.contains(&separator) || MARKS.contains(&separator))
        && groups.next().is_some_and(is_first_group)
        && groups.all(is_group);
    is_grouped.then(|| whole.replace(separator, ""))
}

fn is_first_group(text: &str) -> bool {
    is_digits(text) && text.len() <= 3 && !text.starts_with('0')
}

fn is_group(text: &str) -> bool {
    is_digits(text) && text.len() == 3
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_with_one_meaning_are_read() {
        let cases: [(u64, &[&str]); 5] = [
            (0, &["0", "0.000", "0,0", "-0", "-0.00"]),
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
            (1_200, &["1,200.00", "1.200,00", "1,200.000", "1 200.0"]),
            (
                1_000_000,
                &["1,000,000", "1.000.000", "1 000 000", "1.000.000,0"],
            ),
        ];
        for (number, cells) in cases {
            for cell in cells {
                assert_eq!(whole_number(cell), Ok(number), "{cell}");
            }
        }
        assert_eq!(whole_number("9223372036854775807.0"), Ok(u64::MAX / 2));
    }

    #[test]
    fn other_cells_get_their_cause() {
        let cases: [(NumberError, &[&str]); 7] = [
            (
                NumberError::Ambiguous,
                &["1,000", "1.000", "100.000", "12,345"],
            ),
            (
                NumberError::Fraction,
                &["10.55", "10,1", "0.001", "1,200.5", "1 000,001"],
            ),
            (
                NumberError::Rounded,
                &["1.23457E+17", "1,23457E+17", "1E+3", "1e+03"],
            ),
            (NumberError::Negative, &["-1", "'-3", "−2", "-1.5"]),
            (
                NumberError::TooLarge,
                &["18446744073709551616", "18446744073709551616.0"],
            ),
            (
                NumberError::Text,
                &["", "-", "ten", "10 pcs", "NaN", "１０", "(3)", "=1+1"],
            ),
            (
                NumberError::Text,
                &["1 0", "10 00", "1.2.3", "1,00,000", "1 000'000", "5.", ".0"],
            ),
        ];
        for (error, cells) in cases {
            for cell in cells {
                assert_eq!(whole_number(cell), Err(error.clone()), "{cell}");
            }
        }
    }
}
