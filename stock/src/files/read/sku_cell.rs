//! Writes a SKU as a cell that spreadsheets keep as text, and reads it back. Recognises cells that
//! hold something other than a single SKU.
//!
//! A leading apostrophe marks a cell as text. It only counts as an escape in front of text that
//! needs escaping, so a SKU such as `'90s` is written and read as it is.

use std::borrow::Cow;

use super::number::{formula_text, is_digits, is_scientific};
use super::totals::is_reserved_label;

/// Zero-width characters that get picked up when text is copied and pasted.
pub(crate) const INVISIBLE_CHARS: [char; 6] = [
    '\u{AD}', '\u{200B}', '\u{200E}', '\u{200F}', '\u{2060}', '\u{FEFF}',
];

/// First characters that make a cell a formula, and the byte order mark, which readers drop.
const UNSAFE_FIRST_CHARS: [char; 9] = ['=', '+', '-', '@', '＝', '＋', '－', '＠', '\u{FEFF}'];

/// The error values that spreadsheets show for a failed formula.
const FORMULA_ERRORS: [&str; 9] = [
    "#N/A", "#NAME?", "#REF!", "#VALUE!", "#DIV/0!", "#NV", "#BEZUG!", "#WERT!", "#ERROR!",
];

pub(crate) const SKU_LIST_ERROR: &str = "the cell looks like a list of SKUs that share one total \
    quantity; give each SKU a row of its own";

/// Formats a SKU as a CSV cell, escaping and quoting it if necessary.
pub(crate) fn escape_sku(sku: &str) -> Cow<'_, str> {
    let needs_escape = is_leading_apostrophe_an_escape(sku) && !is_digits(sku);
    let mark = if needs_escape { "'" } else { "" };
    // Quote a SKU with a semicolon too. A spreadsheet may split the cell there, and run the rest as
    // a formula.
    if sku.contains([',', ';', '"']) {
        return format!("\"{mark}{}\"", sku.replace('"', "\"\"")).into();
    }
    if needs_escape {
        return format!("{mark}{sku}").into();
    }
    sku.into()
}

/// Reads the SKU from a cell. The error explains why the cell is probably not a SKU.
pub(super) fn unescape_sku(cell: &str) -> Result<&str, String> {
    let escaped = cell
        .strip_prefix('\'')
        .filter(|text| is_leading_apostrophe_an_escape(text));
    let formula = || formula_text(cell).filter(|text| !text.contains(char::REPLACEMENT_CHARACTER));
    if let Some(sku) = escaped.or_else(formula) {
        return Ok(sku);
    }
    match describe_spreadsheet_artifact(cell) {
        None => Ok(cell),
        Some(cause) => Err(format!(
            "{cause}. If it is a SKU, put an apostrophe before it"
        )),
    }
}

/// Whether an apostrophe in front of this text is an escape rather than part of the SKU. Digits
/// qualify because Shopify escapes them.
fn is_leading_apostrophe_an_escape(text: &str) -> bool {
    let text = text.trim_start_matches('\'');
    text.starts_with(UNSAFE_FIRST_CHARS)
        || is_digits(text)
        || is_reserved_label(text)
        || describe_spreadsheet_artifact(text).is_some()
}

fn describe_spreadsheet_artifact(text: &str) -> Option<&'static str> {
    if is_scientific(text) {
        Some("a spreadsheet has rounded this number; format the column as text, and enter it again")
    } else if FORMULA_ERRORS.contains(&text) {
        Some("the cell holds a formula error")
    } else if text.contains(char::REPLACEMENT_CHARACTER) {
        Some("the cell is garbled")
    } else {
        None
    }
}

/// Whether a cell lists several SKUs, as Etsy does for a listing with variations. Matches
/// `TEE-S,TEE-M` and `TEE-S; TEE-M`, but not `6,5Y` or `CAP, red`.
pub(crate) fn is_sku_list(text: &str) -> bool {
    let mut separators = text.match_indices([',', ';', '|']);
    separators.any(|(position, separator)| {
        let before = &text[..position];
        let after = &text[position + 1..];
        if before.is_empty() || after.is_empty() || is_decimal_mark(before, after) {
            return false;
        }
        let is_bare_comma = separator == "," && !after.starts_with(' ');
        let has_same_prefix = text.chars().take(2).eq(after.trim_start().chars().take(2));
        is_bare_comma || has_same_prefix
    })
}

/// Whether the separator between these parts is a decimal mark. Sizes and volumes have one or two
/// decimals.
fn is_decimal_mark(before: &str, after: &str) -> bool {
    let decimals = after.bytes().take_while(u8::is_ascii_digit).count();
    before.ends_with(|last: char| last.is_ascii_digit()) && (1..=2).contains(&decimals)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn csv_export_escapes_only_skus_that_need_it_and_import_reads_them_back() {
        for (sku, cell) in [
            ("TEE-M", "TEE-M"),
            ("007", "007"),
            ("'90s", "'90s"),
            ("=1+1", "'=1+1"),
            ("-A", "'-A"),
            ("@A", "'@A"),
            ("'=1", "''=1"),
            ("'007", "''007"),
            ("1E+5", "'1E+5"),
            ("Total", "'Total"),
            ("K\u{FFFD}SE", "'K\u{FFFD}SE"),
        ] {
            assert_eq!(escape_sku(sku), cell);
            assert_eq!(unescape_sku(cell), Ok(sku));
        }
        assert_eq!(escape_sku("a;=1"), "\"a;=1\"");
        assert_eq!(escape_sku("=A(\"b\")"), "\"'=A(\"\"b\"\")\"");
    }

    #[test]
    fn csv_import_strips_spreadsheet_text_escapes_from_skus() {
        assert_eq!(unescape_sku("'007"), Ok("007"));
        assert_eq!(unescape_sku("=\"007\""), Ok("007"));
    }
}
