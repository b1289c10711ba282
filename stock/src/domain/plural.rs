//! Singular and plural in messages.

/// Writes a number with a noun whose plural ends in `s`, as in `1 unit` and `2 units`.
pub(crate) fn count_of(number: u64, noun: &str) -> String {
    let ending = if number == 1 { "" } else { "s" };
    format!("{number} {noun}{ending}")
}
