// The levels of a record over time, as stacked steps.

import { el, svg } from "./dom.js";
import { STATES, figure, localTime } from "./parts.js";

const HEIGHT = 170;
const ABOVE = 10;
const BELOW = 22;

/** The share of the width for the levels after the last change. */
const PRESENT = 0.1;

/**
 * The next of 2, 4, 6, 8, 10, 20, 40, …, so that half of it is whole too.
 * @param {number} most
 */
function top(most) {
  const step = 2 * 10 ** Math.floor(Math.log10(Math.max(1, most - 1)));
  return Math.max(1, Math.ceil(most / step)) * step;
}

/**
 * The position of each change on the axis of time, from 0 for the first to 1 for the last.
 * @param {import("./api.js").Entry[]} entries Oldest first, at least one.
 */
function positions(entries) {
  const first = Date.parse(entries[0].created_at);
  // The clock of the database can step back, but the order of changes is certain.
  let latest = 0;
  const times = entries.map((entry) => (latest = Math.max(latest, Date.parse(entry.created_at) - first)));
  return { span: latest, shares: times.map((time) => time / Math.max(1, latest)) };
}

/**
 * @param {import("./api.js").Entry[]} entries Oldest first, at least one.
 * @param {number} width In pixels.
 * @returns {Node[]}
 */
export function levelChart(entries, width) {
  const most = top(entries.reduce((largest, entry) => Math.max(largest, entry.after.stock), 0));
  const left = 12 + 7 * figure(most).length;
  const { span, shares } = positions(entries);
  const x = (/** @type {number} */ index) => (index < shares.length ? left + shares[index] * (width - left) * (1 - PRESENT) : width);
  const y = (/** @type {number} */ units) => HEIGHT - BELOW - (units / most) * (HEIGHT - BELOW - ABOVE);
  const label = `Available, locked and reserved units after ${entries.length} changes. The history table lists the numbers.`;
  const drawing = svg("svg", { viewBox: `0 0 ${width} ${HEIGHT}`, role: "img", "aria-label": label });
  for (const units of [0, most / 2, most]) {
    drawing.append(svg("line", { class: "grid", x1: left, x2: width, y1: y(units), y2: y(units) }));
    drawing.append(svg("text", { x: left - 6, y: y(units) + 4, "text-anchor": "end" }, figure(units)));
  }
  // Each area includes the states below it, which are drawn over it.
  for (let count = STATES.length; count > 0; count -= 1) {
    const steps = entries.map(({ after }, index) => {
      const units = STATES.slice(0, count).reduce((sum, { field }) => sum + after[field], 0);
      return `V${y(units)}H${x(index + 1)}`;
    });
    drawing.append(svg("path", { class: `level ${STATES[count - 1].name}`, d: `M${left} ${y(0)}${steps.join("")}V${y(0)}Z` }));
  }
  drawing.append(svg("text", { x: left, y: HEIGHT - 4 }, localTime(entries[0].created_at)));
  if (span > 0) {
    const last = span < 60000 ? `${span / 1000} s later` : localTime(entries[entries.length - 1].created_at);
    drawing.append(svg("text", { x: x(entries.length - 1), y: HEIGHT - 4, "text-anchor": "end" }, last));
  }
  const legend = STATES.map(({ name }) => el("li", { class: name }, el("i"), name));
  return [drawing, el("ul", { class: "legend" }, ...legend)];
}
