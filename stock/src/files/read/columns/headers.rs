//! The headers that other systems write, in the form that [`simplify_header`] gives them.

use unicode_normalization::UnicodeNormalization as _;

use crate::files::read::sku_cell::INVISIBLE_CHARS;

pub(super) const SKU_HEADERS: &[&str] = &["sku", "variantsku"];
pub(super) const WAREHOUSE_HEADERS: &[&str] =
    &["warehouse", "warehouseid", "sourcecode", "location"];

/// The headers of other columns that may have warehouses. They are only read if the user selects
/// them with `--column`.
pub(super) const LOCATION_WORDS: &str = "warehouse whse location inventorylocation store shop branch site \
    inventorysite destination depot outlet facility shipto deliverto";

/// What may be attached to one of the [`LOCATION_WORDS`], as in `Stock site` and `Store ID`.
const LOCATION_PREFIXES: &str = "stock store warehouse branch receiving destination delivery \
    fulfillment fulfilment to shipto";
const LOCATION_SUFFIXES: [&str; 8] = ["", "s", "name", "code", "id", "no", "number", "#"];

/// Known headers that also occur as values, such as QuickBooks' item type `Inventory`.
pub(super) const VALUE_LIKE_HEADERS: &[&str] = &["inventory", "stock", "warehouse", "location"];

/// Words for the units of open orders.
const ORDERED_UNIT_WORDS: &str = "locked reserved committed allocated";

/// Words for units that are on hand, but cannot be sold.
const UNSELLABLE_UNIT_WORDS: &str = "unavailable damage damaged damages broken defective rejected";

/// Words for units that have not arrived.
const MISSING_UNIT_WORDS: &str =
    "backorder backorders backordered bo cancel cancelled canceled missing short shortage";

/// Words that show that a header counts none of these units, as in `Not allocated` or WooCommerce's
/// `Backorders allowed?`.
const NON_HELD_BACK_WORDS: &str =
    "not non un allow allowed date id code bin reason description price cost value";

/// Headers for counted units. If a file has one, its stock level column is read as the stock before
/// the count.
pub(super) const COUNTED_UNITS_HEADERS: &[&str] = &["counted", "onhandnew"];

pub(super) const STOCK_LEVEL_HEADERS: &[&str] = &[
    "stock",
    "quantity",
    "qty",
    "onhand",
    "onhandcurrent",
    "stockonhand",
    "variantinventoryquantity",
    "variantinventoryqty",
];

/// The headers of eBay, Wix and BigCommerce, which are only used if none of the usual headers is
/// present.
pub(super) const FALLBACK_SKU_HEADERS: &[&str] = &["customlabelsku", "productcode/sku"];
pub(super) const FALLBACK_STOCK_LEVEL_HEADERS: &[&str] = &["inventory", "currentstocklevel"];

pub(super) const EXPECTED_STOCK_HEADERS: &[&str] = &["expected", "expectedstock"];

/// Headers that identify a file from `stock export`, even if some columns were deleted.
pub(super) const EXPORT_HEADERS: &[&str] = &["availablestock", "lockedstock", "reservedstock"];

/// [`EXPORT_HEADERS`] without `Reserved stock`, which other systems write next to their sellable
/// units.
pub(super) const EXPORT_ONLY_HEADERS: &[&str] = &["availablestock", "lockedstock"];

/// Units that are for sale.
pub(super) const AVAILABLE_HEADERS: &[&str] = &[
    "available",
    "availablenoteditable",
    "availablestock",
    "availablequantity",
    "availableqty",
    "quantityavailable",
    "qtyavailable",
    "sellable",
    "sellablequantity",
    "salable",
    "salablequantity",
];

/// Headers of columns that say whether a system tracks an item's stock, each with the value that
/// means "no".
pub(super) const STOCK_TRACKING_HEADERS: &[(&str, &str)] = &[
    // Shopify leaves this cell empty for an item that it does not track.
    ("variantinventorytracker", ""),
    // Medusa writes `false`.
    ("variantmanageinventory", "false"),
    // Vendure writes `false`. BigCommerce has the same header, and words of its own.
    ("trackinventory", "false"),
    // Loyverse writes `n`.
    ("trackstock", "n"),
];

/// Headers of another system's ids. If no row has a SKU, the error suggests using one as the
/// variant id.
pub(super) const FOREIGN_ID_HEADERS: &[&str] = &["id", "variantid", "itemnumber"];

/// Headers of other item identifiers. If no row has a SKU, the error suggests using one as the SKU.
pub(super) const SKU_SUBSTITUTE_HEADERS: &[&str] = &[
    "id",
    "variantid",
    "token",
    "handle",
    "handleid",
    "slug",
    "barcode",
    "variantbarcode",
    "ean",
    "gtin",
];

/// Words for units that have arrived, with the most reliable first. Each group also has a stem,
/// which only matches together with one of [`QUANTITY_WORDS`], as in `Ship Qty`.
const DELIVERED_UNIT_WORDS: &[(&[&str], &str)] = &[
    (&["accepted"], "accept"),
    (&["received", "recd", "recvd", "rcvd"], "recei"),
    (&["delivered", "supplied"], "deliver"),
    (&["shipped", "dispatched", "despatched"], "ship"),
];

const QUANTITY_WORDS: &[&str] = &["qty", "quantity", "units"];

/// Words that show that a header has no delivered or counted units, as in `Date received` or
/// `Cartons shipped`.
const NON_UNIT_WORDS: &str = "date time id status warehouse cost price value amount weight per \
    to not previously already short damaged shipping box boxes carton cartons case cases pack \
    packs pallet pallets parcel parcels";

/// Like [`NON_UNIT_WORDS`], but only at the end of a header, as in `Received on`.
const NON_UNIT_LAST_WORDS: &str = "at on by from via";

/// Further words that show that a header has no current count, as in `Last counted`.
const NON_COUNT_WORDS: &str = "is un last previous times when who difference diff variance";

/// Loyverse and Square name their quantity columns with one of these prefixes, followed by the
/// store's name.
const PER_STORE_HEADER_PREFIXES: &[&str] = &["instock[", "currentquantity", "newquantity"];

/// Normalizes a header, so that `On hand (new)`, `On hand（new）`, `on_hand_new` and `OnHandNew*`
/// compare equal.
pub(super) fn simplify_header(header: &str) -> String {
    let matters = |character: &char| {
        !character.is_whitespace()
            && !"_-().:*".contains(*character)
            && !INVISIBLE_CHARS.contains(character)
    };
    let characters = header.nfkc().filter(matters);
    characters.flat_map(char::to_lowercase).collect()
}

/// Whether a column may have quantities, which only the user can confirm.
pub(super) fn may_have_units(header: &str) -> bool {
    let header = simplify_header(header);
    AVAILABLE_HEADERS.contains(&header.as_str())
        || PER_STORE_HEADER_PREFIXES
            .iter()
            .any(|start| header.starts_with(start))
}

/// Ranks how reliably a header refers to delivered units, with 0 as the most reliable. Returns
/// `None` if the header means something else.
pub(super) fn delivered_units_rank(header: &str) -> Option<usize> {
    // `Received to date` is a number of units.
    let text = spaced_words(header).replace(" to date ", " ");
    if has_other_subject(&text) {
        return None;
    }
    let has_units = QUANTITY_WORDS.iter().any(|word| text.contains(word));
    DELIVERED_UNIT_WORDS.iter().position(|(words, stem)| {
        let is_named = words.iter().any(|word| text.contains(word));
        let is_negated = text.contains(&format!(" un{stem}"));
        (is_named || has_units && text.contains(&format!(" {stem}"))) && !is_negated
    })
}

/// Whether a header means `counted`, as `Counted Qty` does, but neither `Counted by` nor
/// `Counted?`.
pub(super) fn has_counted_units(header: &str) -> bool {
    let text = spaced_words(header);
    let is_other = has_other_subject(&text) || has_any_word(&text, NON_COUNT_WORDS);
    has_any_word(&text, "counted") && !is_other && !header.contains('?')
}

/// Whether `text`, as returned by [`spaced_words`], names something other than single units.
fn has_other_subject(text: &str) -> bool {
    let ends_with = |word| text.ends_with(&format!(" {word} "));
    has_any_word(text, NON_UNIT_WORDS) || NON_UNIT_LAST_WORDS.split(' ').any(ends_with)
}

/// Whether a column may give each row's location. The whole header must match, because `Store 12`
/// or `Warehouse Stock` hold a figure for a single location.
pub(super) fn may_name_locations(simplified: &str) -> bool {
    let is_location = |rest: &str| {
        let mut stems = LOCATION_SUFFIXES
            .iter()
            .filter_map(|end| rest.strip_suffix(end));
        stems.any(|stem| LOCATION_WORDS.split(' ').any(|word| word == stem))
    };
    let starts = LOCATION_PREFIXES.split(' ').chain([""]);
    starts
        .filter_map(|start| simplified.strip_prefix(start))
        .any(is_location)
}

/// Why the units in a column are not for sale.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::files::read) enum HeldBack {
    Ordered,
    Unsellable,
    Missing,
}

/// Which units a column counts, if they are not for sale.
pub(super) fn held_back_kind(header: &str) -> Option<HeldBack> {
    // Separate the words of `quantitycommitted` and `RESERVEDSTOCK` too.
    let without = |text: String, word: &&str| text.replace(word, " ");
    let others = QUANTITY_WORDS.iter().chain(&["stock", "not editable"]);
    let text = others
        .fold(spaced_words(header), without)
        .replace(" back order", " backorder")
        .replace(" b o ", " bo ");
    let kinds = [
        (NON_HELD_BACK_WORDS, None),
        (ORDERED_UNIT_WORDS, Some(HeldBack::Ordered)),
        (UNSELLABLE_UNIT_WORDS, Some(HeldBack::Unsellable)),
        (MISSING_UNIT_WORDS, Some(HeldBack::Missing)),
    ];
    kinds
        .into_iter()
        .find(|(words, _)| has_any_word(&text, words))?
        .1
}

/// Whether a header has a word for a quantity of any kind.
pub(super) fn mentions_units(header: &str) -> bool {
    let words = "qty quantity units count counted stock inventory hand available unavailable \
        committed";
    has_any_word(&spaced_words(header), words)
}

/// Whether `text`, as returned by [`spaced_words`], contains any of the space-separated `words`.
fn has_any_word(text: &str, words: &str) -> bool {
    words
        .split(' ')
        .any(|word| text.contains(&format!(" {word} ")))
}

/// Splits a header into lowercase words surrounded by spaces, so `QtyRec'd`, `qty_recd` and `Qty.
/// Recd` all become ` qty recd `.
fn spaced_words(header: &str) -> String {
    let mut text = String::from(" ");
    let mut previous = ' ';
    for character in header.nfkc().filter(|character| !"'’".contains(*character)) {
        if !character.is_alphanumeric() || previous.is_lowercase() && character.is_uppercase() {
            text.push(' ');
        }
        text.extend(
            character
                .to_lowercase()
                .filter(|character| character.is_alphanumeric()),
        );
        previous = character;
    }
    text + " "
}

/// Whether WooCommerce adds this column only once it reaches the first product that needs it, so
/// that earlier rows lack the cell.
pub(super) fn is_added_mid_file_by_woocommerce(header: &str) -> bool {
    let mut words = header.split_whitespace();
    let first = words.next().unwrap_or_default().to_lowercase();
    let is_numbered = words.next().is_some_and(|word| word.parse::<u32>().is_ok());
    first == "meta:" || (is_numbered && ["attribute", "download"].contains(&first.as_str()))
}
