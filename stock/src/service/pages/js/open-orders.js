// The view of the open orders: those that wait to be shipped, and the carts.

import { figure, localTime, orderLink, panel } from "./parts.js";
import { listing, table } from "./table.js";

/** @typedef {import("./api.js").OpenOrder} OpenOrder */
/** @typedef {import("./table.js").Column<OpenOrder>} Column */

/** @type {Column[]} */
const COLUMNS = [
  { name: "Order", kind: "text whole", cell: (order) => orderLink(order.order_id) },
  { name: "Customer", kind: "text", cell: (order) => order.customer || "" },
  { name: "Locked", kind: "number", cell: (order) => figure(order.locked) },
  { name: "Reserved", kind: "number", cell: (order) => figure(order.reserved) },
  { name: "Ordered", cell: (order) => localTime(order.created_at) },
];

/** @type {Column} */
const EXPIRES = { name: "Expires", cell: (order) => (order.expires_at ? localTime(order.expires_at) : "") };

/** @returns {Promise<import("./parts.js").View>} */
export async function openOrdersView() {
  const parts = await Promise.all([
    ordersPanel("reserved", COLUMNS, { label: "Paid, not shipped", empty: "No order is waiting to be shipped." }),
    ordersPanel("locked", [...COLUMNS, EXPIRES], { label: "Not paid yet", empty: "No order is waiting to be paid." }),
  ]);
  return { title: "Open orders", parts };
}

/**
 * @param {"locked" | "reserved"} state
 * @param {Column[]} columns
 * @param {{label: string, empty: string}} options
 */
async function ordersPanel(state, columns, options) {
  /** @type {import("./table.js").Listing<OpenOrder>} */
  const orders = await listing("/v1/orders", { state });
  return panel(options.label, "", table(orders, columns, options));
}
