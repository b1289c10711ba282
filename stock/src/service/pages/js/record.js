// The view of a record: its levels, a chart of them, its open holds and its history.

import { get } from "./api.js";
import { levelChart } from "./chart.js";
import { el } from "./dom.js";
import { HOLDS_OF_RECORD, STATES, figure, localTime, nameOf, orderLink, panel, tiles } from "./parts.js";
import { listing, table } from "./table.js";

/** @typedef {import("./api.js").Entry} Entry */
/** @template T @typedef {import("./table.js").Listing<T>} Listing */

/** How many entries of a long log the chart shows, beside those of the history. */
const SAMPLES = 40;

/** @type {import("./table.js").Column<Entry>[]} */
const HISTORY = [
  { name: "Time", kind: "whole", cell: (entry) => localTime(entry.created_at) },
  { name: "Change", cell: describe },
  { name: "Available", kind: "number", cell: (entry) => figure(entry.after.available_stock) },
  { name: "On hand", kind: "number", cell: (entry) => figure(entry.after.stock) },
  { name: "Order", kind: "text", cell: (entry) => orderLink(entry.order_id) },
  { name: "Reason", kind: "text", cell: (entry) => entry.reason || "" },
  { name: "Reference", kind: "text", cell: (entry) => entry.reference || "" },
];

/**
 * The log has a write-off as a `reset`, and a new time of a hold as a `lock` of no units.
 * @param {Entry} entry
 * @returns {string}
 */
function describe({ action, quantity, before, after, version }) {
  if (version === 0) return `created with ${figure(after.stock)}`;
  if (action === "lock" && quantity === 0) return "extend";
  if (action === "reset") return `reset from ${figure(before.stock)} to ${figure(after.stock)}`;
  return `${action} ${figure(quantity)}`;
}

/**
 * @param {string} variant
 * @param {string} warehouse
 * @returns {Promise<import("./parts.js").View>}
 */
export async function recordView(variant, warehouse) {
  /**
   * A list has the SKU, and comes from the database.
   * @type {Listing<import("./api.js").StockRecord>}
   */
  const found = await listing("/v1/stocks", { variant_id: variant, warehouse_id: warehouse });
  const [record] = found.items;
  if (!record) {
    return { title: "No such record", parts: [el("p", {}, `Variant ${variant} has no record in warehouse ${warehouse}.`)] };
  }
  const path = `/v1/stocks/${record.variant_id}/${record.warehouse_id}`;
  /** @type {[Listing<import("./api.js").Hold>, Listing<Entry>]} */
  const [holds, log] = await Promise.all([listing(`${path}/holds`, {}), listing(`${path}/logs`, {})]);
  const overview = log.more ? await samples(path, record.version) : [];
  const chart = el("div", { class: "chart" });
  const draw = () => {
    const shown = [...log.items].reverse();
    const entries = [...overview.filter(({ version }) => version < shown[0].version), ...shown];
    if (log.items.length === 0) chart.replaceChildren(el("p", { class: "none" }, "The log has no changes for this record."));
    else if (chart.clientWidth > 0) chart.replaceChildren(...levelChart(entries, chart.clientWidth));
  };
  // Also called when the chart is first shown. A change of size during the call would count as a loop.
  new ResizeObserver(() => requestAnimationFrame(draw)).observe(chart);
  const levels = STATES.map(({ name, field }) => ({ name, value: figure(record[field]), kind: name }));
  const parts = [
    identity(record),
    tiles([...levels, { name: "on hand", value: figure(record.stock) }]),
    ...unloggedChanges(record, log.items[0]),
    panel("Levels", "as far back as the log goes", chart),
    panel("Open holds", "", table(holds, HOLDS_OF_RECORD, { label: "Open holds", empty: "No order holds units." })),
    panel("History", "newest first", table(log, HISTORY, { label: "History", empty: "The log has no entries.", grown: draw })),
  ];
  return { title: nameOf(record), parts };
}

/**
 * Returns a notice if the record has other levels than its latest log entry, because the chart then contradicts the tiles.
 * @param {import("./api.js").StockRecord} record
 * @param {Entry | undefined} latest It was read after the record, so it may be newer.
 */
function unloggedChanges(record, latest) {
  if (!latest || latest.version > record.version) return [];
  if (STATES.every(({ field }) => latest.after[field] === record[field])) return [];
  return [el("p", { id: "unlogged", class: "bad" }, "The chart and history are missing the latest changes, which are not in the log. ",
    "That happens if a program writes to the table directly, as the demo's unprotected sale does.")];
}

/**
 * Reads single entries at even steps through a long log, oldest first. The latest page alone may cover only a moment.
 * @param {string} path
 * @param {number} version The record's present version.
 * @returns {Promise<Entry[]>}
 */
async function samples(path, version) {
  /** @type {(_: unknown, step: number) => Promise<import("./api.js").Page<Entry>>} */
  const read = (_, step) => get(`${path}/logs`, { limit: 1, cursor: 1 + Math.floor((version * step) / SAMPLES) });
  const pages = await Promise.all(Array.from({ length: SAMPLES }, read));
  return pages.flatMap(({ items }) => items);
}

/**
 * The ids of a record, with links to its relatives.
 * @param {import("./api.js").StockRecord} record
 */
function identity({ variant_id: variant, product_id: product, warehouse_id: warehouse }) {
  /** @param {import("./api.js").Id} id */
  const link = (id) => el("a", { href: `#/stock?q=${id}` }, String(id));
  return el("p", { class: "none" }, `Warehouse ${warehouse} · variant `, link(variant), " · product ", link(product));
}
