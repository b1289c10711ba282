// The levels of a record after each of its changes, as stacked steps.

import { el, svg } from "./dom.js";
import { STATES, figure, localTime } from "./parts.js";

const HEIGHT = 170;
const ABOVE = 10;
const BELOW = 22;

/**
 * The next of 2, 4, 6, 8, 10, 20, 40, …, so that half of it is whole too.
 * @param {number} most
 */
function top(most) {
  const step = 2 * 10 ** Math.floor(Math.log10(Math.max(1, most - 1)));
  return Math.max(1, Math.ceil(most / step)) * step;
}

/**
 * Each change is equally wide. On an axis of time, the changes of a sale would be one line.
 * @param {import("./api.js").Entry[]} entries Oldest first, at least one.
 * @param {number} width In pixels.
 * @returns {Node[]}
 */
export function levelChart(entries, width) {
  const most = top(entries.reduce((largest, entry) => Math.max(largest, entry.after.stock), 0));
  const left = 12 + 7 * figure(most).length;
  const x = (/** @type {number} */ index) => left + (index * (width - left)) / entries.length;
  const y = (/** @type {number} */ units) => HEIGHT - BELOW - (units / most) * (HEIGHT - BELOW - ABOVE);
  const label = `Available, locked and reserved units after each of ${entries.length} changes. The history has the figures.`;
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
  drawing.append(svg("text", { x: width, y: HEIGHT - 4, "text-anchor": "end" }, "now"));
  const legend = STATES.map(({ name }) => el("li", { class: name }, el("i"), name));
  return [drawing, el("ul", { class: "legend" }, ...legend)];
}
