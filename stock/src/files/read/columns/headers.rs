//! The headers that other systems write, in the form that [`simplified`] gives them.

use unicode_normalization::UnicodeNormalization as _;

use crate::files::read::escape::INVISIBLE_CHARS;

pub(super) const SKU_HEADERS: &[&str] = &["sku", "variantsku"];
pub(super) const WAREHOUSE_HEADERS: &[&str] =
    &["warehouse", "warehouseid", "sourcecode", "location"];

/// Other headers of warehouses, such as Zoho's. Such a column is read only with `--column`.
///
/// NOTE: several places in such a column stop a delivery, so a further header would break scripts.
/// Add it to [`LOCATION_WORDS`], which only cause a warning.
pub(super) const LOCATION_HEADERS: &[&str] = &[
    "warehousename",
    "warehousecode",
    "locationname",
    "locationcode",
    "locationid",
    "inventorylocation",
    "stocklocation",
];

/// Words for a place, anywhere in a header.
const LOCATION_WORDS: &str = "warehouse whse location store shop branch site destination depot outlet \
    facility shipto deliverto";

/// Endings that can be joined to such a word, as in `storeid`.
const LOCATION_SUFFIXES: [&str; 6] = ["", "s", "name", "code", "id", "no"];

/// Words that make such a header mean something else, as in `Store price` or `Bin location`.
const NON_LOCATION_WORDS: &str = "price cost qty quantity units count available hand date url category view \
    enabled bin shelf aisle rack";

/// Words for units that have not arrived.
const MISSING_UNIT_WORDS: &str =
    "backorder backorders backordered bo cancel cancelled canceled missing short shortage";

/// Words for units that have arrived, but cannot be sold.
const DAMAGED_UNIT_WORDS: &str = "damage damaged damages broken defective rejected";

/// Words that make such a header mean something else, as in WooCommerce's `Backorders allowed?`.
const NON_UNIT_WORDS: &str = "allow allowed date id code reason price cost value amount";

/// Units that were counted. Beside such a column, a level is the stock before the count.
pub(super) const COUNT_HEADERS: &[&str] = &["counted", "onhandnew"];

pub(super) const LEVEL_HEADERS: &[&str] = &[
    "stock",
    "quantity",
    "qty",
    "onhand",
    "onhandcurrent",
    "stockonhand",
    "variantinventoryquantity",
    "variantinventoryqty",
];

/// The SKU of eBay and the quantity of Wix. They are read only if a row has none of the usual
/// headers.
pub(super) const FALLBACK_SKU_HEADERS: &[&str] = &["customlabelsku"];
pub(super) const FALLBACK_LEVEL_HEADERS: &[&str] = &["inventory"];

pub(super) const EXPECTED_HEADERS: &[&str] = &["expected", "expectedstock"];

/// Headers that show a file of `stock export`, also if some of its columns were deleted.
pub(super) const EXPORT_HEADERS: &[&str] = &["availablestock", "lockedstock", "reservedstock"];

/// [`EXPORT_HEADERS`] without `Reserved stock`, which other systems write beside their sellable
/// units.
pub(super) const EXPORT_ONLY_HEADERS: &[&str] = &["availablestock", "lockedstock"];

/// Units of open orders.
pub(super) const COMMITTED_HEADERS: &[&str] = &[
    "locked",
    "lockedstock",
    "reserved",
    "reservedstock",
    "committed",
    "committednoteditable",
];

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

/// Columns that say whether a system counts an article, each with its word for "no".
pub(super) const TRACKER_HEADERS: &[(&str, &str)] = &[
    // Shopify leaves this cell empty for an article that it does not count.
    ("variantinventorytracker", ""),
    // Medusa writes `false`.
    ("variantmanageinventory", "false"),
    // Vendure writes `false`.
    ("trackinventory", "false"),
    // Loyverse writes `n`.
    ("trackstock", "n"),
];

/// The ids of another system. A message offers them if no row has a SKU.
pub(super) const FOREIGN_ID_HEADERS: &[&str] = &["id", "variantid", "itemnumber"];

/// Other names of an article, which a message offers likewise.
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

/// Words for units that have arrived, the best figure first. Each group has a stem that counts only
/// together with one of [`QUANTITY_WORDS`], as in `Ship Qty`.
const ARRIVAL_WORDS: &[(&[&str], &str)] = &[
    (&["accepted"], "accept"),
    (&["received", "recd", "recvd", "rcvd"], "recei"),
    (&["delivered", "supplied"], "deliver"),
    (&["shipped", "dispatched", "despatched"], "ship"),
];

const QUANTITY_WORDS: &[&str] = &["qty", "quantity", "units"];

/// Words that make a header mean something else, as in `Date received` or `Cartons shipped`.
const NON_ARRIVAL_WORDS: &str = "date time id status warehouse cost price value amount weight per to \
    not previously already short damaged shipping box boxes carton cartons case cases pack packs \
    pallet pallets parcel parcels";

/// Likewise at the end of a header, as in `Received on`.
const NON_ARRIVAL_LAST_WORDS: &str = "at on by from via";

/// How the headers of Loyverse and Square begin, before the name of a store.
const PER_STORE_HEADER_PREFIXES: &[&str] = &["instock[", "currentquantity", "newquantity"];

/// Makes `On hand (new)`, `On hand（new）`, `on_hand_new` and `OnHandNew*` the same.
pub(super) fn simplified(header: &str) -> String {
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
    let header = simplified(header);
    AVAILABLE_HEADERS.contains(&header.as_str())
        || PER_STORE_HEADER_PREFIXES
            .iter()
            .any(|start| header.starts_with(start))
}

/// How surely a header speaks of the units that a delivery has brought: 0 is the surest. `None` if
/// it does not.
pub(super) fn arrival_rank(header: &str) -> Option<usize> {
    // `Received to date` is a number of units.
    let text = spaced_words(header).replace(" to date ", " ");
    let ends_with = |word| text.ends_with(&format!(" {word} "));
    if has_any_word(&text, NON_ARRIVAL_WORDS) || NON_ARRIVAL_LAST_WORDS.split(' ').any(ends_with) {
        return None;
    }
    let has_units = QUANTITY_WORDS.iter().any(|word| text.contains(word));
    ARRIVAL_WORDS.iter().position(|(words, stem)| {
        let is_named = words.iter().any(|word| text.contains(word));
        let is_negated = text.contains(&format!(" un{stem}"));
        (is_named || has_units && text.contains(&format!(" {stem}"))) && !is_negated
    })
}

/// Whether a column may name the place that each row is for. A header such as `Store 12`,
/// `Warehouse Stock` or `Low stock [Store]` has a figure for one place instead.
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
    !is_figure
        && !has_any_word(&text, NON_LOCATION_WORDS)
        && LOCATION_SUFFIXES.iter().any(has_location)
}

/// Whether a column counts missing or damaged units that the column `quantity` may include. Units
/// that have arrived include no missing ones, and accepted units include no damaged ones either.
pub(super) fn is_shortfall(header: &str, quantity: &str) -> bool {
    let text = spaced_words(header)
        .replace(" back order", " backorder")
        .replace(" b o ", " bo ");
    let is_included = match arrival_rank(quantity) {
        None => has_any_word(&text, MISSING_UNIT_WORDS) || has_any_word(&text, DAMAGED_UNIT_WORDS),
        Some(0) => false,
        Some(_) => has_any_word(&text, DAMAGED_UNIT_WORDS),
    };
    is_included && !has_any_word(&text, NON_UNIT_WORDS)
}

/// Whether a header has a word for a quantity of any kind.
pub(super) fn mentions_units(header: &str) -> bool {
    let words = "qty quantity units count counted stock hand available unavailable committed";
    has_any_word(&spaced_words(header), words)
}

/// Whether a text of [`spaced_words`] has one of these words.
fn has_any_word(text: &str, words: &str) -> bool {
    words
        .split(' ')
        .any(|word| text.contains(&format!(" {word} ")))
}

/// Makes ` qty recd ` of `QtyRec'd`, `qty_recd` and `Qty. Recd`.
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

/// Whether WooCommerce adds this column when it meets the first product that needs it. Earlier rows
/// lack the cell.
pub(super) fn is_added_on_demand(header: &str) -> bool {
    let mut words = header.split_whitespace();
    let first = words.next().unwrap_or_default().to_lowercase();
    let is_numbered = words.next().is_some_and(|word| word.parse::<u32>().is_ok());
    first == "meta:" || (is_numbered && ["attribute", "download"].contains(&first.as_str()))
}
