// The parts of the page that only the demo has: its two sales, and its instances.

import { actionButton, offer } from "./buttons.js";
import { byId, el, show } from "./dom.js";
import { figure } from "./parts.js";

/**
 * @typedef {{title: string, sku: string, units: number, sold: number, left: number, oversold: number, orders: number,
 *   over_limit: number}} Sale
 */
/** @typedef {import("./api.js").StockRecord} StockRecord */
/** @typedef {"writer" | "forwarding" | "up" | "down"} State */
/** @typedef {{text: string, is_over: boolean, sales: Sale[], instances?: State[]}} Demo */

/** @type {Record<State, string>} */
const WORDS = { writer: "the writer", forwarding: "forwarding", up: "running", down: "killed" };

/** @type {Record<State, string>} */
const DETAILS = {
  writer: "commits all orders",
  forwarding: "sends its orders to the writer",
  up: "commits its own orders",
  down: "its buyers retry elsewhere",
};

/**
 * @param {Demo | null} demo Null in a service.
 * @param {StockRecord[]} records The records that the page shows below the sales.
 * @param {boolean} lacksQuorum Whether too few lock nodes vote.
 */
export function drawDemo(demo, records, lacksQuorum) {
  const states = demo?.instances ?? [];
  byId("demo").hidden = !demo;
  byId("fleet").hidden = states.length === 0;
  byId("invitation").hidden = !states.includes("writer");
  if (!demo) return;
  const trouble = troubleOf(states, lacksQuorum);
  byId("story").textContent = trouble || demo.text;
  byId("story").className = trouble ? "bad" : "";
  const [unprotected, ...others] = demo.sales;
  const cards = others.map((it) => protectedSale(it, records));
  show(byId("sales"), unprotectedSale(unprotected), ...cards);
  // The buttons stand above the table of records, so that they do not move when it gets a row.
  if (byId("demo").nextElementSibling !== byId("machines")) byId("demo").after(byId("machines"));
  states.forEach(instance);
}

/**
 * @param {State[]} states
 * @param {boolean} lacksQuorum
 */
function troubleOf(states, lacksQuorum) {
  if (states.length === 0) return "";
  if (states.every((state) => state === "down")) return "All instances are down. Restart one to continue the sale.";
  if (lacksQuorum) return "Too few lock nodes vote to elect a writer. The sale continues under row locks, and nothing is oversold.";
  return "";
}

/** @param {Sale} sale */
function unprotectedSale(sale) {
  const notes = sale.oversold > 0
    ? ["all three instances sold the same units", "the database recorded only some of the sales"]
    : ["each instance overwrites the sales of the others"];
  return card(sale, { sold: sale.sold, unpaid: 0, left: sale.left }, notes);
}

/**
 * The levels are those of the article's record, so that they agree with the table. Only the buyers know what is oversold.
 * @param {Sale} sale
 * @param {StockRecord[]} records
 */
function protectedSale(sale, records) {
  const record = records.find(({ sku }) => sku === sale.sku);
  const units = record
    ? { sold: record.reserved_stock, unpaid: record.locked_stock, left: record.available_stock }
    : { sold: sale.sold, unpaid: 0, left: sale.left };
  const rest = units.left + units.unpaid > 0 ? `${figure(units.unpaid)} unpaid · ${figure(units.left)} left` : "sold out";
  return card(sale, units, [rest, `${figure(sale.over_limit)} bot orders rejected`]);
}

/**
 * @param {Sale} sale
 * @param {{sold: number, unpaid: number, left: number}} units
 * @param {string[]} notes
 */
function card({ title, sku, units, oversold }, { sold, unpaid, left }, notes) {
  const all = Math.max(1, units + oversold);
  const parts = Object.entries({ reserved: Math.min(sold, units), locked: unpaid, available: left, over: oversold });
  const bar = parts.map(([kind, value]) => el("i", { class: kind, "width%": ((value / all) * 100).toFixed(2) }));
  return el("div", { class: "sale" }, el("h3", {}, `${title} · ${sku}`),
    el("p", {}, el("span", {}, `sold ${figure(sold)} of ${figure(units)}`),
      el("span", { class: oversold > 0 ? "bad" : "good" }, `oversold ${figure(oversold)}`)),
    el("div", { class: "stack" }, ...bar), el("ul", { class: "legend" }, ...notes.map((note) => el("li", {}, note))));
}

/**
 * Shows an instance. Its element is made once and then only changed, so that its button keeps the focus.
 * @param {State} state
 * @param {number} index
 */
function instance(state, index) {
  const number = index + 1;
  const name = `instance-${number}`;
  const list = byId("instances");
  if (!list.children[index]) {
    list.append(el("li", { "data-instance": number }, el("h3", {}, name), el("span", { class: "state" }),
      el("span", { class: "more" }), el("div", { class: "hurt" }, actionButton(`instances/${number}`))));
  }
  const item = list.children[index];
  item.className = `node ${state}`;
  item.children[1].textContent = WORDS[state];
  item.children[2].textContent = DETAILS[state];
  const offered = state === "down"
    ? { action: "restart", title: "The instance starts again" }
    : { action: "kill", title: "The instance stops, as if its machine had failed" };
  item.querySelectorAll("button").forEach((button) => offer(button, { ...offered, name }));
}
