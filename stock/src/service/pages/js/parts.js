// What several views show: links, figures, times, and the columns of records and holds.

import { el } from "./dom.js";

/** @typedef {import("./api.js").Place} Place */
/** @typedef {import("./api.js").Levels} Levels */
/** @typedef {import("./dom.js").Child} Child */
/**
 * A title, and what stands below it.
 * @typedef {{title: string, parts: Child[]}} View
 */

/**
 * The three states of a unit, in the order of an order's life.
 * @type {{name: string, field: keyof Levels}[]}
 */
export const STATES = [
  { name: "available", field: "available_stock" },
  { name: "locked", field: "locked_stock" },
  { name: "reserved", field: "reserved_stock" },
];

/** @param {number} units */
export const figure = (units) => units.toLocaleString("en");

/** @param {string | number} moment A time of the service, or milliseconds. */
export const localTime = (moment) =>
  new Date(moment).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "medium" });

/** @param {Place} place */
export const nameOf = (place) => place.sku || `variant ${place.variant_id}`;

/** @param {Place} place */
export const recordAddress = (place) => `#/stock/${place.variant_id}/${place.warehouse_id}`;

/** @param {string | null} order */
export const orderLink = (order) => (order ? el("a", { href: `#/orders/${encodeURIComponent(order)}` }, order) : "");

/**
 * @param {string} title
 * @param {string} note
 * @param {Child[]} parts
 */
export function panel(title, note, ...parts) {
  return el("section", { class: "panel" }, el("h3", {}, `${title} `, el("small", {}, note)), ...parts);
}

/** @param {{name: string, value: string, kind?: string}[]} all */
export function tiles(all) {
  const each = all.map(({ name, value, kind = "" }) => el("div", { class: kind }, el("dt", {}, name), el("dd", {}, value)));
  return el("dl", { class: "levels" }, ...each);
}

/**
 * A bar with the share of each state.
 * @param {Levels} levels
 */
function shares(levels) {
  const whole = Math.max(1, levels.stock);
  const parts = STATES.map(({ name, field }) => el("i", { class: name, "width%": (levels[field] / whole) * 100 }));
  return el("div", { class: "stack", title: "available, locked, reserved" }, ...parts);
}

/** @type {import("./table.js").Column<Place>[]} */
export const PLACE = [
  { name: "Item", kind: "text whole", cell: (place) => el("a", { href: recordAddress(place) }, nameOf(place)) },
  { name: "Warehouse", cell: (place) => String(place.warehouse_id) },
];

/** @type {import("./table.js").Column<import("./api.js").StockRecord>[]} */
export const RECORD_COLUMNS = [
  ...PLACE,
  { name: "Available", kind: "number", cell: (record) => figure(record.available_stock) },
  { name: "Locked", kind: "number", cell: (record) => figure(record.locked_stock) },
  { name: "Reserved", kind: "number", cell: (record) => figure(record.reserved_stock) },
  { name: "On hand", kind: "number", cell: (record) => figure(record.stock) },
  { name: "Units", kind: "shares", cell: shares },
];

/** @type {import("./table.js").Column<import("./api.js").Hold>[]} */
export const HOLDS_OF_RECORD = [
  { name: "Order", kind: "text whole", cell: (hold) => orderLink(hold.order_id) },
  { name: "Locked", kind: "number", cell: (hold) => figure(hold.locked) },
  { name: "Reserved", kind: "number", cell: (hold) => figure(hold.reserved) },
  { name: "State", cell: (hold) => hold.state },
  { name: "Expires", cell: (hold) => (hold.expires_at ? localTime(hold.expires_at) : "") },
];
