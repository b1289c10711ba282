// Shows the view that the address names after its `#`. Without one, the page shows the control room.

import { Refusal, explain } from "./api.js";
import { byId, el } from "./dom.js";
import { openOrdersView } from "./open-orders.js";
import { orderView } from "./order.js";
import { localTime } from "./parts.js";
import { recordView } from "./record.js";
import { allView, runningOutView, searchView } from "./search.js";

/** @typedef {import("./parts.js").View} View */

/** Counts the calls of `show`, so that a slow view does not replace a later one. */
let shown = 0;

/**
 * @param {string} path
 * @param {URLSearchParams} query
 * @returns {Promise<View>}
 */
async function read(path, query) {
  const text = (query.get("q") || "").trim();
  if (path === "/stock") return text ? searchView(text) : allView();
  if (path === "/running-out") return runningOutView(query.get("below") || "5");
  const record = path.match(/^\/stock\/(\d+)\/(\d+)$/);
  if (record) return recordView(record[1], record[2]);
  if (path === "/orders") return openOrdersView();
  if (path.startsWith("/orders/")) return orderView(decoded(path.slice("/orders/".length)));
  return { title: "No such view", parts: [el("a", { href: "#/stock" }, "All records")] };
}

/**
 * A typed address may have a `%` that escapes nothing.
 * @param {string} text
 */
function decoded(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/**
 * @param {unknown} error
 * @returns {View | null} Null while the page asks for a token.
 */
function failed(error) {
  if (error instanceof Refusal && error.status === 401) return null;
  return { title: "Failed to load this view", parts: [el("p", { class: "bad", role: "alert" }, explain(error))] };
}

/** @param {{takesFocus: boolean}} options */
async function show({ takesFocus }) {
  const mine = ++shown;
  const [path, search = ""] = location.hash.slice(1).split("?");
  const query = new URLSearchParams(search);
  const isRoom = !/^\/./.test(path);
  document.body.dataset.view = isRoom ? "room" : "stock";
  for (const link of byId("views").querySelectorAll("a")) {
    const isShown = link.hash === `#${isRoom ? "/" : path}` && !query.get("q");
    link.setAttribute("aria-current", isShown ? "page" : "false");
  }
  /** @type {HTMLInputElement} */ (byId("q")).value = query.get("q") || "";
  byId("view").setAttribute("aria-busy", "true");
  const view = isRoom ? null : await read(path, query).catch(failed);
  if (mine !== shown) return;
  document.title = `stock · ${view ? view.title : "control room"}`;
  byId("view").replaceChildren(...(view ? [heading(view.title), ...view.parts] : []));
  byId("view").removeAttribute("aria-busy");
  if (view && takesFocus) byId("view-title").focus();
}

/** @param {string} title */
function heading(title) {
  const again = el("button", { type: "button", id: "again" }, "Refresh");
  again.addEventListener("click", () => show({ takesFocus: true }));
  return el("div", { class: "heading" }, el("h2", { id: "view-title", tabindex: -1 }, title),
    el("small", {}, `read ${localTime(Date.now())}`), again);
}

// A form leads to the address in its `action`, with its fields as the query.
document.addEventListener("submit", (event) => {
  const form = /** @type {HTMLFormElement} */ (event.target);
  const before = location.hash;
  const action = form.getAttribute("action");
  if (action) {
    event.preventDefault();
    const fields = [...new FormData(form)].map(([name, value]) => [name, String(value)]);
    location.hash = `${action}?${new URLSearchParams(fields)}`;
  }
  // The same search again, or a new token.
  if (location.hash === before) show({ takesFocus: true });
});

// The link must move the focus without leaving the view.
byId("skip").addEventListener("click", (event) => {
  event.preventDefault();
  byId("content").focus();
});

addEventListener("hashchange", () => show({ takesFocus: true }));
show({ takesFocus: false });
