// The view of an order: its holds.

import { el } from "./dom.js";
import { HOLDS_OF_ORDER, figure, panel, tiles } from "./parts.js";
import { listing, table } from "./table.js";

/**
 * @param {string} order
 * @returns {Promise<import("./table.js").Listing<import("./api.js").Hold>>}
 */
export function holdsOf(order) {
  return listing(`/v1/orders/${encodeURIComponent(order)}/holds`, { limit: 1000 });
}

/**
 * @param {string} order
 * @returns {Promise<import("./parts.js").View>}
 */
export async function orderView(order) {
  const holds = await holdsOf(order);
  // The sums need all holds.
  while (holds.more) await holds.more();
  const title = `Order ${order}`;
  if (holds.items.length === 0) return { title, parts: [el("p", {}, "The database has no hold of this order.")] };
  /** @param {"locked" | "reserved"} state */
  const sum = (state) => figure(holds.items.reduce((units, hold) => units + hold[state], 0));
  const sums = tiles([
    { name: "locked: not paid yet", value: sum("locked"), kind: "locked" },
    { name: "reserved: paid, not shipped", value: sum("reserved"), kind: "reserved" },
  ]);
  const note = "closed ones were shipped or given back";
  return { title, parts: [sums, panel("Holds", note, table(holds, HOLDS_OF_ORDER, { label: "Holds", empty: "" }))] };
}
