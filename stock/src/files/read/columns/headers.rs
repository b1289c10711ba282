//! The headers that other systems write, in the form that [`simplify_header`] gives them.

use unicode_normalization::UnicodeNormalization as _;

use crate::files::read::sku_cell::INVISIBLE_CHARS;

pub(super) const SKU_HEADERS: &[&str] = &["sku", "variantsku"];
pub(super) const WAREHOUSE_HEADERS: &[&str] =
    &["warehouse", "warehouseid", "sourcecode", "location"];

/// More headers that mean a warehouse, such as Zoho's. These columns are only read if the user
/// selects them with `--column`.
///
/// NOTE: a delivery fails if one of these columns lists several locations, so adding a header here
/// would break scripts. Add it to [`LOCATION_WORDS`] instead, which only causes a warning.
pub(super) const OPT_IN_WAREHOUSE_HEADERS: &[&str] = &[
    "warehousename",
    "warehousecode",
    "locationname",
    "locationcode",
    "locationid",
    "inventorylocation",
    "stocklocation",
];

/// Words that suggest a location when they appear anywhere in a header.
const LOCATION_WORDS: &str = "warehouse whse location store shop branch site destination depot \
    outlet facility shipto deliverto";

/// Suffixes that may be attached to one of the [`LOCATION_WORDS`], as in `storeid`.
const LOCATION_SUFFIXES: [&str; 6] = ["", "s", "name", "code", "id", "no"];

/// Words that show that a header does not name a location, as in `Store price` or `Bin location`.
const NON_LOCATION_WORDS: &str = "price cost qty quantity units count available hand date url \
    category view enabled bin shelf aisle rack";

/// Like [`NON_LOCATION_WORDS`], but not at the start of a header: `Outlet tax` is a tax, whereas
/// `Tax warehouse` is a place.
const NON_LOCATION_LATER_WORDS: &str = "tax taxes taxable vat gst prices pricing costs msrp rrp \
    amount rate fee discount margin markup currency level min max minimum maximum sku status";

/// Known headers that also occur as values, such as QuickBooks' item type `Inventory`.
pub(super) const VALUE_LIKE_HEADERS: &[&str] = &["inventory", "stock", "warehouse", "location"];

/// Words for units that have not arrived.
const MISSING_UNIT_WORDS: &str =
    "backorder backorders backordered bo cancel cancelled canceled missing short shortage";

/// Words for units that have arrived, but cannot be sold.
const DAMAGED_UNIT_WORDS: &str = "damage damaged damages broken defective rejected";

/// Words that show that a header does not count missing or damaged units, as in WooCommerce's
/// `Backorders allowed?`.
const NON_SHORTFALL_WORDS: &str = "allow allowed date id code reason price cost value amount";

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

/// eBay's SKU header and Wix's quantity header, which are only used if none of the usual headers is
/// present.
pub(super) const FALLBACK_SKU_HEADERS: &[&str] = &["customlabelsku"];
pub(super) const FALLBACK_STOCK_LEVEL_HEADERS: &[&str] = &["inventory"];

pub(super) const EXPECTED_STOCK_HEADERS: &[&str] = &["expected", "expectedstock"];

/// Headers that identify a file from `stock export`, even if some columns were deleted.
pub(super) const EXPORT_HEADERS: &[&str] = &["availablestock", "lockedstock", "reservedstock"];

/// [`EXPORT_HEADERS`] without `Reserved stock`, which other systems write next to their sellable
/// units.
pub(super) const EXPORT_ONLY_HEADERS: &[&str] = &["availablestock", "lockedstock"];

/// Units of open orders.
pub(super) const OPEN_ORDER_UNITS_HEADERS: &[&str] = &[
    "locked",
    "lockedstock",
    "reserved",
    "reservedstock",
    "committed",
    "committednoteditable",
];

/// Words that suggest units of open orders in any other header, as in `Reserved Qty`.
const OPEN_ORDER_WORDS: &str = "reserved committed allocated";

/// Words that show that a header does not count such units, as in `Not allocated`.
const NON_OPEN_ORDER_WORDS: &str = "not non un date id code bin price cost value";

/// Units that are on hand, but damaged or held back.
pub(super) const UNAVAILABLE_HEADERS: &[&str] = &["unavailable", "unavailablenoteditable"];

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
    // Vendure writes `false`.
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

/// Words that show that a header does not count delivered units, as in `Date received` or `Cartons
/// shipped`.
const NON_DELIVERED_UNIT_WORDS: &str = "date time id status warehouse cost price value amount weight per \
    to not previously already short damaged shipping box boxes carton cartons case cases pack \
    packs pallet pallets parcel parcels";

/// Like [`NON_DELIVERED_UNIT_WORDS`], but only at the end of a header, as in `Received on`.
const NON_DELIVERED_UNIT_LAST_WORDS: &str = "at on by from via";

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
    let ends_with = |word| text.ends_with(&format!(" {word} "));
    if has_any_word(&text, NON_DELIVERED_UNIT_WORDS)
        || NON_DELIVERED_UNIT_LAST_WORDS.split(' ').any(ends_with)
    {
        return None;
    }
    let has_units = QUANTITY_WORDS.iter().any(|word| text.contains(word));
    DELIVERED_UNIT_WORDS.iter().position(|(words, stem)| {
        let is_named = words.iter().any(|word| text.contains(word));
        let is_negated = text.contains(&format!(" un{stem}"));
        (is_named || has_units && text.contains(&format!(" {stem}"))) && !is_negated
    })
}

/// Whether a column may give each row's location. Headers such as `Store 12`, `Warehouse Stock` or
/// `Low stock [Store]` do not qualify, because they hold a figure for a single location.
pub(super) fn may_name_locations(header: &str) -> bool {
    let before_brackets = header.split(" [").next().unwrap_or_default();
    let text = spaced_words(before_brackets);
    let last = text.split_whitespace().last().unwrap_or_default();
    let is_figure = ["stock", "inventory"].contains(&last) || last.parse::<u32>().is_ok();
    let text = text
        .replace(" ship to ", " shipto ")
        .replace(" deliver to ", " deliverto ");
    let has_location = |ending: &&str| {
        let mut words = text.split(' ').filter_map(|word| word.strip_suffix(ending));
        words.any(|word| LOCATION_WORDS.split(' ').any(|known| known == word))
    };
    let later_words = text.trim_start().trim_start_matches(char::is_alphanumeric);
    !is_figure
        && !text.contains(" reorder point ")
        && !has_any_word(later_words, NON_LOCATION_LATER_WORDS)
        && !has_any_word(&text, NON_LOCATION_WORDS)
        && LOCATION_SUFFIXES.iter().any(has_location)
}

/// Whether a header has the form of Lightspeed's `inventory_Main_Outlet`, which holds the stock of
/// one location.
pub(super) fn may_be_stock_of_one_location(header: &str) -> bool {
    let text = spaced_words(header);
    let Some(("inventory" | "stock", location)) = text.trim().split_once(' ') else {
        return false;
    };
    !mentions_units(location) && !has_any_word(&text, "id code no level balance total")
}

/// Whether two headers start with the same word, as `Stock Leeds` and `Stock York` do.
pub(super) fn start_alike(header: &str, other: &str) -> bool {
    spaced_words(header).split_whitespace().next() == spaced_words(other).split_whitespace().next()
}

/// Whether a column counts missing or damaged units that the column `quantity` may include. Units
/// that have arrived include no missing ones, and accepted units include no damaged ones either.
pub(super) fn counts_missing_or_damaged_units(header: &str, quantity: &str) -> bool {
    let text = spaced_words(header)
        .replace(" back order", " backorder")
        .replace(" b o ", " bo ");
    let is_included = match delivered_units_rank(quantity) {
        None => has_any_word(&text, MISSING_UNIT_WORDS) || has_any_word(&text, DAMAGED_UNIT_WORDS),
        Some(0) => false,
        Some(_) => has_any_word(&text, DAMAGED_UNIT_WORDS),
    };
    is_included && !has_any_word(&text, NON_SHORTFALL_WORDS)
}

/// Whether a column may count the units of open orders.
pub(super) fn may_count_open_orders(header: &str) -> bool {
    // Separate the words of `quantitycommitted` too.
    let without = |text: String, word: &&str| text.replace(word, " ");
    let text = QUANTITY_WORDS.iter().fold(spaced_words(header), without);
    has_any_word(&text, OPEN_ORDER_WORDS) && !has_any_word(&text, NON_OPEN_ORDER_WORDS)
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
