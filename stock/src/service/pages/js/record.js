// The view of a record: its levels, a chart of them, its open holds and its history.

import { levelChart } from "./chart.js";
import { el } from "./dom.js";
import { HOLDS_OF_RECORD, STATES, figure, localTime, nameOf, orderLink, panel, tiles } from "./parts.js";
import { listing, table } from "./table.js";

/** @typedef {import("./api.js").Entry} Entry */
/** @template T @typedef {import("./table.js").Listing<T>} Listing */

/** @type {import("./table.js").Column<Entry>[]} */
const HISTORY = [
  { name: "Time", kind: "whole", cell: (entry) => localTime(entry.created_at) },
  { name: "Change", cell: describe },
  { name: "Available", kind: "number", cell: (entry) => figure(entry.after.available_stock) },
  { name: "In stock", kind: "number", cell: (entry) => figure(entry.after.stock) },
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
  const chart = el("div", { class: "chart" });
  const draw = () => {
    if (log.items.length === 0) chart.replaceChildren(el("p", { class: "none" }, "The log has no change of this record."));
    else if (chart.clientWidth > 0) chart.replaceChildren(...levelChart([...log.items].reverse(), chart.clientWidth));
  };
  // Also called when the chart is first shown. A change of size during the call would count as a loop.
  new ResizeObserver(() => requestAnimationFrame(draw)).observe(chart);
  const levels = STATES.map(({ name, field }) => ({ name, value: figure(record[field]), kind: name }));
  const parts = [
    identity(record),
    tiles([...levels, { name: "in stock", value: figure(record.stock) }]),
    panel("Levels", "during the history below", chart),
    panel("Open holds", "", table(holds, HOLDS_OF_RECORD, { label: "Open holds", empty: "No order holds units." })),
    panel("History", "newest first", table(log, HISTORY, { label: "History", empty: "The log has no entry.", grown: draw })),
  ];
  return { title: nameOf(record), parts };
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
