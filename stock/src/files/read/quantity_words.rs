//! The words that shops write in a column of quantities.

use super::number::{NumberError, parse_whole_number};

/// What Shopify, WooCommerce and Wix write where a row has no stock of its own.
pub(super) const NO_QUANTITY_WORDS: [&str; 5] =
    ["", "not stocked", "parent", "instock", "in stock"];

/// What Wix writes for 0.
pub(super) const SOLD_OUT_WORDS: [&str; 2] = ["outofstock", "out of stock"];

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
pub(super) fn means_some_units(cell: &str) -> bool {
    let is_nonzero = |units: &str| units.contains(|digit| ('1'..='9').contains(&digit));
    leading_units(cell).is_some_and(is_nonzero) || is_one_of(cell, &["yes", "y", "x", "true"])
}

pub(super) fn is_one_of(text: &str, words: &[&str]) -> bool {
    words.iter().any(|word| word.eq_ignore_ascii_case(text))
}
