// The views of several records: all of them, those that are running out, and the results of a search.

import { el } from "./dom.js";
import { linesTable, readOrder } from "./order.js";
import { RECORD_COLUMNS, orderLink, panel } from "./parts.js";
import { listing, table } from "./table.js";

/** @typedef {import("./parts.js").View} View */

const LARGEST_ID = 2n ** 63n - 1n;

/**
 * @param {Record<string, string>} query
 * @returns {Promise<import("./table.js").Listing<import("./api.js").StockRecord>>}
 */
const records = (query) => listing("/v1/stocks", query);

/** @returns {Promise<View>} */
export async function allView() {
  const empty = "There are no records yet. Use `stock import` to load them from a file.";
  const all = table(await records({}), RECORD_COLUMNS, { label: "All records", empty });
  return { title: "All records", parts: [el("section", { class: "panel" }, all)] };
}

/**
 * @param {string} below
 * @returns {Promise<View>}
 */
export async function runningOutView(below) {
  const field = el("input", { id: "below", name: "below", type: "number", min: 1, value: below, required: "" });
  const form = el("form", { class: "below", action: "#/running-out" },
    el("label", { for: "below" }, "Fewer available units than"), field, el("button", { type: "submit" }, "Show"));
  const options = { label: "Running out", empty: "No records are below this level." };
  const few = table(await records({ available_below: below }), RECORD_COLUMNS, options);
  return { title: "Running out", parts: [el("section", { class: "panel" }, form, few)] };
}

/**
 * Looks for the text as everything that it can be.
 * @param {string} text
 * @returns {Promise<View>}
 */
export async function searchView(text) {
  const isSku = new TextEncoder().encode(text).length <= 128 && !/\p{Cc}/u.test(text);
  const isId = /^\d+$/.test(text) && BigInt(text) <= LARGEST_ID;
  // Browsers take `.` and `..` in a path for folders.
  const isOrder = /^[!-~]{1,64}$/.test(text) && !/^\.\.?$/.test(text);
  const panels = await Promise.all([
    isSku && recordsPanel("SKU", { sku: text }),
    isSku && prefixPanel(text),
    isId && recordsPanel("Variant", { variant_id: text }),
    isId && recordsPanel("Product", { product_id: text }),
    isOrder && orderPanel(text),
  ]);
  const parts = panels.flatMap((found) => (found ? [found] : []));
  const nothing = "No SKU, variant, product or order matches. You can also search for the start of a SKU, which is case-sensitive.";
  return { title: `Search for ${text}`, parts: parts.length > 0 ? parts : [el("p", {}, nothing)] };
}

/**
 * @param {string} label
 * @param {Record<string, string>} query
 */
async function recordsPanel(label, query) {
  const found = await records(query);
  return found.items.length > 0 && panel(label, "", table(found, RECORD_COLUMNS, { label, empty: "" }));
}

/**
 * The SKU itself has its own panel, because it may be far down in this list.
 * @param {string} prefix
 */
async function prefixPanel(prefix) {
  const found = await records({ sku_prefix: prefix });
  const label = `SKUs that start with ${prefix}`;
  const hasOthers = found.more !== null || found.items.some((record) => record.sku !== prefix);
  return hasOthers && panel(label, "", table(found, RECORD_COLUMNS, { label, empty: "No other SKU has this prefix." }));
}

/** @param {string} order */
async function orderPanel(order) {
  // Most texts name no order, and a browser reports each 404 as an error.
  const holds = await listing(`/v1/orders/${encodeURIComponent(order)}/holds`, { limit: 1 });
  if (holds.items.length === 0) return false;
  const { lines } = await readOrder(order);
  return el("section", { class: "panel" }, el("h3", {}, "Order ", orderLink(order)), linesTable(lines));
}
