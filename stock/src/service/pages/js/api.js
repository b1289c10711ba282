// Reads from the service, with the token of this tab.

/**
 * An id above 2^53 - 1 is a string.
 * @typedef {number | string} Id
 */
/** @typedef {{stock: number, available_stock: number, locked_stock: number, reserved_stock: number}} Levels */
/** @typedef {{variant_id: Id, warehouse_id: Id, sku?: string | null}} Place */
/** @typedef {Place & Levels & {product_id: Id, version: number}} StockRecord */
/**
 * @typedef {Place & {order_id: string, locked: number, reserved: number, state: string,
 *   expires_at: string | null}} Hold
 */
/**
 * The totals are null if an older version has changed the hold.
 * @typedef {Place & {locked: number, reserved: number, expires_at: string | null, shipped: number | null,
 *   cancelled: number | null, refunded: number | null, expired: number | null, returned: number | null}} OrderLine
 */
/**
 * @typedef {{order_id: string, customer: string | null, locked: number, reserved: number, created_at: string,
 *   expires_at: string | null}} OpenOrder
 */
/**
 * @typedef {Place & {request_id: string, order_id: string | null, action: string, quantity: number, before: Levels,
 *   after: Levels, version: number, created_at: string, reason?: string | null, reference?: string | null}} Entry
 */
/** @template T @typedef {{items: T[], next_cursor: Id | null}} Page */

/** The name of the token in the session's storage. */
export const TOKEN = "stock-token";

/** The strings and the numbers of a JSON text. */
const LITERALS = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g;

/** An answer with a status other than 200. */
export class Refusal extends Error {
  /**
   * @param {number} status
   * @param {string} detail
   */
  constructor(status, detail) {
    super(detail);
    this.status = status;
  }
}

/** @returns {Record<string, string>} */
export function authorization() {
  const token = sessionStorage.getItem(TOKEN);
  return token ? { authorization: `Bearer ${token}` } : {};
}

/**
 * Like `JSON.parse`, but a whole number that JavaScript would round becomes a string.
 * @param {string} text
 * @returns {any}
 */
export function parse(text) {
  /** @param {string} literal */
  const exact = (literal) => (/^\d+$/.test(literal) && !Number.isSafeInteger(Number(literal)) ? `"${literal}"` : literal);
  return JSON.parse(text.replace(LITERALS, exact));
}

/**
 * Reads JSON.
 * @template T
 * @param {string} path
 * @param {Record<string, Id>} query
 * @returns {Promise<T>}
 * @throws {Refusal}
 */
export async function get(path, query) {
  const search = new URLSearchParams(Object.entries(query).map(([name, value]) => [name, String(value)]));
  const answer = await fetch(`${path}?${search}`, { headers: authorization(), cache: "no-store" });
  const text = await answer.text();
  if (answer.ok) return parse(text);
  const isProblem = (answer.headers.get("content-type") || "").includes("json");
  throw new Refusal(answer.status, isProblem ? parse(text).detail : `status ${answer.status}`);
}

/**
 * @param {unknown} error
 * @returns {string}
 */
export function explain(error) {
  return error instanceof Refusal ? `The service rejected the request: ${error.message}` : "The service is not responding.";
}
