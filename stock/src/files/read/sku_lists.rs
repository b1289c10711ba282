//! Recognises a cell with several SKUs, as Etsy writes it for a listing with variations.

pub(super) const SKU_LIST_ERROR: &str = "the cell looks like a list of SKUs that share one total quantity; \
    give each SKU a row of its own";

/// Whether a cell lists several SKUs, as Etsy does for a listing with variations. Matches
/// `TEE-S,TEE-M` and `TEE-S; TEE-M`, but not `6,5Y` or `CAP, red`.
pub(super) fn is_sku_list(text: &str) -> bool {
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
