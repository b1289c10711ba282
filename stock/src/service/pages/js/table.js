// Tables that load further pages of a list on demand.

import { explain, get } from "./api.js";
import { el } from "./dom.js";

/**
 * `kind` is the class of the cells: `number`, `text` for users' text that may wrap, or `whole` for a line of its own on
 * a narrow screen.
 * @template T
 * @typedef {{name: string, kind?: string, cell: (item: T) => import("./dom.js").Child}} Column
 */

/**
 * The items of a list that were read so far. `more` reads the next page, and is null after the last one.
 * @template T
 * @typedef {{items: T[], more: (() => Promise<void>) | null}} Listing
 */

/**
 * Reads the first page of a list.
 * @template T
 * @param {string} path
 * @param {Record<string, import("./api.js").Id>} query
 * @returns {Promise<Listing<T>>}
 */
export function listing(path, query) {
  return paged((position) => get(path, { limit: 50, ...query, ...position }));
}

/**
 * Like `listing`, with a function that reads the page at a position.
 * @template T
 * @param {(position: Record<string, import("./api.js").Id>) => Promise<import("./api.js").Page<T>>} pageAt
 * @returns {Promise<Listing<T>>}
 */
export async function paged(pageAt) {
  /** @type {Listing<T>} */
  const read = { items: [], more: null };
  /** @param {Record<string, import("./api.js").Id>} position */
  const readPage = async (position) => {
    const { items, next_cursor: cursor } = await pageAt(position);
    read.items.push(...items);
    read.more = cursor === null ? null : () => readPage({ cursor });
  };
  await readPage({});
  return read;
}

/**
 * @template T
 * @param {Listing<T>} read
 * @param {Column<T>[]} columns
 * @param {{label: string, empty: string, grown?: () => void}} options `grown` is called after each further page.
 * @returns {HTMLElement}
 */
export function table(read, columns, { label, empty, grown }) {
  const head = el("tr", {}, ...columns.map(({ name, kind = "" }) => el("th", { scope: "col", class: kind }, name)));
  const body = el("tbody");
  const rows = el("div", { class: "scroll", tabindex: 0, role: "region", "aria-label": label },
    el("table", {}, el("thead", {}, head), body));
  const none = el("p", { class: "none" });
  const more = el("button", { type: "button", class: "more" }, "Show more");
  const trouble = el("p", { class: "bad", role: "alert" });
  const fill = () => {
    body.append(...read.items.slice(body.children.length).map((item) => row(item, columns)));
    rows.hidden = read.items.length === 0;
    // A page may be empty although later ones are not.
    none.textContent = rows.hidden ? (read.more ? "No matches among the records loaded so far." : empty) : "";
    more.hidden = !read.more;
  };
  more.addEventListener("click", async () => {
    // A second click would read the same page again.
    if (!read.more || more.hasAttribute("aria-busy")) return;
    more.setAttribute("aria-busy", "true");
    trouble.textContent = await read.more().then(() => "", explain);
    more.removeAttribute("aria-busy");
    fill();
    if (grown) grown();
  });
  fill();
  return el("div", {}, rows, none, more, trouble);
}

/**
 * @template T
 * @param {T} item
 * @param {Column<T>[]} columns
 * @returns {HTMLElement}
 */
function row(item, columns) {
  return el("tr", {}, ...columns.map(({ name, kind = "", cell }) => el("td", { class: kind, "data-name": name }, cell(item))));
}
