// Makes elements. Strings always become text, never markup.

/** @typedef {Record<string, string | number>} Attributes */
/** @typedef {Node | string} Child */

/**
 * @param {string} name
 * @param {Attributes} attributes
 * @param {Child[]} children
 * @returns {HTMLElement}
 */
export function el(name, attributes = {}, ...children) {
  const made = document.createElement(name);
  set(made, attributes);
  made.append(...children);
  return made;
}

/**
 * @param {string} name
 * @param {Attributes} attributes
 * @param {Child[]} children
 * @returns {SVGElement}
 */
export function svg(name, attributes = {}, ...children) {
  const made = document.createElementNS("http://www.w3.org/2000/svg", name);
  set(made, attributes);
  made.append(...children);
  return made;
}

/**
 * Sets attributes. `hue` and `width%` set styles, because the page's policy forbids the attribute `style`.
 * @param {HTMLElement | SVGElement} element
 * @param {Attributes} attributes
 */
export function set(element, attributes) {
  for (const [key, value] of Object.entries(attributes)) {
    if (key === "hue") element.style.setProperty("--hue", `var(${value})`);
    else if (key === "width%") element.style.width = `${value}%`;
    else element.setAttribute(key, String(value));
  }
}

/**
 * Replaces the children of an element, unless they are equal. So the focus stays where it is.
 * @param {HTMLElement} element
 * @param {Child[]} children
 */
export function show(element, ...children) {
  const next = element.cloneNode();
  for (const child of children) next.appendChild(typeof child === "string" ? new Text(child) : child);
  if (!next.isEqualNode(element)) element.replaceChildren(...next.childNodes);
}

/**
 * The element with this id, which room.html must have.
 * @param {string} id
 * @returns {HTMLElement}
 */
export function byId(id) {
  const found = document.getElementById(id);
  if (!found) throw new Error(`the page has no element "${id}"`);
  return found;
}
