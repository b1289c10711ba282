// The view of an order: what has become of its units.

import { Refusal, get } from "./api.js";
import { el } from "./dom.js";
import { PLACE, figure, localTime, panel, tiles } from "./parts.js";
import { paged, table } from "./table.js";

/** @typedef {import("./api.js").OrderLine} Line */
/** @typedef {"locked" | "reserved" | "shipped" | "cancelled" | "refunded" | "expired" | "returned"} Fate */
/** @typedef {{customer: string | null, lines: Line[]}} Order */

/**
 * Where the units of an order can be, in the order of its life. `word` names the state of an order that has such units.
 * @type {{field: Fate, name: string, word: string, kind?: string}[]}
 */
const FATES = [
  { field: "locked", name: "Locked", word: "not paid yet", kind: "locked" },
  { field: "reserved", name: "Reserved", word: "paid, not shipped", kind: "reserved" },
  { field: "shipped", name: "Shipped", word: "shipped" },
  { field: "returned", name: "Returned", word: "returned" },
  { field: "cancelled", name: "Cancelled", word: "cancelled" },
  { field: "refunded", name: "Refunded", word: "refunded" },
  { field: "expired", name: "Expired", word: "expired" },
];

const UNKNOWN = "An older version has changed this order, so some of its totals are unknown.";

/**
 * Reads all lines of an order, because its sums need them.
 * @param {string} order
 * @returns {Promise<Order>}
 */
export async function readOrder(order) {
  /** @type {string | null} */
  let customer = null;
  const lines = await paged(async (position) => {
    /** @type {Order & {next_cursor?: import("./api.js").Id | null}} */
    const page = await get(`/v1/orders/${encodeURIComponent(order)}`, position);
    customer = page.customer;
    return { items: page.lines, next_cursor: page.next_cursor || null };
  });
  while (lines.more) await lines.more();
  return { customer, lines: lines.items };
}

/**
 * @param {Line[]} lines
 * @param {Fate} field
 */
const sum = (lines, field) => lines.reduce((units, line) => units + (line[field] || 0), 0);

/**
 * The fates that some units of these lines have.
 * @param {Line[]} lines
 */
const fatesOf = (lines) => FATES.filter(({ field }) => sum(lines, field) > 0);

/**
 * The lines of an order, without columns of zeros.
 * @param {Line[]} lines
 * @returns {HTMLElement}
 */
export function linesTable(lines) {
  /** @type {import("./table.js").Column<Line>[]} */
  const columns = [...PLACE];
  for (const { field, name } of fatesOf(lines)) {
    columns.push({ name, kind: "number", cell: ({ [field]: units }) => (units === null ? "unknown" : figure(units)) });
  }
  if (lines.some((line) => line.expires_at)) {
    columns.push({ name: "Expires", cell: (line) => (line.expires_at ? localTime(line.expires_at) : "") });
  }
  return table({ items: lines, more: null }, columns, { label: "Lines", empty: "" });
}

/**
 * @param {string} id
 * @returns {Promise<import("./parts.js").View>}
 */
export async function orderView(id) {
  const title = `Order ${id}`;
  const order = await readOrder(id).catch((error) => {
    if (error instanceof Refusal && error.status === 404) return null;
    throw error;
  });
  if (!order) return { title, parts: [el("p", {}, "The database has no such order. Finished orders are pruned with the log.")] };
  const { customer, lines } = order;
  const sums = fatesOf(lines).map(({ field, word, kind }) => ({ name: word, value: figure(sum(lines, field)), kind }));
  const parts = [tiles(sums), panel("Lines", "", linesTable(lines))];
  if (lines.some((line) => line.shipped === null)) parts.unshift(el("p", { class: "none" }, UNKNOWN));
  if (customer) parts.unshift(el("p", { class: "none" }, `Customer ${customer}`));
  return { title, parts };
}
